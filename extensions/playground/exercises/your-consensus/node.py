from stormglass import Consensus


class MyConsensus(Consensus):
    links = "Reliable"

    def start(self):
        """Creates the state of this node."""
        self.has_chosen = False

    def propose(self, value):
        """Handles a request of the scenario."""
        self.send(0, "proposal", value=value)

    def on_proposal(self, sender, value):
        """Chooses the first proposal, on node 0."""
        if not self.has_chosen:
            self.has_chosen = True
            self.send(self.nodes, "decision", value=value)

    def on_decision(self, sender, value):
        self.decide(value)
