"""Gossip-style failure detection (van Renesse, Minsky and Hayden, 1998)."""

from stormglass import Node


class Membership(Node):
    """One member. A heartbeat is a pair of an incarnation and a round, so it increases across restarts."""

    period = 0.5
    timeout_rounds = 14

    def start(self):
        self.round = 0
        self.heartbeats = {}  # Entries outlive a removal, so that stale gossip cannot undo it.
        self.last_seen = {}  # The round of the latest new heartbeat of each other member of the view.
        self.view = []
        self.report_view()
        self.every(self.period, self.gossip)

    def heartbeat(self):
        """Returns the current heartbeat of this node."""
        return (self.incarnation, self.round)

    def gossip(self):
        """Removes the members that have timed out, and sends the heartbeats of the others."""
        self.round += 1
        for member, last_round in list(self.last_seen.items()):
            if self.round - last_round > self.timeout_rounds:
                self.remove(member)
        self.report_view()
        heartbeats = {member: self.heartbeats[member] for member in self.last_seen}
        heartbeats[self.id] = self.heartbeat()
        self.send(self.targets(), "gossip", heartbeats=heartbeats)

    def targets(self):
        """Returns a random member, and the next of all nodes in turn, which finds new and partitioned nodes."""
        targets = [self.peers[(self.id + self.round) % len(self.peers)]]
        if self.last_seen:
            targets.append(self.random.choice(sorted(self.last_seen)))
        return targets

    def on_gossip(self, sender, heartbeats):
        for member, heartbeat in heartbeats.items():
            if member != self.id and heartbeat > self.heartbeats.get(member, (0, 0)):
                self.heartbeats[member] = heartbeat
                self.last_seen[member] = self.round
        self.report_view()

    def leave(self):
        self.send(self.peers, "goodbye", heartbeat=self.heartbeat())

    def on_goodbye(self, sender, heartbeat):
        if heartbeat >= self.heartbeats.get(sender, (0, 0)):
            self.heartbeats[sender] = heartbeat
            self.remove(sender)
            self.report_view()

    def remove(self, member):
        """Removes a member until it has a newer heartbeat."""
        self.last_seen.pop(member, None)

    def report_view(self):
        """Reports the view if it has changed."""
        view = sorted([self.id, *self.last_seen])
        if view != self.view:
            self.view = view
            self.output("view", members=view)
