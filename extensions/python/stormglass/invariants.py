"""Properties of the attributes and disks of the nodes."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from typing import Any, ClassVar, NamedTuple

from ._copies import decode_node
from ._disk import split_key
from ._step import emit, printable
from ._values import Namespace
from .node import Node, _provided, is_kind_of
from .properties import describe_assertion


class _View(NamedTuple):
    """One node, as `invariant.rs` describes it."""

    attributes: str | None
    """The encoded attributes in hexadecimal, unless the node is down or Byzantine."""
    disk: Sequence[tuple[Any, Any]] | None
    """The durable keys and values, unless the node is Byzantine."""
    clocks: tuple[int, int] | None
    """The wall clock and the monotonic clock, if the invariant is timed."""


class _Inspector:
    """The common part of `Invariant` and `Eventually`. Each evaluation has a new instance."""

    _groups: Sequence[tuple[type[Node], range]]
    _namespace: Namespace
    _place = ""

    @_provided
    def nodes(self) -> Sequence[int]:
        """All nodes."""
        return range(self._groups[-1][1].stop)

    def nodes_of(self, cls: type[Node] | str) -> Sequence[int]:
        """Returns the nodes of a class or its subclasses. A file without the class can pass its name."""

        def matches(own: type[Node]) -> bool:
            return any(base.__name__ == cls for base in own.__mro__) if isinstance(cls, str) else is_kind_of(own, cls)

        nodes = [node for own, members in self._groups if matches(own) for node in members]
        if not nodes:
            known = ", ".join(repr(own.__name__) for own, _ in self._groups)
            raise ValueError(f"no node has the class {getattr(cls, '__name__', cls)!r} (known: {known})")
        return nodes

    def _decode(self, attributes: str) -> Any:
        return decode_node(attributes, self._namespace)

    def _to_verdict(self, result: Any) -> bool:
        """Rejects a result that is always true, such as a generator that lacks its `all`."""
        if result is None or isinstance(result, Iterator) or callable(result):
            kind = "None" if result is None else f"a {type(result).__name__}"
            raise TypeError(f"`{type(self).__name__}.holds` has returned {kind}; return True or False")
        return bool(result)

    def _evaluate(self, *details: Any) -> bool:
        raise NotImplementedError

    def _handle(self, _event: str, _name: str, _count: int, _sizes: Sequence[int], *details: Any) -> None:
        """Reports the reason if the property is false."""
        try:
            if not self._evaluate(*details):
                emit(("false", "`holds` returned False"))
        except AssertionError as error:
            emit(("false", printable(describe_assertion(error))))
        except Exception as error:
            vars(error)["in_property"] = type(self).__name__ + self._place
            raise


class Invariant(_Inspector, ABC):
    """A condition on all nodes, which must hold after every event. Scenarios assert it with `always`.

    It reads copies. The state of a node has its attributes and components, but no methods.
    """

    timed: ClassVar[bool] = False
    """Whether the invariant reads clocks. `explore` then skips it."""

    _views: dict[int, _View]

    @abstractmethod
    def holds(self) -> bool | None:
        """Fails an `assert`, or returns `False`, if the invariant is violated."""

    def state(self, node: int) -> Any:
        """Returns the attributes of a node, or `None` if it is down or Byzantine."""
        attributes = self._view(node).attributes
        return None if attributes is None else self._decode(attributes)

    def states(self, cls: type[Node] | str = Node) -> dict[int, Any]:
        """Returns the attributes of each node of a class that is up and not Byzantine."""
        return {node: self.state(node) for node in self.nodes_of(cls) if self._view(node).attributes is not None}

    def disk(self, node: int) -> dict[Any, Any] | None:
        """Returns the durable keys of a node, also if it is down, or `None` if it is Byzantine.

        The key `k` of the component `log` is `(".log", k)`.
        """
        entries = self._view(node).disk
        return None if entries is None else {_own_key(stored): value for stored, value in entries}

    def disks(self, cls: type[Node] | str = Node) -> dict[int, dict[Any, Any]]:
        """Returns the durable keys of each node of a class that is not Byzantine."""
        return {node: disk for node in self.nodes_of(cls) if (disk := self.disk(node)) is not None}

    def wall_time(self, node: int) -> float:
        """Returns the `wall_time` of a node at this moment."""
        return self._clocks(node)[0] / 1e9

    def monotonic(self, node: int) -> float:
        """Returns the monotonic clock of a node at this moment, which the node reads as `self.now`."""
        return self._clocks(node)[1] / 1e9

    def _view(self, node: int) -> _View:
        if node not in self.nodes:
            raise ValueError(f"there is no node {node!r}")
        # Over UDP, a node sees only itself.
        return self._views.get(node, _View(None, None, None))

    def _clocks(self, node: int) -> tuple[int, int]:
        clocks = self._view(node).clocks
        if clocks is None:
            raise RuntimeError("an invariant that reads a clock must declare `timed = True`")
        return clocks

    def _evaluate(self, *details: Any) -> bool:
        self._views = {node: _View(*view) for node, *view in details[0]}
        result = self.holds()
        return result is None or self._to_verdict(result)


class Eventually(_Inspector, ABC):
    """A condition on one node, which must become true at every correct node and stay true.

    Scenarios assert it with `eventually .. within ..`. The time counts from the start of the run, and again from each
    request, each failure of a node and each restart.
    """

    @abstractmethod
    def holds(self, state: Any, node: int) -> bool:
        """Returns whether the condition is true for a copy of the attributes of a node."""

    def _evaluate(self, *details: Any) -> bool:
        node, attributes = details
        self._place = f" at node {node}"
        return self._to_verdict(self.holds(self._decode(attributes), node))


def _own_key(stored: Any) -> Any:
    address, key = split_key(stored)
    return key if address == ("", ()) else stored
