"""Uses the alternating bit protocol, which assumes that the network does not reorder messages.

A delayed copy of the first payload has the same bit as the third payload, so the receiver delivers it again.

Fails: test_every_order_of_events
"""

from stormglass import Link


class AlternatingBit(Link):
    timeout = 0.1

    def start(self):
        self.queues = {node: [] for node in self.nodes}
        self.send_bit = dict.fromkeys(self.nodes, 0)
        self.expected_bit = dict.fromkeys(self.nodes, 0)

    def transmit(self, to, payload):
        self.queues[to].append(payload)
        if len(self.queues[to]) == 1:
            self.send_first(to)

    def send_first(self, to):
        """Sends the oldest unacknowledged payload, if there is one."""
        if self.queues[to]:
            self.send(to, "data", bit=self.send_bit[to], payload=self.queues[to][0])
            self.after(self.timeout, self.send_first, to)

    def on_ack(self, sender, bit):
        if self.queues[sender] and bit == self.send_bit[sender]:
            self.queues[sender].pop(0)
            self.send_bit[sender] ^= 1
            self.send_first(sender)

    def on_data(self, sender, bit, payload):
        self.send(sender, "ack", bit=bit)
        if bit == self.expected_bit[sender]:
            self.expected_bit[sender] ^= 1
            self.deliver(sender, payload)
