"""Clients await `call`, which retries. The server keeps a log of the calls, from which it rebuilds its state."""

from stormglass import Rpc

SERVER = 0


class Counter(Rpc):
    def start(self):
        self.value = 0
        self.replies = {}
        for index in self.disk:
            self.apply(*self.disk[index])

    async def submit(self, key, request):
        try:
            reply = await self.call(SERVER, "request", key=key, request=request, retry=0.1, timeout=3)
        except TimeoutError:
            self.give_up(key)
        else:
            self.succeed(key, reply)

    def apply(self, key, amount):
        self.value += amount
        self.replies[key] = self.value

    def on_request(self, sender, key, request):
        if request[0] == "Read":
            self.report_execution(key, request, self.value)
            return self.value
        if key not in self.replies:
            self.apply(key, request[1])
            self.report_execution(key, request, self.value)
            self.disk[len(self.disk)] = (key, request[1])
        return self.replies[key]
