"""Orders only the messages of each origin.

A reply can be delivered before the message that caused it, because the two have different origins.

Fails: test_every_order_of_events
"""

from correct import CausalMulticast


class FifoOnly(CausalMulticast):
    def dependencies(self):
        return [self.sent if node == self.id else 0 for node in self.nodes]
