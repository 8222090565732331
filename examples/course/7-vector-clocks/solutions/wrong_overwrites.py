"""Copies the sender's count instead of taking the maximum.

The clock goes back when a message has been overtaken.

Fails: test_message_overtakes_another
"""

from correct import VectorClock


class Overwrites(VectorClock):
    def merge(self, sender, sent_at):
        super().merge(sender, sent_at)
        if sender != self.id:
            self.clock[sender] = sent_at[sender]
