"""Implements the GSet workload with a JetStream stream. Needs `pip install nats-py`."""

import asyncio
import json
import os
import sys

import nats
from nats.js.errors import NotFoundError


async def execute(jetstream, request):
    if request["type"] == "add":
        # Each element is a subject, so that one request can list them all.
        await jetstream.publish(f"set.{request['element']}")
        return {}
    try:
        info = await jetstream.stream_info("set", subjects_filter="set.*")
    except NotFoundError:
        return {"value": []}
    if not info.cluster.leader:
        raise nats.errors.Error("the stream has no leader, so its state may be stale")
    return {"value": [int(subject.removeprefix("set.")) for subject in info.state.subjects or []]}


async def log(error):
    print(repr(error), file=sys.stderr)


async def main():
    servers = [f"nats://{host}:4222" for host in os.environ["SERVERS"].split()]
    connection = await nats.connect(servers, error_cb=log, max_reconnect_attempts=-1, ping_interval=2)
    jetstream, stream = connection.jetstream(timeout=1), None
    while line := await asyncio.to_thread(sys.stdin.readline):
        request = json.loads(line)
        try:
            stream = stream or await jetstream.add_stream(name="set", subjects=["set.*"], num_replicas=3)
            response = {"type": request["type"] + "_ok", **await execute(jetstream, request)}
        except (nats.errors.Error, asyncio.TimeoutError) as error:
            await log(error)
            response = {"type": "error", "code": 0}  # The operation may have taken effect.
        print(json.dumps({**response, "in_reply_to": request["msg_id"]}))


asyncio.run(main())
