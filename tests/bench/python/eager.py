"""Eager reliable multicast for Stormglass."""

from stormglass import Multicast


class Eager(Multicast):
    def start(self):
        self.delivered = set()

    def multicast(self, payload):
        self.on_data(self.id, self.id, payload)

    def on_data(self, sender, origin, payload):
        if (origin, payload) not in self.delivered:
            self.delivered.add((origin, payload))
            self.deliver(origin, payload)
            self.send(self.peers, "data", origin=origin, payload=payload)


class Timed(Eager):
    """Reads a clock at the start, so that no step can be cached."""

    def start(self):
        super().start()
        self.started_at = self.now
