"""A replicated key-value store. See README.md."""

from stormglass import Node, operation


class ReplicatedStore(Node):
    """A replica of all keys that also coordinates the requests of its own clients."""

    def start(self):
        """Initializes the state, at the start of the run and after each restart."""

    @operation(unique="value")
    def put(self, request, key, value):
        """Stores the value, and replies "ok"."""
        raise NotImplementedError

    @operation
    def get(self, request, key):
        """Replies with the value, or with None if the key has never been written."""
        raise NotImplementedError
