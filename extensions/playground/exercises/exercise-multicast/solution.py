from stormglass import Multicast


class Relay(Multicast):
    links = "Reliable"

    def start(self):
        self.delivered = set()

    def multicast(self, payload):
        self.on_data(self.id, self.id, payload)

    def on_data(self, sender, origin, text):
        if (origin, text) in self.delivered:
            return
        self.delivered.add((origin, text))
        self.deliver(origin, text)
        # The origin may crash, so relay its message.
        self.relay(origin, text)

    def relay(self, origin, text):
        for peer in self.peers:
            self.send(peer, "data", origin=origin, text=text)
