"""Implements the LinKv workload with etcd's JSON API, which needs no library. Usage: client.py HOST"""

import base64
import http.client
import json
import os
import sys
import time

API = os.environ.get("API", "v3")  # etcd 3.3 has only "v3beta".
connection = http.client.HTTPConnection(sys.argv[1], 2379, timeout=1)


def encode(number):
    return base64.b64encode(str(number).encode()).decode()


def call(method, **body):
    connection.request("POST", f"/{API}/kv/{method}", json.dumps(body))
    response = connection.getresponse()
    if response.status != 200:
        raise http.client.HTTPException(response.read())
    return json.load(response)


def execute(request):
    key = encode(request["key"])
    if request["type"] == "read":
        entries = call("range", key=key).get("kvs")
        return {"value": int(base64.b64decode(entries[0]["value"])) if entries else None}
    if request["type"] == "write":
        call("put", key=key, value=encode(request["value"]))
        return {}
    compare = {"key": key, "target": "VALUE", "value": encode(request["from"])}
    put = {"request_put": {"key": key, "value": encode(request["to"])}}
    succeeded = call("txn", compare=[compare], success=[put]).get("succeeded")
    return {} if succeeded else {"type": "error", "code": 22}


for line in sys.stdin:
    request = json.loads(line)
    try:
        response = {"type": request["type"] + "_ok", **execute(request)}
    except (OSError, http.client.HTTPException) as error:
        print(repr(error), file=sys.stderr)
        connection.close()
        time.sleep(0.2)
        response = {"type": "error", "code": 0}  # The operation may have taken effect.
    print(json.dumps({**response, "in_reply_to": request["msg_id"]}))
