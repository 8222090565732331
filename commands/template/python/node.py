"""Eager reliable broadcast (Cachin, Guerraoui and Rodrigues, algorithm 3.3), written with `stormglass.py`.

With `--bug`, nodes do not relay messages, so a sender that crashes can reach only some of them.
"""

import sys

from stormglass import Node

node = Node()
delivered = set()


def deliver(origin, payload, relay):
    if (origin, payload) not in delivered:
        delivered.add((origin, payload))
        node.indicate("deliver", origin=origin, payload=payload)
        for peer in node.peers if relay else []:
            node.send(peer, "data", origin=origin, payload=payload)


@node.on("multicast")
def multicast(message):
    deliver(node.id, message["body"]["payload"], relay=True)


@node.on("data")
def data(message):
    deliver(message["body"]["origin"], message["body"]["payload"], relay="--bug" not in sys.argv)


node.run()
