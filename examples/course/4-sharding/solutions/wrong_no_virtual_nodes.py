"""Gives each shard a single position on the ring.

A few random positions divide the ring into arcs of very different lengths.

Fails: test_keys_are_balanced
"""

from correct import ShardedStore


class NoVirtualNodes(ShardedStore):
    virtual_nodes = 1
