"""Discards a duplicate without acknowledging it.

If the only acknowledgment is lost, the sender retransmits forever, although every payload is delivered.

Fails: test_quiescence
"""

from correct import Delivery


class SingleAck(Delivery):
    def on_data(self, sender, number, payload):
        if not self.is_delivered(sender, number):
            super().on_data(sender, number, payload)
