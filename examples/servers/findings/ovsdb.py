"""LinKv on a clustered OVSDB. Every transaction inserts a row, so reads also pass through Raft."""

import json
import socket
import sys

link = None


def transact(*operations):
    """Returns the result of the first operation."""
    global link
    link = link or socket.create_connection((sys.argv[1], 6641), timeout=1)
    tick = {"op": "insert", "table": "tick", "row": {}}
    link.sendall(json.dumps({"method": "transact", "id": 1, "params": ["kv", tick, *operations]}).encode())
    text = ""
    while part := link.recv(65536).decode():
        text += part
        try:
            response = json.loads(text)
        except ValueError:
            continue
        if response.get("error") or any("error" in (it or {}) for it in response.get("result", [{"error": ""}])):
            raise OSError(text)
        return response["result"][1]
    raise OSError("the server closed the connection")


def apply(request):
    rows = {"table": "kv", "where": [["key", "==", request["key"]]]}
    if request["type"] == "read":
        found = transact({"op": "select", **rows})["rows"]
        return {"type": "read_ok", "value": found[0]["value"] if found else None}
    if request["type"] == "write":
        row = {"key": request["key"], "value": request["value"]}
        transact({"op": "delete", **rows}, {"op": "insert", "table": "kv", "row": row})
        return {"type": "write_ok"}
    rows["where"].append(["value", "==", request["from"]])
    updated = transact({"op": "update", **rows, "row": {"value": request["to"]}})["count"]
    return {"type": "cas_ok"} if updated else {"type": "error", "code": 22}


for request in map(json.loads, sys.stdin):
    try:
        response = apply(request)
    except OSError as error:
        link, response = None, {"type": "error", "code": 0, "text": repr(error)}
    print(json.dumps({**response, "in_reply_to": request["msg_id"]}), flush=True)
