"""Waits for copies from a majority of other nodes, instead of counting itself.

If two of five nodes crash, each node has only two running peers and delivers nothing.

Fails: test_progress_with_a_bare_majority
"""

from correct import CausalMulticast


class LargeQuorum(CausalMulticast):
    def quorum(self):
        return super().quorum() + 1
