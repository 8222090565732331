"""A sparse vector clock, which has a count only for the nodes that it has heard of."""

from collections import Counter

from stormglass import Clocked


class SparseClock(Clocked):
    links = "Reliable"

    def start(self):
        self.clock = Counter()

    def advance(self, seen=()):
        self.clock |= Counter(seen)
        self.clock[self.id] += 1
        return self.clock

    def local(self, label):
        self.report_local(label, self.advance())

    def transmit(self, to, payload):
        self.send(to, "direct", payload=payload, sent_at=self.advance())
        self.report_transmit(payload, self.clock)

    def multicast(self, payload):
        self.send(self.nodes, "group", payload=payload, sent_at=self.advance())
        self.report_multicast(payload, self.clock)

    def on_direct(self, sender, payload, sent_at):
        self.receive(sender, payload, self.advance(sent_at), sent_at)

    def on_group(self, sender, payload, sent_at):
        self.deliver(sender, payload, self.advance(sent_at), sent_at)
