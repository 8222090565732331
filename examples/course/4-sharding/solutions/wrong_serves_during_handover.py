"""Serves a key as soon as the new ring assigns it to this node.

The value may still be in flight. A Get then misses it, and the late handover overwrites a Put or undoes a Delete.

Fails: test_requests_during_rebalancing
"""

from correct import ShardedStore


class ServesDuringHandover(ShardedStore):
    def must_defer(self):
        return False
