"""Exactly-once FIFO delivery over a fair-loss network. See README.md."""

from stormglass import Link


class Delivery(Link):
    """One endpoint, with a channel to and from each node."""

    def start(self):
        """Initializes the state of the channels."""

    def transmit(self, to, payload):
        """Sends a payload, which node `to` must pass to `self.deliver(sender, payload)`."""
        raise NotImplementedError
