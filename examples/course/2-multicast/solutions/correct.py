"""Majority-ack uniform multicast, with vector clocks for causal order (CGR algorithms 3.5 and 3.15)."""

from stormglass import Multicast


class CausalMulticast(Multicast):
    """One member of the group. The pair of an origin and its sequence number identifies a message."""

    links = "Reliable"

    def start(self):
        self.sent = 0
        self.delivered = [0] * len(self.nodes)
        self.pending = {}
        self.holders = {}

    def multicast(self, payload):
        clock = self.dependencies()
        self.sent += 1
        self.on_data(self.id, self.id, clock, payload)

    def dependencies(self):
        """Returns the number of messages from each origin that must precede the next multicast."""
        clock = list(self.delivered)
        clock[self.id] = self.sent  # This includes multicasts that this node has not delivered yet.
        return clock

    def on_data(self, sender, origin, clock, payload):
        number = clock[origin]
        if number < self.delivered[origin]:
            return
        key = (origin, number)
        if key not in self.pending:
            self.pending[key] = (clock, payload)
            self.holders[key] = {self.id}
            self.send(self.peers, "data", origin=origin, clock=clock, payload=payload)
        self.holders[key].add(sender)
        self.deliver_ready()

    def quorum(self):
        """Returns a number of nodes that always includes a correct one."""
        return len(self.nodes) // 2 + 1

    def is_ready(self, key):
        """Returns whether a quorum has a message, and this node has delivered its dependencies."""
        clock, _ = self.pending[key]
        is_stable = len(self.holders[key]) >= self.quorum()
        return is_stable and all(needed <= count for needed, count in zip(clock, self.delivered))

    def deliver_ready(self):
        """Delivers messages until none is ready. Each delivery can unblock others."""
        while ready := [key for key in self.pending if self.is_ready(key)]:
            key = min(ready)
            origin, _ = key
            _, payload = self.pending.pop(key)
            del self.holders[key]
            self.delivered[origin] += 1
            self.deliver(origin, payload)
