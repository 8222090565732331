"""A vector clock in a list (Mattern 1989, section 7)."""

from stormglass import Clocked


class VectorClock(Clocked):
    links = "Reliable"

    def start(self):
        self.clock = [0 for _ in self.nodes]

    def tick(self):
        self.clock[self.id] += 1

    def merge(self, sender, sent_at):
        self.clock = [max(own, other) for own, other in zip(self.clock, sent_at)]

    def on_arrival(self, sender, payload, sent_at, is_multicast):
        self.merge(sender, sent_at)
        self.tick()
        report = self.deliver if is_multicast else self.receive
        report(sender, payload, self.clock, sent_at)

    def local(self, label):
        self.tick()
        self.report_local(label, self.clock)

    def transmit(self, to, payload):
        self.tick()
        self.report_transmit(payload, self.clock)
        self.send(to, "arrival", payload=payload, sent_at=self.clock, is_multicast=False)

    def multicast(self, payload):
        self.tick()
        self.report_multicast(payload, self.clock)
        self.send(self.nodes, "arrival", payload=payload, sent_at=self.clock, is_multicast=True)
