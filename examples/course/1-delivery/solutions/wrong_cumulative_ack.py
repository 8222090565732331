"""Treats the acknowledgment of one payload as an acknowledgment of all earlier ones.

The receiver also acknowledges payloads that arrive after a gap, so the sender never retransmits the missing one.

Fails: test_random_faults
"""

from correct import Delivery


class CumulativeAck(Delivery):
    def on_ack(self, sender, number):
        for to, earlier in list(self.unacknowledged):
            if to == sender and earlier <= number:
                super().on_ack(to, earlier)
