"""A sharded key-value store. See README.md."""

from stormglass import Node, operation


class ShardedStore(Node):
    """A node that routes requests and, while it is a shard, stores a part of the keys."""

    links = "Reliable"

    def start(self):
        """Initializes the state. All nodes start as shards."""

    @operation(unique="value")
    def put(self, request, key, value):
        """Stores the value, and replies "ok"."""
        raise NotImplementedError

    @operation
    def get(self, request, key):
        """Replies with the value, or with None if the key is absent."""
        raise NotImplementedError

    @operation
    def delete(self, request, key):
        """Removes the key if it is present, and replies "ok"."""
        raise NotImplementedError

    @operation
    def add_shard(self, request, shard):
        """Adds a node to the shard set, and replies "ok" when rebalancing is complete."""
        raise NotImplementedError

    @operation
    def remove_shard(self, request, shard):
        """Removes a node from the shard set, and replies "ok" when rebalancing is complete."""
        raise NotImplementedError

    @operation
    def local_keys(self):
        """Returns a list of the keys whose values this node stores."""
        raise NotImplementedError
