"""The base class for the port of remote procedure calls."""

from __future__ import annotations

import functools
from typing import Any, NamedTuple

from ._disk import Disk
from ._step import emit, emit_before_sends, running
from .node import Handled, Node, _check_count, _check_text, _nanoseconds

Key = tuple[int, int, int]
"""The idempotency key of a call: its client, the client's incarnation, and a number from 1."""

Call = tuple[Any, ...]
"""The name of a procedure and its arguments, such as `("Add", 1)`."""

# The place of the latest executions on the disk, which no component can have.
_LOG_ADDRESS = (".#rpc", ())
_COUNTER, _KEY_VALUE, _BANK = ("Left",), ("Right", "Left"), ("Right", "Right", "Left")


class _Variant(NamedTuple):
    """A request or a reply of one of the services."""

    service: tuple[str, ...]
    """The variants that enclose it in JSON."""
    types: tuple[type, ...] = ()
    names: tuple[str, ...] = ()
    """The names of the fields, if they have any."""


_REQUESTS = {
    "Add": _Variant(_COUNTER, (int,)),
    "Read": _Variant(_COUNTER),
    "Get": _Variant(_KEY_VALUE, (str,)),
    "Put": _Variant(_KEY_VALUE, (str, str)),
    "CompareAndSet": _Variant(_KEY_VALUE, (str, int, str), ("key", "version", "value")),
    "Deposit": _Variant(_BANK, (str, int)),
    "Withdraw": _Variant(_BANK, (str, int)),
    "Transfer": _Variant(_BANK, (str, str, int)),
    "Balance": _Variant(_BANK, (str,)),
}
# The reply of the counter is a plain integer.
_REPLIES = {
    "Value": _Variant(_KEY_VALUE, (str, int)),
    "Absent": _Variant(_KEY_VALUE),
    "Stored": _Variant(_KEY_VALUE, (int,)),
    "VersionMismatch": _Variant(_KEY_VALUE, (int,)),
    "Balance": _Variant(_BANK, (int,)),
    "InsufficientFunds": _Variant(_BANK, (int,)),
}
_READ_ONLY = ("Read", "Get", "Balance")


class Rpc(Node):
    """A client or a server of a counter, a key-value store or a bank. An operation is like `Call(Add(1))`.

    A client defines `submit`, and ends each call with `succeed`, `give_up` or `reject`. Only the first of these counts.
    A server calls `report_execution` whenever it executes a request.
    """

    _port = "Rpc"
    _indications = ("call", "success", "failure", "execution")
    _call_count = 0
    _open_calls: frozenset[Key] = frozenset()
    _effect_count = 0

    call_deadline: float | None = None
    """The time within which the client promises to end each call, for `deadline_respected`."""

    def submit(self, key: Key, request: Call) -> Handled:
        """Handles a call. All of its attempts must carry the key."""
        raise TypeError(f"node {self.id} got a call, but its class `{type(self).__name__}` does not define `submit`")

    def succeed(self, key: Key, reply: Any, attempts: int = 1) -> None:
        """Ends a call with the reply of the server."""
        if not self._notify_parent("success", key, reply):
            self._finish(key, {"Success": _encode_reply(reply)}, attempts)

    def give_up(self, key: Key, attempts: int = 1) -> None:
        """Ends a call that may or may not have been executed."""
        if not self._notify_parent("failure", key, "Unknown"):
            self._finish(key, "Unknown", attempts)

    def reject(self, key: Key, attempts: int = 1) -> None:
        """Ends a call that no server has executed, or ever will."""
        if not self._notify_parent("failure", key, "Rejected"):
            self._finish(key, "Rejected", attempts)

    def report_execution(self, key: Key, request: Call, reply: Any) -> None:
        """Reports that this node has executed a request, as opposed to repeating an earlier reply.

        If the handler writes to the disk, the execution takes effect with its first write.
        """
        if self._notify_parent("execution", key, request, reply):
            return
        execution = {"key": self._encode_key(key), "request": _encode(_REQUESTS, request)}
        execution.update(reply=_encode_reply(reply), effect=None)
        if request[0] in _READ_ONLY:
            emit_before_sends(("indicate", {"Right": execution}))
            return
        self._effect_count += 1
        execution["effect"] = self._effect_count
        # The write can come later in the handler.
        self._context.runtime.ready.append(functools.partial(self._report_effect, execution))

    def _report_effect(self, execution: dict[str, Any]) -> None:
        """Ties an execution to its write. A crash between the two would otherwise hide an effect, or invent one."""
        effects = running().effects
        reported = [index for index, it in enumerate(effects) if it[0] == "indicate" and _must_precede(it[1])]
        position = reported[-1] + 1 if reported else 0
        writes = [index for index, it in enumerate(effects) if it[0] == "persist"]
        if writes:
            log = Disk(self._context.runtime, _LOG_ADDRESS)
            own = next((it for it in writes if it >= position), None)
            # One write can cover several executions.
            earlier = log["executions"] if own is None else ()
            log["executions"] = (*earlier, _to_record(execution))
            effects[writes[-1] if own is None else own][1].extend(effects.pop()[1])
            position = position if own is None else own + 1
        effects.insert(position, ("indicate", {"Right": execution}))

    def _recover_port(self) -> None:
        """Repeats the report of the latest durable executions, which the crash may have prevented."""
        if _LOG_ADDRESS in self._context.runtime.stored and not self._context.path:
            for key, request, reply, number in Disk(self._context.runtime, _LOG_ADDRESS)["executions"]:
                execution = {"key": self._encode_key(key), "request": _encode(_REQUESTS, request)}
                emit(("indicate", {"Right": {**execution, "reply": _encode_reply(reply), "effect": number}}))
                self._effect_count = number

    def _handle_request(self, request: Any) -> None:
        call = _decode(_REQUESTS, request["Left"])
        self._call_count += 1
        key = (self.id, self.incarnation, self._call_count)
        self._open_calls |= {key}
        deadline = None if self.call_deadline is None else f"{_nanoseconds(self.call_deadline)}ns"
        started = {"key": self._encode_key(key), "request": request["Left"], "deadline": deadline}
        emit(("indicate", {"Left": {"Started": started}}))
        self._run(self.submit, key, call)

    def _finish(self, key: Key, outcome: Any, attempts: int) -> None:
        finished = {
            "key": self._encode_key(key),
            "outcome": outcome,
            "attempts": min(_check_count(attempts), 2**32 - 1),
        }
        if key[0] != self.id:
            raise ValueError(f"only node {key[0]} can end the call {key}; send it the result")
        if key in self._open_calls:
            self._open_calls -= {key}
            emit(("indicate", {"Left": {"Finished": finished}}))

    def _encode_key(self, key: Key) -> dict[str, int]:
        if type(key) is not tuple or len(key) != 3 or not all(type(it) is int and 0 <= it < 2**32 for it in key):
            raise TypeError(f"{key!r} is not the argument `key` of `submit`")
        return {"client": self._check_node(key[0]), "incarnation": key[1], "seq": key[2], "subcall": 0}


def _must_precede(indication: dict[str, Any]) -> bool:
    """Returns whether an indication is an earlier effect, or the start of a call that this node serves itself."""
    return indication["Right"]["effect"] is not None if "Right" in indication else "Started" in indication["Left"]


def _to_record(execution: dict[str, Any]) -> tuple[Any, ...]:
    return (*_decode_execution(execution), execution["effect"])


def _encode(variants: dict[str, _Variant], value: Any) -> Any:
    """Returns the JSON representation of a request or a reply."""
    name, *fields = value if isinstance(value, (tuple, list)) and value else (None,)
    variant = variants.get(name) if isinstance(name, str) else None
    if variant is None or tuple(map(type, fields)) != variant.types:
        forms = (", ".join([repr(key), *(it.__name__ for it in known.types)]) for key, known in variants.items())
        listed = ", ".join(f"({it})" for it in forms)
        raise TypeError(
            f"expected {'an integer or ' if variants is _REPLIES else ''}one of {listed}, but got {value!r}"
        )
    for it in fields:
        if isinstance(it, str):
            _check_text(it)
        else:
            _check_count(abs(it) if variant.service == _COUNTER else it)
    contents = dict(zip(variant.names, fields)) if variant.names else fields[0] if len(fields) == 1 else fields
    encoded = {name: contents} if fields else name
    for side in reversed(variant.service):
        encoded = {side: encoded}
    return encoded


def _decode(variants: dict[str, _Variant], encoded: Any) -> Call:
    while isinstance(encoded, dict) and encoded.keys() <= {"Left", "Right"}:
        (encoded,) = encoded.values()
    ((name, contents),) = ({encoded: []} if isinstance(encoded, str) else encoded).items()
    if name not in variants:
        raise TypeError(f"a Python class cannot serve `{name}`; its procedures are {', '.join(variants)}")
    if variants[name].names:
        return (name, *(contents[it] for it in variants[name].names))
    return (name, *contents) if isinstance(contents, list) else (name, contents)


def _encode_reply(reply: Any) -> Any:
    if type(reply) is not int:
        return _encode(_REPLIES, reply)
    _check_count(abs(reply))
    return {"Left": {"Value": reply}}


def _decode_reply(encoded: Any) -> Any:
    return encoded["Left"]["Value"] if "Left" in encoded else _decode(_REPLIES, encoded)


def _decode_key(key: dict[str, int]) -> Key:
    return key["client"], key["incarnation"], key["seq"]


def _decode_execution(execution: dict[str, Any]) -> list[Any]:
    return [_decode_key(execution["key"]), _decode(_REQUESTS, execution["request"]), _decode_reply(execution["reply"])]


def parse_request(request: Any) -> tuple[str, dict[str, Any]]:
    """Returns the operation and the arguments of a request."""
    return "Call", {"request": _decode(_REQUESTS, request["Left"])}


def parse_indication(indication: Any) -> tuple[str, list[Any]]:
    """Returns the kind and the arguments of an indication."""
    if "Right" in indication:
        return "execution", _decode_execution(indication["Right"])
    ((name, it),) = indication["Left"].items()
    if name == "Started":
        return "call", [_decode_key(it["key"]), _decode(_REQUESTS, it["request"])]
    if isinstance(it["outcome"], str):
        return "failure", [_decode_key(it["key"]), it["outcome"]]
    return "success", [_decode_key(it["key"]), _decode_reply(it["outcome"]["Success"])]
