"""Uses a heartbeat counter that starts from zero after a restart.

The other nodes ignore the restarted node until its counter exceeds the value from before the crash.

Fails: test_restarted_node_returns
"""

from correct import Membership


class NoIncarnation(Membership):
    def heartbeat(self):
        return (0, self.round)
