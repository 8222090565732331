"""Implements the GSet workload for `replicated-set`. Usage: client.py HOST"""

import json
import socket
import sys


def call(command):
    with socket.create_connection((sys.argv[1], 7000), timeout=1) as connection:
        connection.sendall(f"{command}\n".encode())
        return json.load(connection.makefile())


def execute(request):
    if request["type"] == "read":
        return {"value": call("read")}
    return call(f"add {request['element']}")


for line in sys.stdin:
    request = json.loads(line)
    try:
        response = {"type": request["type"] + "_ok", **execute(request)}
    except (OSError, ValueError) as error:
        print(repr(error), file=sys.stderr)
        response = {"type": "error", "code": 0}  # The operation may have taken effect.
    print(json.dumps({**response, "in_reply_to": request["msg_id"]}))
