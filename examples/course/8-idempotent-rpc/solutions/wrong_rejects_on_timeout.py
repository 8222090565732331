"""Reports a call without a reply as not executed.

Only the reply may have been lost.

Fails: test_server_stays_down
"""

from correct import Counter


class RejectsOnTimeout(Counter):
    def time_out(self, key):
        self.reject(key, self.attempts.pop(key))
