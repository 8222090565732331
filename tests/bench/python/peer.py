"""Eager reliable multicast for anysystem."""

from anysystem import Message, Process


class Eager(Process):
    def __init__(self, name, names):
        self.name, self.peers, self.delivered = name, [it for it in names if it != name], set()

    def on_start(self, ctx):
        pass

    def on_local_message(self, msg, ctx):
        self.on_message(Message("data", {"origin": self.name, "payload": msg["payload"]}), self.name, ctx)

    def on_message(self, msg, sender, ctx):
        if (msg["origin"], msg["payload"]) not in self.delivered:
            self.delivered.add((msg["origin"], msg["payload"]))
            ctx.send_local(msg)
            for peer in self.peers:
                ctx.send(msg, peer)

    def on_timer(self, timer_name, ctx):
        pass


class Timed(Eager):
    def on_start(self, ctx):
        self.started_at = ctx.time()
