"""Uniform reliable multicast in causal order. See README.md."""

from stormglass import Multicast


class CausalMulticast(Multicast):
    """One member of the group."""

    links = "Reliable"

    def start(self):
        """Initializes the state of this node."""

    def multicast(self, payload):
        """Sends a payload, which every correct node must pass to `self.deliver(origin, payload)`."""
        raise NotImplementedError
