"""Stamps a message with the vector of delivered messages, including the entry of the origin.

The origin delivers its own message only after a round trip. A second multicast in that time gets the same
sequence number, and is mistaken for a copy of the first.

Fails: test_burst_from_one_origin
"""

from correct import CausalMulticast


class ReusedNumber(CausalMulticast):
    def dependencies(self):
        return list(self.delivered)
