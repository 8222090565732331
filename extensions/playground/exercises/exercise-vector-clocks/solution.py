from stormglass import Multicast


class Causal(Multicast):
    links = "Reliable"

    def start(self):
        # clock[i] counts the delivered messages of node i.
        self.clock = [0 for _ in self.nodes]
        self.waiting = []

    def multicast(self, text):
        past = list(self.clock)
        self.clock[self.id] += 1
        self.deliver(self.id, text)
        self.send(self.peers, "data", past=past, text=text)

    def on_data(self, sender, past, text):
        self.waiting.append((sender, past, text))
        while ready := self.find_ready():
            self.waiting.remove(ready)
            origin, _, text = ready
            self.clock[origin] += 1
            self.deliver(origin, text)

    def find_ready(self):
        for origin, past, text in self.waiting:
            if all(past[i] <= self.clock[i] for i in self.nodes):
                return origin, past, text
        return None
