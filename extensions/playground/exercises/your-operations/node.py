from stormglass import Node, Safety, operation


class MyCounter(Node):
    def start(self):
        """Creates the state, which only node 0 uses."""
        self.count = 0

    @operation
    def increment(self, request):
        """Handles a request of the scenario."""
        self.send(0, "increment", request=request)

    def on_increment(self, sender, request):
        self.count += 1
        self.send(sender, "count", request=request, count=self.count)

    def on_count(self, sender, request, count):
        self.reply(request, count)


class UniqueCounts(Safety):
    """No two increments return the same count."""

    def start(self):
        self.seen = set()

    def on_response(self, request, value):
        assert value not in self.seen, f"two increments returned {value}"
        self.seen.add(value)
