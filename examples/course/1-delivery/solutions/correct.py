"""Selective repeat: number the payloads of each channel, and retransmit each one until it is acknowledged."""

from stormglass import Link


class Delivery(Link):
    """One endpoint, with a channel to and from each node."""

    timeout = 0.1

    def start(self):
        self.next_to_send = dict.fromkeys(self.nodes, 0)
        self.next_to_deliver = dict.fromkeys(self.nodes, 0)
        self.unacknowledged = {}
        self.buffer = {}

    def transmit(self, to, payload):
        number = self.next_to_send[to]
        self.next_to_send[to] += 1
        self.unacknowledged[to, number] = payload
        self.send_data(to, number)

    def send_data(self, to, number):
        """Sends a payload, and schedules its retransmission."""
        self.send(to, "data", number=number, payload=self.unacknowledged[to, number])
        self.after(self.timeout, self.send_data, to, number)

    def on_ack(self, sender, number):
        self.unacknowledged.pop((sender, number), None)
        self.cancel(self.send_data, sender, number)

    def on_data(self, sender, number, payload):
        # A duplicate needs an acknowledgment too, because the first one may have been lost.
        self.send(sender, "ack", number=number)
        if not self.is_delivered(sender, number):
            self.buffer[sender, number] = payload
            self.deliver_in_order(sender)

    def is_delivered(self, sender, number):
        """Returns whether a payload was delivered. In FIFO order, one counter describes all of them."""
        return number < self.next_to_deliver[sender]

    def deliver_in_order(self, sender):
        """Delivers the buffered payloads up to the first gap."""
        while (key := (sender, self.next_to_deliver[sender])) in self.buffer:
            self.next_to_deliver[sender] += 1
            self.deliver(sender, self.buffer.pop(key))
