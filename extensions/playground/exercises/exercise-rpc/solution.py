from stormglass import Node, Safety, operation


class Bank(Node):
    def start(self):
        self.done = set()  # at a client
        self.applied = set()  # at the bank

    @operation
    def deposit(self, request, amount):
        # `request` is a unique tuple, such as (1, 0, 0).
        if request not in self.done:
            self.send(0, "add", key=request, amount=amount)
            self.after(0.05, self.retry, request, amount)

    def retry(self, request, amount):
        self.deposit(request, amount)

    def on_add(self, sender, key, amount):
        if key not in self.applied:
            self.applied.add(key)
            self.output("applied", key=key, amount=amount)
        self.send(sender, "ok", key=key)

    def on_ok(self, sender, key):
        self.done.add(key)
        self.reply(key, "ok")


class AppliedOnce(Safety):
    """The bank applies a deposit at most once."""

    def start(self):
        self.keys = set()

    def on_applied(self, node, key, amount):
        assert node == 0, f"node {node} is not the bank"
        assert key not in self.keys, f"{key} was applied twice"
        self.keys.add(key)


class AppliedBeforeResponse(Safety):
    """A client reports only applied deposits."""

    def start(self):
        self.keys = set()

    def on_applied(self, node, key, amount):
        self.keys.add(key)

    def on_response(self, request, value):
        key = request.id
        assert key in self.keys, f"{key} was never applied"
