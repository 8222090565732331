"""Commits an entry of an earlier term by counting its replicas, instead of starting its term with an entry.

Fails: test_log_entry_of_an_earlier_term_is_on_a_majority
"""

import correct
from stormglass import Component

Client = correct.Client


class Raft(correct.Raft):
    def on_submit(self, sender, command_id, command):
        if command_id is not None:
            super().on_submit(sender, command_id, command)

    def on_appended(self, sender, message):
        super().on_appended(sender, message)
        if self.role is correct.Role.LEADER:
            self.commit(sorted([self.last_index, *self.match_index.values()])[-self.majority()])


class Server(correct.Server):
    log = Component(Raft)
