from stormglass import FailureDetector


class MyDetector(FailureDetector):
    period = 0.05
    timeout = 0.12

    def start(self):
        """Starts the timers of this node."""
        self.suspected = set()
        self.every(self.period, self.heartbeat)
        for peer in self.peers:
            self.after(self.timeout, self.expire, peer)

    def heartbeat(self):
        self.send(self.peers, "heartbeat")

    def on_heartbeat(self, sender):
        """Restarts the timer of the sender."""
        self.after(self.timeout, self.expire, sender)

    def expire(self, peer):
        # self.restore(peer) ends a suspicion.
        if peer not in self.suspected:
            self.suspected.add(peer)
            self.suspect(peer)
