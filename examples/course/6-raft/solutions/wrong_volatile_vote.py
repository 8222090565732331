"""Forgets its vote in a restart, and can then vote twice in one term.

Fails: test_log_elections_with_a_restart
"""

import correct
from stormglass import Component

Client = correct.Client


class Raft(correct.Raft):
    def start(self):
        super().start()
        self.voted_for = None


class Server(correct.Server):
    log = Component(Raft)
