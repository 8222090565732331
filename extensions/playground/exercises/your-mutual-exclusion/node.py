from stormglass import MutualExclusion


class MyLock(MutualExclusion):
    links = "Fifo"

    def start(self):
        """Creates the queue, whose head holds the lock."""
        self.queue = []

    def acquire(self):
        """Handles a request of the scenario."""
        self.send(0, "acquire")

    def release(self):
        """Handles the exit from the critical section."""
        self.send(0, "release")

    def on_acquire(self, sender):
        self.queue.append(sender)
        if len(self.queue) == 1:
            self.send(sender, "grant")

    def on_release(self, sender):
        self.queue.remove(sender)
        if self.queue:
            self.send(self.queue[0], "grant")

    def on_grant(self, sender):
        self.enter()
