"""Sends its heartbeats to every node in each round, and compensates with longer rounds.

The views are correct, but the load of each node is proportional to the size of the group.

Fails: test_load_does_not_grow
"""

from correct import Membership


class AllToAll(Membership):
    period = 2.0
    timeout_rounds = 4

    def targets(self):
        return self.peers
