"""Merges only the sender's own count.

The timestamps miss the dependencies that pass through a third node.

Fails: test_chain_of_messages
"""

from correct import VectorClock


class SenderEntryOnly(VectorClock):
    def merge(self, sender, sent_at):
        self.clock[sender] = max(self.clock[sender], sent_at[sender])
