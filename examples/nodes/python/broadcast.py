#!/usr/bin/env python3
"""The broadcast workload: each node forwards a new message to its neighbors until they acknowledge it.

With `--bug`, a node forwards each message only once, so a partition loses it.
"""

import json
import sys
import threading
import time

RETRY_SECONDS = 0.5

lock = threading.Lock()
me, neighbors, messages = None, [], set()
unacknowledged = set()  # Pairs of neighbor and message.


def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)


def retry():
    while True:
        time.sleep(RETRY_SECONDS)
        with lock:
            for neighbor, message in unacknowledged:
                send(neighbor, type="gossip", message=message)


def learn(message, source):
    if message not in messages:
        messages.add(message)
        print(f"learned {message} from {source}", file=sys.stderr)
        for neighbor in neighbors:
            if neighbor != source:
                unacknowledged.add((neighbor, message))
                send(neighbor, type="gossip", message=message)


if "--bug" not in sys.argv:
    threading.Thread(target=retry, daemon=True).start()

for line in sys.stdin:
    request = json.loads(line)
    source, body = request["src"], request["body"]
    kind, response = body["type"], {}
    with lock:
        if kind == "init":
            me = body["node_id"]
        elif kind == "topology":
            neighbors = body["topology"][me]
        elif kind == "broadcast":
            learn(body["message"], source)
        elif kind == "read":
            response = {"messages": list(messages)}
        elif kind == "gossip":
            learn(body["message"], source)
            send(source, type="ack", message=body["message"])
        elif kind == "ack":
            unacknowledged.discard((source, body["message"]))
        if "msg_id" in body:
            send(source, type=f"{kind}_ok", in_reply_to=body["msg_id"], **response)
