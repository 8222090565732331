"""Copies keys to their new owner, but keeps the old copies.

A stale copy is invisible until its node owns the key again or hands it over again. Then a deleted key reappears.

Fails: test_no_key_is_lost_or_resurrected
"""

from correct import ShardedStore


class CopyWithoutDelete(ShardedStore):
    def take_items(self, owner):
        return {key: value for key, value in self.data.items() if self.owner(key) == owner}
