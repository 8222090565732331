from stormglass import Register


class MyRegister(Register):
    links = "Reliable"

    def start(self):
        """Creates the state, which only node 0 uses."""
        self.value = None

    def write(self, value):
        """Handles a write of the scenario."""
        self.send(0, "write", value=value)

    def read(self, request):
        """Handles a read of the scenario."""
        self.send(0, "read", request=request)

    def on_write(self, sender, value):
        self.value = value
        self.send(sender, "ack", value=value)

    def on_read(self, sender, request):
        self.send(sender, "value", request=request, value=self.value)

    def on_ack(self, sender, value):
        self.write_return(value)

    def on_value(self, sender, request, value):
        self.read_return(request, value)
