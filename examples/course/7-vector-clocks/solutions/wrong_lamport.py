"""Advances all counts together, which makes the vector a Lamport clock.

The timestamps order events that are concurrent.

Fails: test_concurrent_events
"""

from correct import VectorClock


class Lamport(VectorClock):
    def tick(self):
        self.clock = [max(self.clock) + 1 for _ in self.nodes]
