from stormglass import Multicast


class Fifo(Multicast):
    """FIFO multicast. Each setting plants a bug."""

    links = "Reliable"
    releases_one = False
    skips_gap = False
    keeps_delivered = False
    drops_early = False

    def start(self):
        self.sent = 0
        self.expected = [0] * len(self.nodes)
        self.waiting = {}

    def multicast(self, payload):
        self.send(self.nodes, "data", number=self.sent, body=payload)
        self.sent += 1

    def on_data(self, sender, number, body):
        if number > self.expected[sender]:
            if self.drops_early:
                return
            if self.skips_gap:
                self.expected[sender] = number
        self.waiting[sender, number] = body
        while (sender, self.expected[sender]) in self.waiting:
            next_body = self.waiting.pop((sender, self.expected[sender]))
            self.deliver(sender, body if self.keeps_delivered else next_body)
            self.expected[sender] += 1
            if self.releases_one and self.expected[sender] > number + 1:
                return
