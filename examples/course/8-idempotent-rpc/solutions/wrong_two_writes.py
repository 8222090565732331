"""Writes the counter and the reply separately.

A crash between the two writes leaves an effect that the server does not recognize.

Fails: test_random_faults
"""

from correct import Counter


class TwoWrites(Counter):
    def store(self, key, value):
        self.disk["value"] = value
        self.disk[key] = value
