"""Decides which groups of a scenario are replicas of the first class, and which have another role."""

from __future__ import annotations

from collections.abc import Collection

from ._runtime import Blueprint
from .node import Node, is_kind_of


def is_replica(group: Blueprint, first: Blueprint, selected: Collection[type[Node]]) -> bool:
    """Returns whether a group has the role of the first one. `selected` has the arguments of `nodes_of`."""
    own_class, first_class = group.parts[""].cls, first.parts[""].cls
    is_derived = is_kind_of(own_class, _skip_empty_subclasses(first_class))
    adds_operation = bool(group.operations.keys() - first.operations.keys())
    is_told_apart = any(is_kind_of(own_class, cls) != is_kind_of(first_class, cls) for cls in selected)
    return is_derived and not adds_operation and not is_told_apart


def _skip_empty_subclasses(cls: type[Node]) -> type[Node]:
    """Returns the user's class to which `cls` adds nothing but a name."""
    while _has_empty_body(cls) and len(cls.__bases__) == 1:
        if cls.__bases__[0].__module__.startswith("stormglass."):
            break
        cls = cls.__bases__[0]
    return cls


def _has_empty_body(cls: type) -> bool:
    """Returns whether a class has only the data that Python adds, such as `__module__`, which varies by version."""
    return all(name.startswith(("__", "_abc_")) and not callable(value) for name, value in vars(cls).items())
