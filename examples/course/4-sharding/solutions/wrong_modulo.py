"""Assigns keys by their hash modulo the number of shards.

The keys are balanced, but almost every key changes its owner when the number of shards changes.

Fails: test_rebalancing_moves_few_keys
"""

from correct import ShardedStore, position


class Modulo(ShardedStore):
    def owner(self, key):
        return self.shards[position(key) % len(self.shards)]
