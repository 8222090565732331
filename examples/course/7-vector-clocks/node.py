"""Vector clocks. See README.md."""

from stormglass import Clocked


class VectorClock(Clocked):
    """One member of the group."""

    links = "Reliable"

    def start(self):
        """Initializes the state of this node."""

    def local(self, label):
        """Handles an event that involves no other node."""
        raise NotImplementedError

    def transmit(self, to, payload):
        """Sends a payload, which the receiver must pass to `self.receive`."""
        raise NotImplementedError

    def multicast(self, payload):
        """Sends a payload, which every node must pass to `self.deliver`."""
        raise NotImplementedError
