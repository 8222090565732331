"""The declarations with which a class runs other classes inside its node."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from ._values import encode

if TYPE_CHECKING:
    from ._runtime import Address, Runtime
    from .node import Node

_Node = TypeVar("_Node", bound="Node")


class Declaration(Generic[_Node]):
    """An attribute of a class that stands for one component, or for several."""

    name = ""

    def __init__(self, cls: type[_Node], /, **settings: Any) -> None:
        """Declares the attribute.

        Args:
            cls: The class to run.
            settings: Values for attributes of that class. Another `Component` of the same parent replaces the class's
                own component of that name, so that both share one instance.
        """
        self.cls = cls
        self.settings = {name: it for name, it in settings.items() if not isinstance(it, Declaration)}
        self.shared = {name: it for name, it in settings.items() if isinstance(it, Declaration)}

    def __set_name__(self, owner: type, name: str) -> None:
        """Records the name of the attribute."""
        self.name = name


class Component(Declaration[_Node]):
    """Runs another class inside a node, with its own messages, timers and disk.

    With `beb = Component(BestEffort)` in a class body, `self.beb.multicast(..)` calls the component, and the method
    `on_beb_deliver` receives its deliveries. It runs when the component's handler has returned.
    """

    if TYPE_CHECKING:

        def __get__(self, instance: object, owner: type) -> _Node:
            """Returns the instance, which is an attribute of the node at run time."""


class Components(Declaration[_Node]):
    """Runs one instance of a class for each key, such as one consensus per round.

    With `consensus = Components(Paxos)` in a class body, `self.consensus[3].propose(..)` calls the instance for the key
    3, and `on_consensus_decide(self, key, value)` receives the decisions. An instance starts when its key is first
    used, when a message for it arrives, or after a restart if it has written to the disk.
    """

    if TYPE_CHECKING:

        def __get__(self, instance: object, owner: type) -> Mapping[Any, _Node]:
            """Returns the instances, which are an attribute of the node at run time."""


class Instances(Mapping[Any, Any]):
    """The instances of a keyed component that have started. Indexing starts a further one."""

    def __init__(self, runtime: Runtime, address: Address, started: dict[Any, Node]) -> None:
        self._runtime, self._address, self._started = runtime, address, started

    def __getitem__(self, key: Any) -> Node:
        if key not in self._started and self._runtime.namespace.decode(encode(key)) != key:
            raise TypeError(f"the key {key!r} does not equal its copy, so other nodes could not find its instance")
        path, keys = self._address
        return self._runtime.find(path, (*keys, key))

    def __contains__(self, key: object) -> bool:
        return key in self._started

    def __iter__(self) -> Iterator[Any]:
        return iter(self._started)

    def __len__(self) -> int:
        return len(self._started)

    def get(self, key: Any, default: Any = None) -> Any:
        """Returns an instance if it has started."""
        return self._started.get(key, default)
