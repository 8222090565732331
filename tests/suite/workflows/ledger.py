"""Clients submit transfers to a server with a disk. Each bug shows only after a restart or a timer."""

from stormglass import Liveness, Node, Safety, operation

SERVER = 0


class Ledger(Node):
    heartbeats = False
    delay = 100.0
    forgets_at_restart = False
    applies_at_expiry = False
    audit_applies = False
    never_settles = False
    replays_at_restart = False
    heartbeat_expires = False
    slow_and_applies_third_twice = False

    def start(self):
        self.applied = set() if self.forgets_at_restart else self.disk.get("applied", set())
        self.waiting = {}
        self.beats = 0
        if self.replays_at_restart:
            for key in sorted(self.applied):
                self.output("applied", key=key)
        if self.heartbeats:
            self.every(1.0, self.send_heartbeat)

    def send_heartbeat(self):
        self.send(self.peers, "heartbeat")
        self.beats += 1
        if self.heartbeat_expires and self.beats == 55:
            self.after(self.delay, self.end_lease)

    def end_lease(self):
        self.after(self.delay, self.clean_up)

    def clean_up(self):
        self.output("applied", key=(0, 0, 0))

    def on_heartbeat(self, sender):
        pass

    @operation
    def transfer(self, request):
        self.waiting[request] = True
        self.submit(request, 0.5)

    def submit(self, key, timeout):
        if key in self.waiting:
            self.send(SERVER, "apply", key=key)
            self.after(timeout, self.submit, key, 2 * timeout)

    def on_apply(self, sender, key):
        if key not in self.applied:
            self.applied.add(key)
            self.disk["applied"] = self.applied
            self.output("applied", key=key)
            self.latest = key
            self.after(self.delay, self.expire)
            if self.slow_and_applies_third_twice:
                self.after(self.delay, self.confirm, sender, key)
        if not self.slow_and_applies_third_twice:
            self.send(sender, "done", key=key)

    def confirm(self, client, key):
        if len(self.applied) == 3:
            self.output("applied", key=key)
        self.send(client, "done", key=key)

    def on_done(self, sender, key):
        if self.waiting.pop(key, False):
            self.reply(key)

    def expire(self):
        self.mark("expired")
        if self.applies_at_expiry:
            self.output("applied", key=self.latest)
        self.send(self.peers, "audit", key=self.latest)

    def on_audit(self, sender, key):
        self.output("audited")
        self.after(self.delay / 2, self.settle, key)

    def settle(self, key):
        if self.audit_applies:
            self.output("applied", key=key)
        if not self.never_settles:
            self.output("settled")


class AppliedOnce(Safety):
    def start(self):
        self.keys = set()

    def on_applied(self, node, key):
        assert key not in self.keys, f"{key} was applied twice"
        self.keys.add(key)


class AuditsSettle(Liveness):
    def on_applied(self, node, key):
        self.require(node, "the transfer was not applied", key=key)
        self.meet(node, key)

    def on_audited(self, node):
        self.require(node, "the audit was not settled")

    def on_settled(self, node):
        self.meet(node)
