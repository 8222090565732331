"""Uses a timeout of four rounds, which suffices for a small group without loss.

Gossip takes more rounds in a larger group or under loss, so running members time out.

Fails: test_no_false_removals_under_loss
"""

from correct import Membership


class ShortTimeout(Membership):
    timeout_rounds = 4
