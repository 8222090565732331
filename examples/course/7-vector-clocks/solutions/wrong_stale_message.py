"""Puts the timestamp into the message before it ticks.

The receipt then seems concurrent with the sending.

Fails: test_chain_of_messages
"""

from correct import VectorClock


class StaleMessage(VectorClock):
    def transmit(self, to, payload):
        self.send(to, "arrival", payload=payload, sent_at=self.clock, is_multicast=False)
        self.tick()
        self.report_transmit(payload, self.clock)
