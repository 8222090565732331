from stormglass import Link


class MyLink(Link):
    def transmit(self, to, payload):
        """Handles a request of the scenario."""
        self.send(to, "data", payload=payload)

    def on_data(self, sender, payload):
        """Handles a message of the kind "data"."""
        self.deliver(sender, payload)
