from stormglass import ReplicatedLog


class MyLog(ReplicatedLog):
    # These links keep messages in order.
    links = "Fifo"

    def start(self):
        """Creates the state of this node."""
        self.log = []
        self.report_leader(term=1, leader=0)

    def append(self, command):
        """Handles a request of the scenario."""
        self.send(0, "command", command=command)

    def on_command(self, sender, command):
        """Orders the commands, on node 0."""
        self.send(self.nodes, "entry", command=command)

    def on_entry(self, sender, command):
        self.log.append(command)
        self.report_commit(len(self.log), command)
