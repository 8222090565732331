"""Implements the GSet workload with a Valkey set. Needs `pip install valkey`."""

import json
import sys

import valkey

sentinels = valkey.Sentinel([(f"sentinel-{index}", 26379) for index in range(3)], socket_timeout=0.5)
primary = sentinels.master_for("main")


def execute(request):
    if request["type"] == "read":
        return {"value": [int(member) for member in primary.smembers("set")]}
    primary.sadd("set", request["element"])
    return {}


for line in sys.stdin:
    request = json.loads(line)
    try:
        response = {"type": request["type"] + "_ok", **execute(request)}
    except valkey.ValkeyError as error:
        print(repr(error), file=sys.stderr)
        response = {"type": "error", "code": 0}  # The operation may have taken effect.
    print(json.dumps({**response, "in_reply_to": request["msg_id"]}))
