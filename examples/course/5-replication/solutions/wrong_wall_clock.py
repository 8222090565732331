"""Orders writes by the wall clock of their coordinator.

A Put on a node with a slow clock is acknowledged, but the replicas discard it in favor of an earlier Put.

Fails: test_clock_skew_does_not_reorder_writes
"""

from correct import ReplicatedStore


class WallClock(ReplicatedStore):
    def next_timestamp(self, request, latest):
        return (self.wall_time, request)
