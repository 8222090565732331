"""The base class for the port of logical clocks."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from typing import Any, Union

from ._step import emit, emit_before_sends
from .node import Handled, Node, _check_count, _check_text

Timestamp = Union[int, Sequence[int], Mapping[int, int]]
"""A Lamport timestamp, or a vector with a count for each node."""

_VECTOR_COUNT_MAX = 2**32 - 1


class Clocked(Node, ABC):
    """A node that timestamps its events (Lamport 1978; Mattern 1989).

    The operations are `Multicast("text")`, `Send(to, "text")` and `Local("text")`. The properties derive the
    happened-before relation from the events that the nodes report. `sent_at` is the timestamp in the message.
    """

    _port = "Clocked"
    _indications = ("multicast", "transmit", "local", "deliver", "receive")

    @abstractmethod
    def multicast(self, payload: Any) -> Handled:
        """Handles a request to send a payload to all nodes, including this one."""

    @abstractmethod
    def transmit(self, to: int, payload: Any) -> Handled:
        """Handles a request to send a payload to one node."""

    @abstractmethod
    def local(self, label: Any) -> Handled:
        """Handles a local event."""

    def report_multicast(self, payload: Any, timestamp: Timestamp) -> None:
        """Reports the timestamp of a multicast."""
        if not self._notify_parent("multicast", payload, timestamp):
            emit_before_sends(("indicate", {"Multicast": self._timed(payload, timestamp)}))

    def report_transmit(self, payload: Any, timestamp: Timestamp) -> None:
        """Reports the timestamp of a message to one node."""
        if not self._notify_parent("transmit", payload, timestamp):
            emit_before_sends(("indicate", {"Sent": self._timed(payload, timestamp)}))

    def report_local(self, label: Any, timestamp: Timestamp) -> None:
        """Reports the timestamp of a local event."""
        if not self._notify_parent("local", label, timestamp):
            emit(("indicate", {"Local": self._timed(label, timestamp)}))

    def deliver(self, origin: int, payload: Any, timestamp: Timestamp, sent_at: Timestamp) -> None:
        """Reports the delivery of a multicast."""
        if not self._notify_parent("deliver", origin, payload, timestamp, sent_at):
            emit(("indicate", {"Delivered": self._receipt(origin, payload, timestamp, sent_at)}))

    def receive(self, sender: int, payload: Any, timestamp: Timestamp, sent_at: Timestamp) -> None:
        """Reports the receipt of a message to this node alone."""
        if not self._notify_parent("receive", sender, payload, timestamp, sent_at):
            emit(("indicate", {"Received": self._receipt(sender, payload, timestamp, sent_at)}))

    def _handle_request(self, request: Any) -> None:
        name, arguments = parse_request(request)
        handlers: dict[str, Any] = {"Multicast": self.multicast, "Send": self.transmit, "Local": self.local}
        self._run(handlers[name], *arguments.values())

    def _timed(self, payload: Any, timestamp: Timestamp) -> dict[str, Any]:
        return {"at": self._encode_time(self.id, timestamp), "payload": _check_text(payload)}

    def _receipt(self, origin: int, payload: Any, timestamp: Timestamp, sent_at: Timestamp) -> dict[str, Any]:
        return {
            "message": {"origin": self._check_node(origin), "payload": _check_text(payload)},
            "timestamp": self._encode_time(self.id, timestamp),
            "sent_at": self._encode_time(origin, sent_at),
        }

    def _encode_time(self, node: int, timestamp: Timestamp) -> dict[str, Any]:
        if isinstance(timestamp, int):
            return {"Lamport": {"count": _check_count(timestamp), "node": node}}
        if not isinstance(timestamp, (list, tuple, Mapping)):
            raise TypeError(f"a timestamp is an integer, or a list or a dictionary of them, but got {timestamp!r}")
        entries = timestamp.items() if isinstance(timestamp, Mapping) else enumerate(timestamp)
        counts = sorted([self._check_node(it), _check_count(count)] for it, count in entries)
        if any(count > _VECTOR_COUNT_MAX for _, count in counts):
            raise ValueError(f"the counts of a vector can be at most {_VECTOR_COUNT_MAX}, but got {timestamp!r}")
        return {"Vector": [it for it in counts if it[1] > 0]}


def parse_request(request: Any) -> tuple[str, dict[str, Any]]:
    """Returns the operation and the arguments of a request."""
    ((name, it),) = request.items()
    if name == "Send":
        return name, {"to": it[0], "payload": it[1]}
    return name, {"label" if name == "Local" else "payload": it}


def parse_indication(indication: Any, nodes: int) -> tuple[str, list[Any]]:
    """Returns the kind and the arguments of an indication. A vector is a list."""

    def decode(timestamp: dict[str, Any]) -> Any:
        if "Lamport" in timestamp:
            return timestamp["Lamport"]["count"]
        counts = dict(timestamp["Vector"])
        return [counts.get(node, 0) for node in range(nodes)]

    ((name, it),) = indication.items()
    if name in ("Delivered", "Received"):
        arguments = [it["message"]["origin"], it["message"]["payload"], decode(it["timestamp"]), decode(it["sent_at"])]
        return "deliver" if name == "Delivered" else "receive", arguments
    return "transmit" if name == "Sent" else name.lower(), [it["payload"], decode(it["at"])]
