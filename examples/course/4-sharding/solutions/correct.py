"""Consistent hashing with virtual nodes, and a barrier for rebalancing.

A node that learns of a new shard set sends one handover to every node, even if the handover is empty. It then defers
requests until it has received every node's handover. At that point it has all of its keys, and no node still uses
the old shard set.
"""

import hashlib
from bisect import bisect_left

from stormglass import Node, operation


def position(name):
    """Returns the position of a string on the ring."""
    return int.from_bytes(hashlib.sha256(name.encode()).digest()[:4], "big")


class ShardedStore(Node):
    """A node that routes requests and, while it is a shard, stores a part of the keys."""

    links = "Reliable"
    virtual_nodes = 100

    def start(self):
        self.data = {}
        self.awaited = set()  # Nodes whose handover has not arrived.
        self.deferred = []  # Requests that wait for these handovers.
        self.unfinished = set()  # On the coordinator of a change: nodes that are still rebalancing.
        self.install(self.nodes)

    def install(self, shards):
        """Builds the ring for a shard set."""
        self.shards = sorted(shards)
        self.ring = sorted((position(f"{shard}/{i}"), shard) for shard in shards for i in range(self.virtual_nodes))

    def owner(self, key):
        """Returns the shard that follows the key on the ring."""
        index = bisect_left(self.ring, (position(key),))
        return self.ring[index % len(self.ring)][1]

    @operation(unique="value")
    def put(self, request, key, value):
        self.route(self.id, request, "put", key, value)

    @operation
    def get(self, request, key):
        self.route(self.id, request, "get", key, None)

    @operation
    def delete(self, request, key):
        self.route(self.id, request, "delete", key, None)

    @operation
    def add_shard(self, request, shard):
        self.coordinate(request, {*self.shards, shard})

    @operation
    def remove_shard(self, request, shard):
        self.coordinate(request, set(self.shards) - {shard})

    @operation
    def local_keys(self):
        return sorted(self.data)

    def route(self, origin, request, action, key, value):
        """Defers a request, executes it, or forwards it to the owner of its key."""
        if self.must_defer():
            self.deferred.append((origin, request, action, key, value))
        elif self.owner(key) == self.id:
            self.send(origin, "result", request=request, value=self.execute(action, key, value))
        else:
            self.send(self.owner(key), "forward", origin=origin, request=request, action=action, key=key, value=value)

    def must_defer(self):
        """Returns whether some of this node's keys may still be in flight."""
        return bool(self.awaited)

    def execute(self, action, key, value):
        """Applies a request to the local data, and returns its response."""
        if action == "get":
            return self.data.get(key)
        if action == "put":
            self.data[key] = value
        else:
            self.data.pop(key, None)
        return "ok"

    def on_forward(self, sender, origin, request, action, key, value):
        self.route(origin, request, action, key, value)

    def on_result(self, sender, request, value):
        self.reply(request, value)

    def coordinate(self, request, shards):
        """Starts a change of the shard set."""
        self.unfinished = set(self.nodes)
        self.rebalance(self.id, request, sorted(shards))

    def rebalance(self, coordinator, request, shards):
        """Switches to a new shard set, and sends each peer the keys that it now owns."""
        self.install(shards)
        self.awaited = set(self.peers)
        for peer in self.peers:
            items = self.take_items(peer)
            self.send(peer, "handover", coordinator=coordinator, request=request, shards=shards, items=items)

    def take_items(self, owner):
        """Removes and returns the local items that belong to another node."""
        return {key: self.data.pop(key) for key in list(self.data) if self.owner(key) == owner}

    def on_handover(self, sender, coordinator, request, shards, items):
        if not self.awaited:
            self.rebalance(coordinator, request, shards)
        self.data.update(items)
        self.awaited.remove(sender)
        if not self.awaited:
            deferred, self.deferred = self.deferred, []
            for arguments in deferred:
                self.route(*arguments)
            self.send(coordinator, "finished", request=request)

    def on_finished(self, sender, request):
        self.unfinished.remove(sender)
        if not self.unfinished:
            self.reply(request, "ok")
