"""Remembers only the latest call of each client.

The retry of an earlier, overlapping call is executed again.

Fails: test_lost_replies
"""

from correct import Counter


class LatestCallOnly(Counter):
    def recall(self, key):
        latest, value = self.disk.get(key[0], (None, None))
        return value if latest == key else None

    def store(self, key, value):
        self.disk.update({"value": value, key[0]: (key, value)})
