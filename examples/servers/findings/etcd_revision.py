"""Writes, deletes and compacts at random, and asserts that etcd's revision never decreases."""

import base64
import http.client
import json
import random
import time
import urllib.request

start, latest = time.monotonic(), 0


def call(method, **body):
    """Returns whether the call has succeeded."""
    global latest
    time.sleep(random.expovariate(30))
    try:
        response = urllib.request.urlopen(f"http://etcd-0:2379/v3/kv/{method}", json.dumps(body).encode(), timeout=2)
        revision = int(json.load(response)["header"]["revision"])
    except (OSError, http.client.HTTPException):
        return False
    assert revision >= latest, f"the revision decreased from {latest} to {revision}"
    latest = revision
    return True


while True:
    key = base64.b64encode(random.choice([b"a", b"b"])).decode()
    method = random.choice(["put", "deleterange", "compaction"])
    body = {"revision": latest, "physical": True} if method == "compaction" else {"key": key}
    call(method, **body)
    while not call("range", key=key):
        assert time.monotonic() < start + 7, "the server has not recovered"
    if time.monotonic() > start + 4:
        break
