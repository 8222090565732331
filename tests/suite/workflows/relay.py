from stormglass import Multicast


class Relay(Multicast):
    """Eager reliable multicast. Each setting plants a bug."""

    links = "Reliable"
    never_relays = False
    relays_upward = False

    def start(self) -> None:
        self.sent = 0
        self.seen: set[tuple[int, int]] = set()

    def multicast(self, payload: str) -> None:
        self.send(self.nodes, "data", origin=self.id, number=self.sent, body=payload)
        self.sent += 1

    def on_data(self, sender: int, origin: int, number: int, body: str) -> None:
        if (origin, number) in self.seen:
            return
        self.seen.add((origin, number))
        self.deliver(origin, body)
        if not self.never_relays:
            receivers = [peer for peer in self.peers if peer > self.id or not self.relays_upward]
            self.send(receivers, "data", origin=origin, number=number, body=body)
