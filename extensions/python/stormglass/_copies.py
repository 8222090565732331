"""The copy of a node that an invariant reads. Each attribute is either exact, or an error to read."""

from __future__ import annotations

import marshal
from typing import Any

from ._components import Instances
from ._state import class_defaults
from ._values import Namespace, attributes, encode
from .node import Node


def encode_node(root: Node) -> str:
    """Returns a text from which `decode_node` builds a copy, in any interpreter."""
    return marshal.dumps(_pack(root, ()), 2).hex()


def decode_node(text: str, namespace: Namespace) -> Any:
    """Returns a new copy of a node."""
    return _unpack(marshal.loads(bytes.fromhex(text)), namespace)


def _pack(value: Any, enclosing: tuple[int, ...]) -> tuple[Any, ...]:
    if isinstance(value, Node) and id(value) not in enclosing:
        own = {**class_defaults(type(value)), **attributes(value), "id": value.id}
        parts = {name: _pack(part, (*enclosing, id(value))) for name, part in own.items()}
        return ("node", f"`{type(value).__name__}` at node {value.id}", parts)
    if isinstance(value, Instances):
        return ("instances", [(encode(key), _pack(node, enclosing)) for key, node in value.items()])
    try:
        return ("value", encode(value))
    except (TypeError, ValueError) as error:
        return ("unavailable", str(error))


def _unpack(packed: tuple[Any, ...], namespace: Namespace) -> Any:
    kind, *details = packed
    if kind == "node":
        return _NodeCopy(details[0], details[1], namespace)
    if kind == "instances":
        return {namespace.decode(key): _unpack(node, namespace) for key, node in details[0]}
    return namespace.decode(details[0])


class _NodeCopy:
    """The attributes of a node or a component. Each is decoded when it is first read."""

    def __init__(self, owner: str, parts: dict[str, tuple[Any, ...]], namespace: Namespace) -> None:
        self.__source = (owner, parts, namespace)

    def __getattr__(self, name: str) -> Any:
        owner, parts, namespace = self.__source
        if name not in parts:
            raise AttributeError(f"the copy of {owner} has no attribute `{name}` (known: {', '.join(parts)})")
        if parts[name][0] == "unavailable":
            raise TypeError(f"a property cannot read `{name}` of {owner}: {parts[name][1]}")
        value = vars(self)[name] = _unpack(parts[name], namespace)
        return value

    def __eq__(self, other: object) -> bool:
        if isinstance(other, _NodeCopy):
            raise TypeError("compare the attributes of two nodes, and not their copies")
        return NotImplemented

    def __repr__(self) -> str:
        return self.__source[0]
