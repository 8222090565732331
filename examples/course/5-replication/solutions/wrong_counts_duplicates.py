"""Counts responses instead of the nodes that sent them.

The network duplicates messages, so two responses from one node can complete a quorum in a minority partition.

Fails: test_only_a_majority_makes_progress
"""

from correct import ReplicatedStore


class CountsDuplicates(ReplicatedStore):
    def count_response(self, progress, sender):
        if progress.responders == {self.id}:
            progress.responses = 1
        progress.responders.add(sender)
        progress.responses += 1
        return progress.responses
