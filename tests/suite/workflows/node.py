"""A node for every Maelstrom workload. n0 has the data, and the others forward one request at a time."""

import json
import os
import select
import sys
import time

GIVES_UP = True  # Otherwise, a node waits forever for a lost response.
TIMEOUT = 0.4

me, serial, deadline = None, 0, None
queue, buffer = [], b""
elements, total, ids, values, lists, offsets = [], 0, 0, {}, {}, {}


def send(dest, body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)


def reply(request, body):
    send(request["src"], {**body, "in_reply_to": request["body"]["msg_id"]})


def execute(step):
    kind, key, value = step
    if kind == "append":
        lists.setdefault(key, []).append(value)
    elif kind == "w":
        values[key] = value
    else:
        value = list(lists.get(key, [])) if sys.argv[1] == "txn-list-append" else values.get(key)
    return [kind, key, value]


def read(key):
    if sys.argv[1] == "broadcast":
        return {"messages": elements}
    if sys.argv[1] == "lin-kv":
        return {"value": values.get(key)}
    return {"value": elements if sys.argv[1] == "g-set" else total}


def apply(body):
    global total, ids
    kind, key, result = body["type"], body.get("key"), {}
    if kind == "echo":
        result = {"echo": body["echo"]}
    elif kind == "generate":
        ids += 1
        result = {"id": ids}
    elif kind == "read":
        result = read(key)
    elif "delta" in body:
        total += body["delta"]
    elif kind in ("add", "broadcast"):
        elements.append(body.get("element", body.get("message")))
    elif kind == "cas" and values.get(key) != body["from"]:
        return {"type": "error", "code": 22 if key in values else 20}
    elif kind in ("write", "cas"):
        values[key] = body.get("value", body.get("to"))
    elif kind == "txn":
        result = {"txn": [execute(step) for step in body["txn"]]}
    elif kind == "send":
        lists.setdefault(key, []).append(body["msg"])
        result = {"offset": len(lists[key]) - 1}
    elif kind == "poll":
        starts = body["offsets"].items()
        result = {"msgs": {log: list(enumerate(lists.get(log, [])))[start:] for log, start in starts}}
    elif kind == "commit_offsets":
        offsets.update({log: max(it, offsets.get(log, 0)) for log, it in body["offsets"].items()})
    elif kind == "list_committed_offsets":
        result = {"offsets": {log: offsets[log] for log in body["keys"] if log in offsets}}
    return {"type": kind + "_ok", **result}


while True:
    if queue and deadline is None:
        serial, deadline = serial + 1, time.monotonic() + TIMEOUT
        send("n0", {**queue[0]["body"], "msg_id": serial})
    wait = max(0, deadline - time.monotonic()) if deadline and GIVES_UP else None
    if not select.select([0], [], [], wait)[0]:
        reply(queue.pop(0), {"type": "error", "code": 0})
        deadline = None
        continue
    *lines, buffer = (buffer + (os.read(0, 65536) or sys.exit())).split(b"\n")
    for message in map(json.loads, lines):
        body = message["body"]
        if body["type"] in ("init", "topology"):
            me = message["dest"]
            reply(message, {"type": body["type"] + "_ok"})
        elif "in_reply_to" in body:
            if deadline and body["in_reply_to"] == serial:
                reply(queue.pop(0), body)
                deadline = None
        elif me == "n0":
            reply(message, apply(body))
        else:
            queue.append(message)
