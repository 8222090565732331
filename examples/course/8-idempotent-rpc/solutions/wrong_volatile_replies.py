"""Keeps the replies only in memory.

A retry after a restart of the server is executed again.

Fails: test_server_restarts_before_a_retry
"""

from correct import Counter


class VolatileReplies(Counter):
    def start(self):
        super().start()
        self.replies = {}

    def recall(self, key):
        return self.replies.get(key)

    def store(self, key, value):
        self.disk["value"] = value
        self.replies[key] = value
