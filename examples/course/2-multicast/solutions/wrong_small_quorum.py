"""Waits for n // 2 nodes, which is one less than a majority.

Two of five nodes can deliver a message and then both crash, so that no correct node receives it.

Fails: test_isolated_minority_crashes
"""

from correct import CausalMulticast


class SmallQuorum(CausalMulticast):
    def quorum(self):
        return len(self.nodes) // 2
