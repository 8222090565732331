"""Relays a message and delivers it immediately, as eager reliable multicast does.

The correct nodes agree, but a node can deliver a message and crash before any of its copies arrives.

Fails: test_every_crash_point
"""

from correct import CausalMulticast


class NotUniform(CausalMulticast):
    def quorum(self):
        return 1
