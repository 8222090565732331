"""Breaks ties between timestamps by node ID, which assumes that a node has only one request at a time.

Two concurrent Puts on one node get the same timestamp, and each replica keeps whichever value arrives first.

Fails: test_concurrent_writes_have_one_winner
"""

from correct import ReplicatedStore


class NodeIdTiebreak(ReplicatedStore):
    def next_timestamp(self, request, latest):
        return (latest[0] + 1, (self.id,))
