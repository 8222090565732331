"""A counter with idempotent calls. See README.md."""

from stormglass import Rpc

SERVER = 0


class Counter(Rpc):
    """The server or a client."""

    def start(self):
        """Initializes the state of this node, also after a restart."""

    def submit(self, key, request):
        """Handles a call at a client, which must end it with `self.succeed` or `self.give_up`."""
        raise NotImplementedError
