"""A small algorithm for each built-in port. With `bug`, each violates a property."""

from collections import defaultdict

from stormglass import Consensus, FailureDetector, Link, Multicast, MutualExclusion, Register, ReplicatedLog


class Retransmit(Link):
    bug = False

    def start(self):
        self.count, self.seen = 0, set()

    def transmit(self, to, payload):
        self.count += 1
        self.resend(to, self.count, payload)

    def resend(self, to, number, payload):
        self.send(to, "data", number=number, payload=payload)
        self.after(0.05, self.resend, to, number, payload)

    def on_data(self, sender, number, payload):
        self.send(sender, "ack", number=number, payload=payload)
        if self.bug or (sender, number) not in self.seen:
            self.seen.add((sender, number))
            self.deliver(sender, payload)

    def on_ack(self, sender, number, payload):
        self.cancel(self.resend, sender, number, payload)


class Bracha(Multicast):
    links = "Authenticated"
    bug = False

    def start(self):
        self.votes, self.done = defaultdict(set), set()

    def once(self, kind, origin, value):
        if (kind, origin) not in self.done:
            self.done.add((kind, origin))
            if kind == "deliver":
                self.mark("delivered")
                self.deliver(origin, value)
            else:
                self.send(self.nodes, kind, origin=origin, value=value)

    def count(self, sender, *vote):
        self.votes[vote].add(sender)
        return len(self.votes[vote]) if vote[1] in self.nodes else 0

    def multicast(self, payload):
        self.once("send", self.id, payload)

    def on_send(self, sender, origin, value):
        self.once("echo", sender, value)

    def on_echo(self, sender, origin, value):
        if self.count(sender, "echo", origin, value) >= (3 if self.bug else 4):
            self.once("ready", origin, value)

    def on_ready(self, sender, origin, value):
        count = self.count(sender, "ready", origin, value)
        if count > 1:
            self.once("ready", origin, value)
        if count > 2:
            self.once("deliver", origin, value)


class Heartbeats(FailureDetector):
    links = "Reliable"
    bug = False

    def start(self):
        self.suspected = set()
        self.every(0.2, self.beat)
        for peer in self.peers:
            self.after(1, self.expire, peer)

    def beat(self):
        self.send(self.peers, "beat")

    def expire(self, peer):
        self.suspected.add(peer)
        self.gauge("suspected", len(self.suspected))
        self.suspect(peer)

    def on_beat(self, sender):
        if self.bug:
            self.cancel(self.expire, sender)
        else:
            self.after(1, self.expire, sender)
        if sender in self.suspected:
            self.suspected.remove(sender)
            self.restore(sender)


class Arbiter(Consensus):
    links = "Reliable"
    bug = False

    def start(self):
        self.value = self.disk.get("value")
        if self.value is not None:
            self.decide(self.value)

    def propose(self, value):
        self.send(0, "proposal", value=value)

    def on_proposal(self, sender, value):
        self.on_decision(0, value)
        self.send(self.peers, "decision", value=self.value)

    def on_decision(self, sender, value):
        if self.value is None:
            self.value = value
            if not self.bug:
                self.disk["value"] = value
            self.decide(value)


class Sequencer(ReplicatedLog):
    links = "Fifo"
    bug = False

    def start(self):
        self.length = 0
        self.report_leader(1, 0)

    def append(self, command):
        self.send(self.nodes if self.bug else 0, "commit" if self.bug else "forward", command=command)

    def on_forward(self, sender, command):
        self.send(self.nodes, "commit", command=command)

    def on_commit(self, sender, command):
        self.length += 1
        self.report_commit(self.length, command)


class Primary(Register):
    links = "Reliable"
    bug = False

    def start(self):
        self.value = None

    def write(self, value):
        self.send(0, "write", value=value)

    def read(self, request):
        self.send(self.id if self.bug else 0, "read", request=request)

    def on_write(self, sender, value):
        self.value = value
        self.send(sender, "written", value=value)

    def on_read(self, sender, request):
        self.send(sender, "value", request=request, value=self.value)

    def on_written(self, sender, value):
        self.write_return(value)

    def on_value(self, sender, request, value):
        self.read_return(request, value)


class Server(MutualExclusion):
    links = "Fifo"
    bug = False

    def start(self):
        self.queue = []

    def acquire(self):
        self.send(0, "acquire")

    def release(self):
        self.send(0, "release")

    def on_acquire(self, sender):
        self.queue.append(sender)
        if len(self.queue) == 1 or self.bug:
            self.send(sender, "grant")

    def on_release(self, sender):
        self.queue.pop(0)
        self.send(self.queue[: not self.bug], "grant")

    def on_grant(self, sender):
        self.enter()
