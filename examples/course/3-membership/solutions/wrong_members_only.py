"""Contacts nodes outside the view only at startup, or while it is alone.

After a long partition, each side has removed the other, so no message ever crosses the healed network.

Fails: test_partition_heals
"""

from correct import Membership


class MembersOnly(Membership):
    def targets(self):
        if self.round <= len(self.peers) or not self.last_seen:
            return super().targets()
        return self.random.choices(sorted(self.last_seen), k=2)
