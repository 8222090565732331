"""Detects duplicates with a set of all received IDs.

The deliveries are correct, but the set grows with every payload.

Fails: test_bounded_state
"""

from correct import Delivery


class RemembersIds(Delivery):
    def start(self):
        super().start()
        self.received = set()

    def on_data(self, sender, number, payload):
        super().on_data(sender, number, payload)
        self.received.add((sender, number))

    def is_delivered(self, sender, number):
        return (sender, number) in self.received
