"""Identifies a call by its client and its number alone.

After a client restarts, its new calls get the replies of its old ones.

Fails: test_client_restarts
"""

from correct import Counter


class NoIncarnation(Counter):
    def recall(self, key):
        return super().recall((key[0], key[2]))

    def store(self, key, value):
        super().store((key[0], key[2]), value)
