"""Stops retransmitting after 20 attempts.

That is almost always enough for random loss, but a partition can outlast any number of attempts. The missing
payload then also blocks all later ones.

Fails: test_long_partition
"""

from correct import Delivery


class GivesUp(Delivery):
    max_attempts = 20

    def start(self):
        super().start()
        self.attempts = {}

    def send_data(self, to, number):
        attempts = self.attempts.get((to, number), 0)
        if attempts < self.max_attempts:
            self.attempts[to, number] = attempts + 1
            super().send_data(to, number)

    def on_ack(self, sender, number):
        self.attempts.pop((sender, number), None)
        super().on_ack(sender, number)
