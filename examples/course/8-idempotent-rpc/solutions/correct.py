"""Clients retry on a timer. The server writes each reply together with the counter."""

from stormglass import Rpc

SERVER = 0


class Counter(Rpc):
    period = 0.1
    attempts_max = 30

    def start(self):
        self.attempts = {}

    def submit(self, key, request):
        self.attempts[key] = 0
        self.attempt(key, request)

    def attempt(self, key, request):
        if key not in self.attempts:
            return
        if self.attempts[key] == self.attempts_max:
            self.time_out(key)
            return
        self.attempts[key] += 1
        self.send(SERVER, "request", key=key, request=request)
        self.after(self.period, self.attempt, key, request)

    def time_out(self, key):
        self.give_up(key, self.attempts.pop(key))

    def on_reply(self, sender, key, value):
        if key in self.attempts:
            self.succeed(key, value, self.attempts.pop(key))

    def on_request(self, sender, key, request):
        value = self.recall(key)
        if value is None:
            value = self.disk.get("value", 0)
            if request[0] == "Add":
                value += request[1]
                self.store(key, value)
            self.report_execution(key, request, value)
        self.send(sender, "reply", key=key, value=value)

    def recall(self, key):
        return self.disk.get(key)

    def store(self, key, value):
        self.disk.update({"value": value, key: value})
