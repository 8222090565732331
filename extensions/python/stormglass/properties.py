"""Properties in Python."""

from __future__ import annotations

import functools
import traceback
from abc import ABC, abstractmethod
from collections.abc import Hashable, Sequence
from dataclasses import dataclass, field
from typing import Any, ClassVar, NamedTuple, NoReturn, cast

from ._linearizability import History, Undecided, freeze, require_hashable
from ._runtime import Handler, Operation, call_handler
from ._step import emit, printable, running
from ._values import encode
from .node import RequestId, _provided
from .ports import parse_indication, parse_request

_TOO_MANY = "{} requests for one object overlap, which is too many to check"


@dataclass(frozen=True)
class Request:
    """An operation that a node has received. `request["key"]` returns one of its arguments."""

    id: RequestId
    operation: str = field(compare=False)
    arguments: dict[str, Any] = field(compare=False)

    @property
    def node(self) -> int:
        """The node that has received the request."""
        return self.id[0]

    def __getitem__(self, name: str) -> Any:
        """Returns an argument."""
        return self.arguments[name]

    def __repr__(self) -> str:
        """Formats the request like a call."""
        arguments = ", ".join(f"{name}={value!r}" for name, value in self.arguments.items())
        return f"{self.operation}({arguments}) at node {self.node}"


class Message(dict[str, Any]):
    """The fields of a message that a node sends. A reply to a call has the field `value`."""

    def __init__(self, kind: str, fields: dict[str, Any]) -> None:
        """Omits the fields that the runtime has added."""
        super().__init__({name: it for name, it in fields.items() if not name.startswith("#")})
        self.kind = kind
        """The kind that the node has passed to `send`, or the name of the message's class."""


class Inconclusive(Exception):
    """Raised by a property that cannot decide this run. The argument is the reason."""


class _Routes(NamedTuple):
    """The way from the events of a program to the handlers of one property."""

    port: str
    handlers: dict[str, Handler]
    """The handler for each kind of output."""
    operations: dict[str, Operation]
    error: str | None = None
    """The reason why a handler can never run, if one cannot."""


class _Cluster:
    """The failures and the open requests that a property has observed."""

    def __init__(self, count: int) -> None:
        self.nodes = range(count)
        self.down: frozenset[int] = frozenset()
        self.stopped: frozenset[int] = frozenset()
        self.omitting: frozenset[int] = frozenset()
        self.byzantine: frozenset[int] = frozenset()
        self.incarnations = [0] * count
        self.requests: list[dict[int, Request]] = [{} for _ in self.nodes]
        self.request_counts = [0] * count


class Property:
    """An observer of requests, responses, outputs, messages and crashes. It never sees the attributes of a node.

    The class `NoDuplicates` is the property `no_duplicates`, and each run has its own instance. The method
    `on_view(self, node, members)` observes `output("view", members=..)`, and `on_deliver(self, node, origin, payload)`
    the deliveries of a port. `on_send(self, node, to, message)` observes each `Message`, once for each receiver. The
    events of Byzantine nodes are omitted.
    """

    __slots__ = ("__dict__", "_cluster", "_routes")

    timed: ClassVar[bool] = False
    """Whether the property reads `now`. `explore` rejects such a property."""

    _cluster: _Cluster
    _routes: _Routes

    def start(self) -> None:
        """Initializes the attributes."""

    def on_request(self, request: Request) -> None:
        """Observes a request."""

    def on_response(self, request: Request, value: Any) -> None:
        """Observes the response to a request."""

    def on_crash(self, node: int) -> None:
        """Observes that a node has crashed, has left, or is absent until it joins."""

    def on_recover(self, node: int) -> None:
        """Observes that a node has restarted or joined."""

    @_provided
    def nodes(self) -> Sequence[int]:
        """All nodes."""
        return self._cluster.nodes

    @_provided
    def up(self) -> frozenset[int]:
        """The nodes that are running."""
        return frozenset(self._cluster.nodes) - self._cluster.down

    @_provided
    def correct(self) -> frozenset[int]:
        """The members that have not crashed permanently, omitted a message or acted Byzantine. Some may be down."""
        cluster = self._cluster
        return frozenset(cluster.nodes) - cluster.stopped - cluster.omitting - cluster.byzantine

    @_provided
    def open_requests(self) -> list[Request]:
        """The requests without a response, except those that a crash has abandoned."""
        return [request for requests in self._cluster.requests for request in requests.values()]

    @_provided
    def now(self) -> float:
        """The virtual time in seconds."""
        if not self.timed:
            raise RuntimeError("a property that reads `self.now` must declare `timed = True`")
        return running().read_clock(1) / 1e9

    def _ignores(self, request: Request) -> bool:
        """Returns whether this property does not check the response to a request."""
        return type(self).on_response is Property.on_response

    def _observe(self, event: str, node: int, *details: Any) -> None:
        cluster, routes, cls = self._cluster, self._routes, type(self)
        if event == "crashed":
            if details[0]:
                cluster.stopped |= {node}
            # A node that is down crashes again if its restart is canceled.
            if node not in cluster.down:
                cluster.down |= {node}
                cluster.requests[node].clear()
                self._call(cls.on_crash, node)
        elif event == "recovered":
            cluster.down -= {node}
            cluster.stopped -= {node}
            cluster.incarnations[node] += 1
            cluster.request_counts[node] = 0
            self._call(cls.on_recover, node)
        elif event == "unstarted":
            cluster.incarnations[node] = -1
        elif event == "omitted":
            cluster.omitting |= {node}
        elif event == "byzantine":
            cluster.byzantine |= {node}
        elif event in ("requested", "port_request"):
            request_id = (node, cluster.incarnations[node], cluster.request_counts[node])
            cluster.request_counts[node] += 1
            if event == "requested":
                request = Request(request_id, details[0], routes.operations[details[0]].convert(details[1]))
                cluster.requests[node][request_id[2]] = request
            else:
                request = Request(request_id, *parse_request(routes.port, details[0]))
            self._call(cls.on_request, request)
        elif node in cluster.byzantine:
            return
        elif event == "responded":
            request = cluster.requests[node].pop(details[0])
            if not self._ignores(request):
                self._call(cls.on_response, request, details[1])
                emit(("checked",))
        elif event == "output":
            handler = routes.handlers[details[0]]
            _require_no_result(handler.function, handler.call(self, (node,), details[1]))
            emit(("checked",))
        elif event == "sent":
            for to in details[0]:
                self._call(cast(Any, cls).on_send, node, to, Message(details[1], details[2]))
            emit(("checked",))
        elif event == "port_output":
            kind, arguments = parse_indication(routes.port, details[0], len(cluster.nodes))
            if method := getattr(cls, f"on_{kind}", None):
                self._call(method, node, *arguments)
                emit(("checked",))

    def _call(self, method: Any, *arguments: Any) -> None:
        _require_no_result(method, call_handler(method, self, *arguments))

    def _handle(self, event: str, *details: Any) -> None:
        """Reports the findings of one event."""
        try:
            if event != "watch":
                self._observe(event, *details)
            elif self._routes.error is not None:
                raise TypeError(self._routes.error)
            else:
                type(self).__init__(self)
                self._call(type(self).start)
        except AssertionError as error:
            emit(("violated", printable(describe_assertion(error))))
        except Inconclusive as reason:
            emit(("inconclusive", printable(str(reason))))
        except Exception as error:
            vars(error)["in_property"] = type(self).__name__
            raise


def describe_assertion(error: AssertionError) -> str:
    """Returns the message of a failed `assert`, or else its line."""
    return str(error) or f"`{traceback.extract_tb(error.__traceback__)[-1].line}` failed"


def _require_no_result(method: Any, result: Any) -> None:
    """Rejects a handler that returns its verdict, which would have no effect."""
    if result is not None:
        raise TypeError(
            f"`{method.__name__}` has returned {result!r}, but a property reports a violation with `assert`"
        )


class Safety(Property):
    """A property that a failed `assert` in one of its handlers violates. Scenarios assert it with `always`."""


class Liveness(Property):
    """A property whose obligations have a deadline. Scenarios assert it with `eventually .. within ..`.

    The handlers open and meet obligations. Stormglass applies deadlines and waivers, as for a built-in property.
    A node and a key identify an obligation. The key is a value that could be sent.
    """

    def require(
        self, node: int, message: str, key: Any = None, *, source: int | None = None, volatile: bool = False
    ) -> None:
        """Opens an obligation of `node`. If it is already open, only the message changes.

        The message is the report if the deadline passes, such as "node 2 has not delivered 'a'". The obligation is
        waived when `node` or `source` stops being correct. If it is `volatile`, any crash of `source` waives it, or of
        `node` if there is no source.
        """
        if source is not None:
            self._check_node(source)
        emit(("required", *self._identify(node, key), printable(str(message)), source, bool(volatile)))

    def meet(self, node: int, key: Any = None) -> None:
        """Meets an obligation. Does nothing if it is not open."""
        emit(("met", *self._identify(node, key)))

    def withdraw(self, node: int, key: Any = None) -> None:
        """Waives an obligation that is no longer required. Does nothing if it is not open."""
        emit(("withdrawn", *self._identify(node, key)))

    def _identify(self, node: int, key: Any) -> tuple[int, bytes]:
        self._check_node(node)
        return node, encode(key)

    def _check_node(self, node: int) -> None:
        if type(node) is not int or node not in self.nodes:
            raise ValueError(f"an obligation needs a node, but got {node!r}")


class SystemLiveness(Property):
    """Like `Liveness`, but the obligations belong to the system, so that no crash waives them.

    A key identifies an obligation. It is a value that could be sent.
    """

    def require(self, key: Any, message: str | None = None) -> None:
        """Opens an obligation. If it is already open, only the message changes.

        The message is the report if the deadline passes. The obligation is waived only if the node with the current
        request or output acts Byzantine.
        """
        text = f"the system did not get {key!r}" if message is None else str(message)
        emit(("required", None, encode(key), printable(text), None, False))

    def meet(self, key: Any) -> None:
        """Meets an obligation. Does nothing if it is not open."""
        emit(("met", None, encode(key)))

    def withdraw(self, key: Any) -> None:
        """Waives an obligation that is no longer required. Does nothing if it is not open."""
        emit(("withdrawn", None, encode(key)))


class Termination(Liveness):
    """Every request for an `@operation` of a correct node gets a response."""

    def on_request(self, request: Request) -> None:
        """Requires a response, unless the node crashes."""
        if request.operation in self._routes.operations:
            self.require(request.node, f"{request} got no response", request.id, volatile=True)

    def on_response(self, request: Request, value: Any) -> None:
        """Meets the obligation of the request."""
        self.meet(request.node, request.id)


class _Identified(BaseException):
    """Raised when a specification asks which request it is applying."""


class _AnonymousRequest(Request):
    """A request that stands for all those with its operation and arguments."""

    def __init__(self, request: Request) -> None:
        vars(self).update(operation=request.operation, arguments=request.arguments)

    @property
    def id(self) -> NoReturn:
        raise _Identified


class Linearizability(Safety, ABC):
    """Each request seems to take effect at one instant before its response (Herlihy and Wing 1990).

    A subclass supplies the sequential specification. A request without a response may take effect at any later time,
    or never.
    """

    initial: Hashable = None
    """The initial state of each object."""

    ignored: ClassVar[Sequence[str]] = ()
    """The operations that the specification does not cover, such as `["Size"]`. They must not change an object."""

    configurations_max: ClassVar[int] = 20_000
    """The number of failed explanations of one response beyond which a run is inconclusive."""

    @abstractmethod
    def apply(self, state: Any, request: Request) -> tuple[Hashable, Any]:
        """Returns the next state and the response. States must be immutable."""

    def key(self, request: Request) -> Hashable:
        """Returns the object that a request accesses. Objects are checked separately, which is much faster."""
        return None

    def _ignores(self, request: Request) -> bool:
        return request.operation in self.ignored

    @functools.cached_property
    def _objects(self) -> dict[Hashable, History]:
        return {}

    def on_request(self, request: Request) -> None:
        """Adds the request to those that may take effect."""
        if self._ignores(request):
            return
        if request.operation not in self._routes.operations:
            raise TypeError(
                f"`{request.operation}` is an operation of a port, so it has no response to check; "
                "use the port's own properties, or list it in `ignored` if it changes no object"
            )
        key = self.key(request)
        if key not in self._objects:
            self._objects[key] = History(require_hashable(self.initial), self.configurations_max)
        self._objects[key].invoke(request, (request.operation, freeze(request.arguments), repr(request.arguments)))

    def on_response(self, request: Request, value: Any) -> None:
        """Finds an order in which the request has taken effect with this response."""
        history = self._objects[self.key(request)]
        was_undecided = history.is_undecided
        history.respond(request, freeze(value))
        open_count = sum(map(self._is_open, history.waiting))
        try:
            is_violated = self._is_violated(history, open_count)
        except Undecided:
            raise Inconclusive(_TOO_MANY.format(history.overlap)) from None
        if is_violated and was_undecided:
            raise AssertionError(f"no order of the requests explains their responses, up to {request} with {value!r}")
        if is_violated:
            legal = " or ".join(map(repr, history.legal_responses(self.apply))) or "another value"
            raise AssertionError(f"{request} returned {value!r} instead of {legal}")
        if history.is_undecided != was_undecided:
            reasons = (_TOO_MANY.format(it.overlap) for it in self._objects.values() if it.is_undecided)
            emit(("undecided", next(reasons, None)))

    def _is_open(self, request: Request) -> bool:
        return self._cluster.requests[request.node].get(request.id[2]) == request

    def _is_violated(self, history: History, open_count: int) -> bool:
        if history.has_twins:
            try:
                return history.is_violated(lambda state, it: self.apply(state, _AnonymousRequest(it)), open_count)
            except _Identified:
                history.has_twins = False
        return history.is_violated(self.apply, open_count)
