"""Commits an entry that is on two nodes, which is a majority only of three.

Fails: test_log_follows_the_model
"""

import correct
from stormglass import Component

Client = correct.Client


class Raft(correct.Raft):
    def replicas_to_commit(self):
        return 2


class Server(correct.Server):
    log = Component(Raft)
