"""The base class of all protocols."""

from __future__ import annotations

import functools
import math
import random
import re
import sys
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Sequence
from types import CoroutineType
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple, NoReturn, Optional, TypeVar, overload

from . import _step
from ._disk import Disk
from ._runtime import CALL, KEYS, Context
from ._step import emit, running
from ._tasks import RETRY, SLEEP, TIMEOUT, Future, Wait
from ._values import encode, fields_of, is_record_class
from ._virtual import RANDOM

Handled = Optional[Awaitable[None]]
"""The result of a handler that can be `async`."""

RequestId = tuple[int, int, int]
"""The node, its incarnation and a serial number. The tuple is unique in a run, can be compared and can be sent."""

_Method = TypeVar("_Method", bound=Callable[..., Any])
_T = TypeVar("_T")


@overload
def operation(method: _Method, /) -> _Method: ...
@overload
def operation(*, unique: str) -> Callable[[_Method], _Method]: ...
def operation(method: Any = None, /, *, unique: str | None = None) -> Any:
    """Declares a method as an operation that workloads and tests can request.

    The method `compare_and_set(self, key, old, new)` is the operation `CompareAndSet(key: .., old: .., new: ..)`. Its
    return value is the response, also if it is `async`. If its first parameter is `request`, the method instead
    receives a `RequestId`, and the node responds later with `Node.reply`.

    Args:
        method: The method. An override in a subclass is an operation too.
        unique: The name of a string parameter that the workload makes unique, as in "a", "a 2" and "a 3".
    """

    def declare(method: _Method) -> _Method:
        vars(method)["_operation"] = unique
        return method

    return declare if method is None else declare(method)


if TYPE_CHECKING:
    _provided = property
else:

    def _provided(getter):
        def reject(self, value):
            raise AttributeError(f"`self.{getter.__name__}` is provided by Stormglass; choose another name")

        return property(getter, reject)


class _Role(NamedTuple):
    """The keywords of a class of nodes."""

    exactly: int | None = None
    at_least: int | None = None
    faulty: int | None = None
    correct: int | None = None
    takes_requests: bool = False


class Node:
    """One incarnation of a node. All of its state is in its attributes, and a crash loses them.

    The method `on_data(self, sender, text)` handles the message that `send(to, "data", text="a")` sends. Handlers take
    no virtual time. Their effects happen in order after they return, and a node can crash between any two effects. An
    `async` handler runs until its next `await`, and others can run before it continues. Nodes are integers from 0, and
    times are in seconds.
    """

    __slots__ = ("__dict__", "_context")

    links: ClassVar[str] = "FairLoss"
    """The required links: "FairLoss", "Stubborn", "Reliable", "Logged", "Fifo" or "Authenticated"."""

    marks: ClassVar[Sequence[str]] = ()
    """The names of marks that are not string literals in a call of `mark`."""

    gauges: ClassVar[Sequence[str]] = ()
    """The names of gauges that are not string literals in a call of `gauge`."""

    samples: ClassVar[Sequence[str]] = ()
    """The names of distributions that are not string literals in a call of `sample`."""

    outputs: ClassVar[Sequence[str]] = ()
    """The kinds of output that are not string literals or classes in a call of `output`."""

    _port: ClassVar[str] = "Open"
    _indications: ClassVar[Sequence[str]] = ()
    _context: Context
    __stormglass_role__: ClassVar[_Role] = _Role()

    def __init_subclass__(
        cls,
        *,
        exactly: int | None = None,
        at_least: int | None = None,
        faulty: int | None = None,
        correct: int | None = None,
        takes_requests: bool | None = None,
        **others: Any,
    ) -> None:
        """Declares the role of a class, as in `class Worker(Node, at_least=1, correct=1)`.

        A subclass inherits the keywords that it omits.

        Args:
            exactly: The number of its nodes.
            at_least: The smallest number of its nodes.
            faulty: The largest number of them that may be faulty. A node that restarts is not faulty.
            correct: The number of them that must stay correct.
            takes_requests: Whether these nodes accept requests. If no class says so, all do.
            **others: The keywords of other base classes.
        """
        try:
            super().__init_subclass__(**others)
        except TypeError as error:
            if others:
                known = ", ".join(_Role._fields)
                raise TypeError(f"the class `{cls.__name__}` has the keywords {[*others]} (known: {known})") from error
            raise
        counts = {"exactly": exactly, "at_least": at_least, "faulty": faulty, "correct": correct}
        for name, count in counts.items():
            if count is not None and (type(count) is not int or not 0 <= count < 2**31):
                raise ValueError(f"`{name}` of the class `{cls.__name__}` must be a number of nodes, not {count!r}")
        if exactly == 0:
            raise ValueError(f"the class `{cls.__name__}` has `exactly=0`, but each class needs a node")
        if exactly is not None and at_least is not None:
            raise ValueError(f"the class `{cls.__name__}` can have `exactly` or `at_least`, but not both")
        stated: dict[str, Any] = {name: count for name, count in counts.items() if count is not None}
        if exactly is not None or at_least is not None:
            stated.update(exactly=exactly, at_least=at_least)
        if takes_requests is not None:
            stated["takes_requests"] = bool(takes_requests)
        if stated:
            cls.__stormglass_role__ = cls.__stormglass_role__._replace(**stated)

    def start(self) -> Handled:
        """Initializes the attributes. It is called at the start of the run, and after each restart."""

    def leave(self) -> Handled:
        """Handles a graceful departure from the group. A crash calls nothing."""

    def summary(self) -> str | tuple[str, str] | tuple[str, str, list[Any]]:
        """Returns a phase such as "leader", optionally with details such as "term 3", for the viewer and for tests.

        A third value is a short list, such as the end of a log. The method must not change the node.
        """
        return ""

    @_provided
    def id(self) -> int:
        """The number of this node."""
        return self._context.runtime.id

    @_provided
    def nodes(self) -> Sequence[int]:
        """All nodes, including this one and those that are down. In a component, only those that have it too."""
        return self._context.nodes

    @_provided
    def peers(self) -> Sequence[int]:
        """All nodes except this one."""
        return self._context.peers

    @_provided
    def neighbors(self) -> Sequence[int]:
        """The adjacent nodes in the scenario's topology."""
        context, neighbors = self._context, self._context.runtime.neighbors
        if neighbors is None:
            return context.peers
        return neighbors if context.is_everywhere else tuple(it for it in neighbors if it in context.nodes)

    @_provided
    def incarnation(self) -> int:
        """The number of times that this node has started before."""
        return self._context.runtime.incarnation

    @_provided
    def disk(self) -> Disk:
        """The stable storage."""
        return self._context.disk

    @_provided
    def random(self) -> random.Random:
        """The generator behind the module `random`, which depends only on the seed of the run."""
        return RANDOM

    @_provided
    def now(self) -> float:
        """The monotonic clock, which timers use. It can drift, and restarts at zero after a crash."""
        return running().read_clock(1) / 1e9

    @_provided
    def wall_time(self) -> float:
        """The wall clock, which can be skewed, drift and jump backward. A correct clock starts at 0."""
        return running().read_clock(0) / 1e9

    def nodes_of(self, cls: type[Node]) -> Sequence[int]:
        """Returns the nodes of a class or its subclasses, in a scenario with `groups`.

        A class of the same name in another file is another version of that class, so its nodes are included.
        """
        return self._context.runtime.nodes_where(lambda group: is_kind_of(group.parts[""].cls, cls))

    def send(self, to: int | Iterable[int], message: Any, /, **fields: Any) -> None:
        """Sends a copy of a message to one node or to several.

        `send(1, "vote", term=3)` calls `on_vote(sender, term=3)` on node 1. With a dataclass, a named tuple or an enum,
        `send(1, Vote(term=3))` calls `on_vote(sender, message)`.

        Raises:
            TypeError: A field is not a value that can leave a node.
            ValueError: The receiver does not exist, or no class has a handler for the kind.
        """
        context = self._context
        if type(message) is not str or message not in context.part.kinds:
            message, fields = self._check_message(message, fields)
        kind = context.part.prefix + message
        if context.keys:
            fields = {**fields, KEYS: context.keys}
        if context.is_everywhere and (to is context.peers or to is context.nodes):
            emit(("send_to_all" if to is context.nodes else "send_to_others", kind, encode(fields)))
        else:
            emit(("send", self._check_receivers(to), kind, encode(fields)))

    def call(
        self, to: int, message: Any, /, *, timeout: float | None = None, retry: float | None = None, **fields: Any
    ) -> Future[Any]:
        """Sends a message, and returns a future for the value that the receiver's handler returns.

        Args:
            to: The receiver.
            message: A kind or a message, as for `send`.
            timeout: The time after which awaiting the future raises `TimeoutError`.
            retry: The period at which the message is repeated until the reply arrives. Each copy calls the handler.
            fields: The fields of the message.
        """
        return self._call(Wait(Future(), "", missing=[self._check_node(to)]), message, fields, timeout, retry)

    def quorum(
        self,
        to: Iterable[int],
        message: Any,
        /,
        *,
        count: int | None = None,
        accept: Callable[[Any], object] | None = None,
        timeout: float | None = None,
        retry: float | None = None,
        **fields: Any,
    ) -> Future[dict[int, Any]]:
        """Like `call`, for several nodes. The result maps the first `count` nodes that reply to their replies.

        `count` defaults to a majority of `to`. With an `accept` function, only the replies that satisfy it count,
        and awaiting the future raises `QuorumError` once too few nodes are left.
        """
        receivers = list(dict.fromkeys(self._check_receivers(to)))
        count = len(receivers) // 2 + 1 if count is None else count
        if not 0 <= count <= len(receivers):
            raise ValueError(f"{len(receivers)} nodes have no quorum of {count}")
        wait = Wait(Future(), "", missing=receivers, count=count, accept=accept)
        if count > 0:
            return self._call(wait, message, fields, timeout, retry)
        self._context.runtime.resolve(wait.future, {})
        return wait.future

    def sleep(self, duration: float) -> Future[None]:
        """Returns a future that completes after some time."""
        wait = Wait(Future(), sys._getframe(1).f_code.co_name)
        self._context.runtime.begin_wait(wait, {SLEEP: _nanoseconds(duration)})
        return wait.future

    def until(self, condition: Callable[[], _T], *, timeout: float | None = None) -> Future[_T]:
        """Returns a future for the first true value of a function, which is evaluated after each event of this node.

        Awaiting the future raises `TimeoutError` after `timeout`.
        """
        runtime = self._context.runtime
        wait = Wait(Future(), f"{self._context.part.prefix}until", condition=condition)
        if value := condition():
            runtime.resolve(wait.future, value)
        else:
            runtime.conditions.append(runtime.begin_wait(wait, {TIMEOUT: _optional_nanoseconds(timeout)}))
        return wait.future

    def spawn(self, coroutine: Coroutine[Any, Any, _T]) -> Future[_T]:
        """Runs the call of an `async` method in the background, and returns a future for its result.

        An exception in the task ends the run, unless another task awaits the future. A `TimeoutError` or a
        `QuorumError` can also wait for that, for as long as the spawning task awaits other tasks or calls.
        """
        if type(coroutine) is not CoroutineType:
            raise TypeError("`spawn` needs the call of an `async` method, as in `self.spawn(self.replicate(peer))`")
        return self._context.runtime.spawn(coroutine)

    def invoke(self, method: Callable[..., object], /, *arguments: Any, **keywords: Any) -> Future[Any]:
        """Calls an operation of a component that takes `request`, and returns a future for its response."""
        runtime, future = self._context.runtime, Future[Any]()
        runtime.serial += 1
        runtime.open_requests[-runtime.serial] = future
        runtime.run(method((runtime.id, runtime.incarnation, -runtime.serial), *arguments, **keywords))
        return future

    def after(self, delay: float, method: Callable[..., object], /, *arguments: Any, jitter: float = 0) -> None:
        """Calls a method of this node once, after `delay` plus a random time of up to `jitter`.

        The method and its arguments name the timer. Starting a timer again replaces its pending call.
        """
        self._arm(delay, method, arguments, jitter, is_periodic=False)

    def every(self, period: float, method: Callable[..., object], /, *arguments: Any, jitter: float = 0) -> None:
        """Like `after`, but repeats the call until the timer is canceled. The first call is one period from now."""
        if _nanoseconds(period) == 0:
            raise ValueError("the period must be positive")
        self._arm(period, method, arguments, jitter, is_periodic=True)

    def cancel(self, method: Callable[..., object], /, *arguments: Any) -> None:
        """Stops the timer with this method and these arguments, if it is pending."""
        emit(("cancel", *self._identify_timer(method, arguments)))

    def output(self, event: Any, /, **fields: Any) -> None:
        """Reports an event to tests and properties, or to the parent of a component. It has the form of a message."""
        kind, named = _split(event, fields)
        if not kind.isidentifier() or kind in ("request", "response", "crash", "recover"):
            raise ValueError(f"an output cannot have the kind {kind!r}")
        if kind not in _step.declared["output"]:
            _reject_name("output", kind, "pass a string literal, or list the kind in the class attribute `outputs`")
        if not self._context.path:
            emit(("output", kind, encode(named)))
        elif type(event) is str:
            self._notify_parent(kind, **fields)
        else:
            self._notify_parent(snake_case(kind), event)

    def reply(self, request: RequestId, value: Any = None) -> None:
        """Responds to a request. Only the first response counts, and a restart abandons all earlier requests.

        Raises:
            ValueError: Another node has received the request.
        """
        runtime = self._context.runtime
        if not isinstance(request, tuple) or len(request) != 3:
            raise TypeError(f"{request!r} is not the argument `request` of an operation")
        if request[0] != runtime.id:
            raise ValueError(f"only node {request[0]} can respond to this request; send it the result")
        caller = runtime.open_requests.pop(request[2], None) if request[1] == runtime.incarnation else None
        if isinstance(caller, Future):
            runtime.resolve(caller, value)
        elif caller is not None:
            emit(("respond", request[2], *caller, encode(value)))

    def mark(self, name: str) -> None:
        """Records a named event, which a scenario can count, require or use to trigger a fault."""
        if name not in _step.declared["mark"]:
            _reject_name("mark", name, "pass a string literal, or list the name in the class attribute `marks`")
        emit(("mark", name))

    def gauge(self, name: str, value: int) -> None:
        """Sets the current value of a quantity such as a queue length, which a scenario can bound and plot."""
        if name not in _step.declared["gauge"]:
            _reject_name("gauge", name, "pass a string literal, or list the name in the class attribute `gauges`")
        emit(("gauge", name, _check_count(value)))

    def sample(self, name: str, value: float) -> None:
        """Records one value, such as the hops of a lookup. A scenario can bound and plot its mean and percentiles."""
        if name not in _step.declared["sample"]:
            _reject_name("sample", name, "pass a string literal, or list the name in the class attribute `samples`")
        if not isinstance(value, (int, float)) or not abs(value) <= 1e18:
            raise ValueError(f"expected a number between -1e18 and 1e18, but got {value!r}")
        emit(("sample", name, float(value)))

    def _recover_port(self) -> None:
        """Restores the state of a built-in port, before `start`."""

    def _handle_request(self, request: Any) -> None:
        """Handles a request of a built-in port."""
        raise TypeError(f"node {self.id} has the class `{type(self).__name__}`, which does not derive from the port")

    def _run(self, method: Callable[..., object], *arguments: Any) -> None:
        """Calls a handler that may be `async`."""
        self._context.runtime.run(method(*arguments))

    def _notify_parent(self, kind: str, /, *arguments: Any, **fields: Any) -> bool:
        """Schedules the handlers of the component's users for an indication. Returns whether this is a component."""
        context = self._context
        if context.path:
            context.runtime.notify_users(context, kind, arguments, fields)
        return bool(context.path)

    def _check_node(self, node: Any) -> int:
        nodes = self._context.nodes
        if type(node) is not int or node not in nodes:
            known = f"the integers {nodes[0]} to {nodes[-1]}" if isinstance(nodes, range) else nodes
            raise ValueError(f"{node!r} is not a node; the nodes are {known}")
        return node

    def _check_receivers(self, to: Any) -> list[int]:
        if type(to) is int or type(to) is str or not hasattr(to, "__iter__"):
            return [self._check_node(to)]
        return list(map(self._check_node, to))

    def _check_message(self, message: Any, fields: dict[str, Any]) -> tuple[str, dict[str, Any]]:
        kind, fields = _split(message, fields)
        if kind not in self._context.part.kinds:
            signature = (
                f"{kind}(self, sender, ...)" if kind == message else f"{snake_case(kind)}(self, sender, message)"
            )
            known = ", ".join(sorted(self._context.part.kinds)) or "none"
            raise ValueError(f"unknown message {kind!r}; define `def on_{signature}` (known: {known})")
        return kind, fields

    def _call(
        self, wait: Wait, message: Any, fields: dict[str, Any], timeout: float | None, retry: float | None
    ) -> Future[Any]:
        runtime, (kind, fields) = self._context.runtime, self._check_message(message, fields)
        if _optional_nanoseconds(retry) == 0:
            raise ValueError("the period of `retry` must be positive")
        timers = {TIMEOUT: _optional_nanoseconds(timeout), RETRY: _optional_nanoseconds(retry)}
        wait.subject = self._context.part.prefix + kind
        call = (runtime.incarnation, runtime.begin_wait(wait, timers))
        keys = {KEYS: self._context.keys} if self._context.keys else {}
        wait.message = (wait.subject, encode({**fields, CALL: call, **keys}))
        runtime.transmit(wait)
        return wait.future

    def _identify_timer(self, method: Any, arguments: tuple[Any, ...]) -> tuple[str, bytes]:
        name: str = getattr(method, "__name__", "")
        if getattr(method, "__self__", None) is not self or getattr(self, name, None) != method:
            raise TypeError(
                "a timer needs a public method of this node and its arguments, as in "
                "`self.after(1, self.resend, number)`, and not a call, a string or a lambda"
            )
        return f"{self._context.path}.{name}"[1:], encode(self._context.keys + arguments)

    def _arm(self, delay: float, method: Any, arguments: Any, jitter: float, *, is_periodic: bool) -> None:
        timer = self._identify_timer(method, arguments)
        emit(("arm", *timer, _nanoseconds(delay), _nanoseconds(jitter), is_periodic))


def _nanoseconds(seconds: float) -> int:
    if not isinstance(seconds, (int, float)) or not 0 <= seconds < math.inf:
        raise ValueError(f"{seconds!r} is not a duration; pass a number of seconds that is not negative")
    return min(round(seconds * 1e9), 2**63 - 1)


def _optional_nanoseconds(seconds: float | None) -> int | None:
    return None if seconds is None else _nanoseconds(seconds)


def _split(message: Any, fields: dict[str, Any]) -> tuple[str, dict[str, Any]]:
    """Returns the kind and the fields of a message or an output."""
    if type(message) is str:
        return message, fields
    if fields or not is_record_class(type(message)):
        raise TypeError(f"expected a kind and its fields, or one dataclass, named tuple or enum, but got {message!r}")
    return type(message).__name__, fields_of(message)


@functools.cache
def snake_case(name: str) -> str:
    """Converts the name of a class to that of its handlers: `AppendEntries` to `append_entries`."""
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])", "_", name).lower()


def _check_count(value: Any) -> int:
    if type(value) is not int or not 0 <= value < 2**63:
        raise ValueError(f"expected an integer that is not negative, but got {value!r}")
    return value


def _check_text(value: Any) -> str:
    if type(value) is not str:
        raise TypeError(f"this port carries strings, but got {value!r}")
    value.encode()
    return value


def _reject_name(noun: str, name: object, advice: str) -> NoReturn:
    known = ", ".join(sorted(_step.declared[noun])) or "none"
    raise ValueError(f"unknown {noun} {name!r}; {advice} (known: {known})")


def is_kind_of(cls: type, other: type) -> bool:
    """Returns whether a class derives from `other`, or from a version of it: a class of that name in another file."""

    def is_version(base: type) -> bool:
        is_builtin = base.__module__.partition(".")[0] == "stormglass"
        return base is other or (base.__qualname__ == other.__qualname__ and not is_builtin)

    return any(map(is_version, cls.__mro__))
