"""Rebalances only on the members of the new shard set.

A removed node is not a member, so it discards its keys instead of handing them over.

Fails: test_no_key_is_lost_or_resurrected
"""

from correct import ShardedStore


class NoHandoverOnRemoval(ShardedStore):
    def rebalance(self, coordinator, request, shards):
        if self.id not in shards:
            self.data.clear()
        super().rebalance(coordinator, request, shards)
