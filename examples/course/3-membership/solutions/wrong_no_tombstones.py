"""Forgets the heartbeat of a removed member.

Nodes time out at different times. Gossip from a node that still lists the crashed member then looks new, and
adds that member again.

Fails: test_crashed_nodes_are_removed
"""

from correct import Membership


class NoTombstones(Membership):
    def remove(self, member):
        super().remove(member)
        self.heartbeats.pop(member, None)
