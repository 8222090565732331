from stormglass import Multicast


class MyMulticast(Multicast):
    # With "FairLoss", messages can be lost.
    links = "Reliable"

    def start(self):
        """Creates the state of this node."""
        self.count = 0

    def multicast(self, payload):
        """Handles a request of the scenario."""
        self.send(self.nodes, "data", payload=payload)

    def on_data(self, sender, payload):
        """Handles a message of the kind "data"."""
        self.count += 1
        print("messages so far:", self.count)
        self.deliver(sender, payload)
