"""Handler-style Stormglass nodes in Python, in virtual time and on every platform.

Copy this file next to your node, and run the node with `mode: Library`:

    from stormglass import Node

    node = Node()

    @node.on("echo")
    def echo(message):
        node.reply(message, "echo_ok", echo=message["body"]["echo"])

    node.run()

A run is reproducible if the node uses no threads and reads the time only through `Node`. The module `random` and the
hashes of strings are seeded. Everything that the node prints appears in the trace. Durations are in seconds.
"""

import heapq
import io
import itertools
import json
import os
import random
import sys

_NANOS_PER_SECOND = 1_000_000_000


class Timer:
    """A pending call of a function."""

    def __init__(self, callback):
        self.callback = callback

    def cancel(self):
        """Prevents all future calls."""
        self.callback = None


class Node:
    """One incarnation of a node.

    These attributes are set before the handler for `init` is called:

    * `id`: the name of this node, such as `n0`.
    * `nodes`: the names of all nodes, including this one.
    * `disk`: the last value that `persist` stored, which survives a crash.
    """

    def __init__(self):
        self.id, self.nodes, self.disk = None, [], None
        self._handlers = {}
        self._callbacks = {}
        self._timers = []
        self._counter = itertools.count(1)
        self._timer_order = itertools.count()
        self._time = self._wall_time = 0
        self._output = sys.stdout.buffer
        sys.stdout = _Log(self._write)
        random.seed(os.environ.get("STORMGLASS_SEED"))

    @property
    def peers(self):
        """The names of all other nodes."""
        return [name for name in self.nodes if name != self.id]

    def on(self, kind):
        """Returns a decorator that registers the handler for messages of this type.

        The handler receives a dictionary with the keys `src`, `dest` and `body`.
        """

        def register(handler):
            self._handlers[kind] = handler
            return handler

        return register

    def send(self, dest, kind, /, **fields):
        """Sends a message of the given type to a node or a service."""
        self._write({"src": self.id, "dest": dest, "body": {"type": kind, **fields}})

    def reply(self, request, kind, /, **fields):
        """Sends the response to a message."""
        self.send(request["src"], kind, in_reply_to=request["body"].get("msg_id"), **fields)

    def call(self, dest, kind, callback, /, **fields):
        """Sends a request, and passes its first response to `callback`. A lost request is not retried."""
        message_id = next(self._counter)
        self._callbacks[dest, message_id] = callback
        self.send(dest, kind, msg_id=message_id, **fields)

    def indicate(self, kind, /, **fields):
        """Reports an indication, such as `deliver` or `decide`, to the property checkers."""
        self.send("c0", kind, **fields)

    def persist(self, value):
        """Replaces `disk` with a JSON value. Later messages leave the node only after the write is durable."""
        self.disk = value
        self.send("disk", "persist", value=value)

    def after(self, delay, callback):
        """Calls `callback` once after `delay`, and returns a `Timer`."""
        return self._schedule(Timer(callback), delay, None)

    def every(self, period, callback):
        """Calls `callback` once per `period`, starting one period from now, and returns a `Timer`."""
        if period <= 0:
            raise ValueError("the period must be positive")
        return self._schedule(Timer(callback), period, period)

    def monotonic(self):
        """Returns the time since the start of the run. This clock can drift."""
        return self._time / _NANOS_PER_SECOND

    def time(self):
        """Returns the time since the Unix epoch. This clock can be skewed, drift or jump."""
        return self._wall_time / _NANOS_PER_SECOND

    def run(self):
        """Handles messages and timers until the simulator closes the input."""
        for line in sys.stdin.buffer:
            step = json.loads(line)
            if "time" not in step:
                sys.exit("this node uses stormglass.py; run it with `--mode library` or `mode: Library`")
            self._time, self._wall_time = step["time"], step["wall_time"]
            # The real stream is restored, so that the traceback of an exception appears in the report.
            sys.stderr = sys.stdout
            try:
                if step["message"] is None:
                    self._fire_timers()
                else:
                    self._dispatch(step["message"])
            finally:
                sys.stderr = sys.__stderr__
            while self._timers and self._timers[0][2].callback is None:
                heapq.heappop(self._timers)
            self._write({"wake": self._timers[0][0] if self._timers else None})
            self._output.flush()

    def _dispatch(self, message):
        body = message["body"]
        if body.get("type") == "init":
            self.id, self.nodes = body["node_id"], body["node_ids"]
            self.disk = body.get("disk", {}).get("value")
            # A response to an earlier incarnation must not match a new request.
            self._counter = itertools.count(self._time // 1_000 + 1)
            self._handlers.get("init", lambda _: None)(message)
            self.reply(message, "init_ok")
        elif (callback := self._callbacks.pop((message["src"], body.get("in_reply_to")), None)) is not None:
            callback(message)
        elif body.get("type") in self._handlers:
            self._handlers[body["type"]](message)
        elif "in_reply_to" not in body:
            raise LookupError(f"no handler for the message type {body.get('type')!r}; add one with @node.on")

    def _schedule(self, timer, delay, period):
        deadline = self._time + max(1, round(delay * _NANOS_PER_SECOND))
        heapq.heappush(self._timers, (deadline, next(self._timer_order), timer, period))
        return timer

    def _fire_timers(self):
        while self._timers and self._timers[0][0] <= self._time:
            _, _, timer, period = heapq.heappop(self._timers)
            if timer.callback is not None:
                if period is not None:
                    self._schedule(timer, period, period)
                timer.callback()

    def _write(self, value):
        self._output.write(json.dumps(value, allow_nan=False).encode() + b"\n")


class _Log(io.TextIOBase):
    """A text stream that adds each of its lines to the trace."""

    def __init__(self, write):
        self._write = write
        self._partial = ""

    def write(self, text):
        *lines, self._partial = (self._partial + text).split("\n")
        for line in lines:
            self._write({"log": line})
        return len(text)
