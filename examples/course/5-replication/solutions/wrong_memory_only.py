"""Keeps the replica in memory.

Quorums still intersect, but a node in the intersection loses the value when it restarts.

Fails: test_writes_survive_restarts
"""

from correct import UNWRITTEN, ReplicatedStore


class MemoryOnly(ReplicatedStore):
    def start(self):
        super().start()
        self.versions = {}

    def load(self, key):
        return self.versions.get(key, UNWRITTEN)

    def store(self, key, version):
        if version[0] > self.load(key)[0]:
            self.versions[key] = version
