"""Base classes for the built-in ports, which supply the operations, properties and metrics of a protocol.

Each class only renames the requests and indications of its port. As a component, it reports to its parent instead, and
its payloads can be any values. "CGR" is Cachin, Guerraoui and Rodrigues, Introduction
to Reliable and Secure Distributed Programming, second edition.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import Any

from . import clocked, rpc
from ._step import emit
from .node import Handled, Node, _check_count, _check_text


class Link(Node, ABC):
    """A point-to-point link (CGR section 2.4). The operations are `Send(to, "text")` and `SendToAll("text")`."""

    _port = "Link"
    _indications = ("deliver",)

    @abstractmethod
    def transmit(self, to: int, payload: Any) -> Handled:
        """Handles a request to send a payload to a node, which may be this one."""

    def deliver(self, sender: int, payload: Any) -> None:
        """Reports the delivery of a payload."""
        if not self._notify_parent("deliver", sender, payload):
            emit(("indicate", {"from": self._check_node(sender), "msg": _check_text(payload)}))

    def _handle_request(self, request: Any) -> None:
        for to in self.nodes if request["to"] == "All" else [request["to"]["One"]]:
            self._run(self.transmit, to, request["msg"])


class Multicast(Node, ABC):
    """A reliable multicast to all nodes (CGR module 3.2). The operation is `Multicast("text")`.

    `validity` requires every correct node to deliver the payloads of a correct sender.
    """

    _port = "Multicast"
    _indications = ("deliver",)

    @abstractmethod
    def multicast(self, payload: Any) -> Handled:
        """Handles a request to multicast a payload. The payloads of one node are distinct."""

    def deliver(self, origin: int, payload: Any) -> None:
        """Reports the delivery of a payload that `origin` has multicast."""
        if not self._notify_parent("deliver", origin, payload):
            emit(("indicate", {"origin": self._check_node(origin), "payload": _check_text(payload)}))

    def _handle_request(self, request: Any) -> None:
        self._run(self.multicast, request)


class FailureDetector(Node):
    """A failure detector (CGR section 2.6). It has no operations."""

    _port = "FailureDetector"
    _indications = ("suspect", "restore")

    def suspect(self, node: int) -> None:
        """Reports that a node seems to have crashed."""
        if not self._notify_parent("suspect", node):
            emit(("indicate", {"Suspect": self._check_node(node)}))

    def restore(self, node: int) -> None:
        """Reports that a node is no longer suspected."""
        if not self._notify_parent("restore", node):
            emit(("indicate", {"Restore": self._check_node(node)}))


class Consensus(Node, ABC):
    """One instance of uniform consensus (CGR module 5.2). The operation is `Propose("text")`."""

    _port = "Consensus"
    _indications = ("decide",)

    @abstractmethod
    def propose(self, value: Any) -> Handled:
        """Handles a proposal."""

    def decide(self, value: Any) -> None:
        """Reports the decision. A node that decided before a crash repeats this call in `start`."""
        if not self._notify_parent("decide", value):
            emit(("indicate", _check_text(value)))

    def _handle_request(self, request: Any) -> None:
        self._run(self.propose, request)


class ReplicatedLog(Node, ABC):
    """A replicated log of commands, as in Raft (Ongaro and Ousterhout 2014). The main operation is `Append("text")`.

    The operations `Compact`, `Add(node)`, `Remove(node)` and `TransferLeadership(node)` call the methods `compact`,
    `add_member`, `remove_member` and `transfer_leadership`. A class defines those that its scenarios use.
    """

    _port = "ReplicatedLog"
    _indications = ("commit", "leader", "snapshot")

    @abstractmethod
    def append(self, command: Any) -> Handled:
        """Handles a command at any node. The node retries until the command is committed."""

    def report_commit(self, index: int, command: Any) -> None:
        """Reports a committed command. Indexes start at 1 and ascend, and a restarted node starts again."""
        if not self._notify_parent("commit", index, command):
            emit(("indicate", {"Committed": {"index": _check_count(index), "command": _check_text(command)}}))

    def report_leader(self, term: int, leader: int | None) -> None:
        """Reports the leader of a term as far as this node knows."""
        known = None if leader is None else self._check_node(leader)
        if not self._notify_parent("leader", term, leader):
            emit(("indicate", {"Leader": {"term": _check_count(term), "leader": known}}))

    def report_snapshot(self, index: int) -> None:
        """Reports that a snapshot replaces the commands up to an index."""
        if not self._notify_parent("snapshot", index):
            emit(("indicate", {"Restored": {"index": _check_count(index), "state": []}}))

    def _handle_request(self, request: Any) -> None:
        ((name, argument),) = request.items()
        methods = {"Add": "add_member", "Remove": "remove_member", "TransferLeadership": "transfer_leadership"}
        self._run(getattr(self, methods.get(name, name.lower())), *([] if name == "Compact" else [argument]))


class Register(Node, ABC):
    """An atomic register with many writers (CGR module 4.3). The operations are `Write("text")` and `Read`."""

    _port = "Register"
    _indications = ("write_return", "read_return")

    @abstractmethod
    def write(self, value: Any) -> Handled:
        """Handles a write. Values are distinct, and the operations of one node can overlap."""

    @abstractmethod
    def read(self, request: str) -> Handled:
        """Handles a read, which `request` identifies."""

    def write_return(self, value: Any) -> None:
        """Completes the write of a value."""
        if not self._notify_parent("write_return", value):
            emit(("indicate", {"Wrote": _check_text(value)}))

    def read_return(self, request: str, value: Any) -> None:
        """Completes a read. The value is `None` before the first write."""
        if not self._notify_parent("read_return", request, value):
            emit(("indicate", {"Value": (_check_text(request), [] if value is None else [_check_text(value)])}))

    def _handle_request(self, request: Any) -> None:
        ((name, argument),) = request.items()
        self._run(self.write if name == "Write" else self.read, argument)


class MutualExclusion(Node, ABC):
    """Distributed mutual exclusion (Coulouris et al. 2011, section 15.2). The operations are `Enter` and `Exit`."""

    _port = "MutualExclusion"
    _indications = ("enter", "exit")
    _section = "outside"

    hold_time = 0.01
    """The time in the critical section, unless the workload exits earlier."""

    @abstractmethod
    def acquire(self) -> Handled:
        """Handles a request to enter. It is not called while the node waits or is in the critical section."""

    @abstractmethod
    def release(self) -> Handled:
        """Handles the exit from the critical section."""

    def enter(self) -> None:
        """Reports that the node is in the critical section."""
        self._section = "inside"
        if not self._notify_parent("enter"):
            emit(("indicate", "Entered"))
            self.after(self.hold_time, self.exit)

    def exit(self) -> None:
        """Leaves the critical section, if the node is in it."""
        if self._section == "inside":
            self._section = "outside"
            self.cancel(self.exit)
            if not self._notify_parent("exit"):
                emit(("indicate", "Exited"))
            self._run(self.release)

    def _handle_request(self, request: Any) -> None:
        if request == "Exit":
            self.exit()
        elif self._section == "outside":
            self._section = "waiting"
            self._run(self.acquire)


def parse_request(port: str, request: Any) -> tuple[str, dict[str, Any]]:
    """Returns the operation and the arguments of a request of a built-in port, as a property sees them."""
    if port in ("Clocked", "Rpc"):
        return clocked.parse_request(request) if port == "Clocked" else rpc.parse_request(request)
    if port == "Link":
        if request["to"] == "All":
            return "SendToAll", {"payload": request["msg"]}
        return "Send", {"to": request["to"]["One"], "payload": request["msg"]}
    if port in ("Multicast", "Consensus"):
        return ("Multicast", {"payload": request}) if port == "Multicast" else ("Propose", {"value": request})
    if isinstance(request, str):
        return request, {}
    ((name, argument),) = request.items()
    parameter = {"Append": "command", "Write": "value", "Read": "request"}.get(name, "node")
    return name, {} if name == "Compact" else {parameter: argument}


def parse_indication(port: str, indication: Any, nodes: int) -> tuple[str, list[Any]]:
    """Returns the kind and the arguments of a port's indication, as the parent of a component gets them."""
    if port in ("Clocked", "Rpc"):
        return clocked.parse_indication(indication, nodes) if port == "Clocked" else rpc.parse_indication(indication)
    if port == "Link":
        return "deliver", [indication["from"], indication["msg"]]
    if port == "Multicast":
        return "deliver", [indication["origin"], indication["payload"]]
    if port == "Consensus":
        return "decide", [indication]
    if port == "MutualExclusion":
        return "enter" if indication == "Entered" else "exit", []
    ((name, it),) = indication.items()
    if name == "Committed":
        return "commit", [it["index"], it["command"]]
    if name == "Leader":
        return "leader", [it["term"], it["leader"]]
    if name == "Restored":
        return "snapshot", [it["index"]]
    if name == "Value":
        return "read_return", [it[0], it[1][0] if it[1] else None]
    return "write_return" if name == "Wrote" else name.lower(), [it]
