from stormglass import Link


class Retransmit(Link):
    def start(self):
        self.number = 0  # of the last message sent
        self.acked = set()
        self.highest = dict.fromkeys(self.nodes, 0)

    def transmit(self, to, payload):
        self.number += 1
        self.retry(to, self.number, payload)

    def retry(self, to, number, text):
        if number not in self.acked:
            self.send(to, "data", number=number, text=text)
            self.after(0.05, self.retry, to, number, text)

    def on_data(self, sender, number, text):
        self.send(sender, "ack", number=number)
        if number > self.highest[sender]:
            self.highest[sender] = number
            self.deliver(sender, text)

    def on_ack(self, sender, number):
        self.acked.add(number)
