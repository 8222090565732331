"""Views of the state of an object: its identity for `explore`, and its fields for the viewer."""

from __future__ import annotations

import contextlib
import functools
import json
from collections import deque
from enum import Enum
from types import BuiltinFunctionType, FunctionType, MemberDescriptorType, MethodType, ModuleType
from typing import Any

from .node import Disk, Node, _SeededRandom

_SCALARS = frozenset({type(None), bool, int, float, complex, str, bytes, range})
_BRACKETS: dict[type, str] = {list: "[", tuple: "(", set: "{", frozenset: "f{", dict: "d{"}
_SHOWN_DEPTH_MAX = 12


def identity(root: Any, constants: dict[int, int], *, may_pop_sets: bool = False) -> str:
    """Returns a text that is equal only for objects that behave in the same way.

    It includes the iteration order of dictionaries and sets, and which mutable objects are shared. It starts with "?"
    if a part of the state cannot be read, such as a generator.

    Args:
        root: A node or a property.
        constants: A number for the `id` of each module-level object. Code can compare these with `is`.
        may_pop_sets: Whether the code may call `set.pop`, whose result depends on a cursor that cannot be read.
    """
    if isinstance(root, Node):
        context = root._context
        hidden: Any = (context.id, context.incarnation, context.request_count, context.open_requests)
    else:
        hidden = root._cluster
    stack: list[Any] = [hidden, attributes(root)]
    parts, seen, prefix = [], {id(root): (0, root)}, ""
    while stack:
        value = stack.pop()
        kind = type(value)
        if kind in _SCALARS:
            parts.append(hex(value) if kind is int and value.bit_length() > 64 else repr(value))
        elif id(value) in seen:
            parts.append(f"@{seen[id(value)][0]}")
        elif id(value) in constants:
            parts.append(f"#{constants[id(value)]}")
        elif kind in _BRACKETS:
            if kind not in (tuple, frozenset):
                seen[id(value)] = (len(seen), value)
            if kind is set and may_pop_sets:
                prefix = "?"
            parts.append(f"{_BRACKETS[kind]}{len(value)}")
            stack.extend([part for entry in value.items() for part in entry] if kind is dict else value)
        elif isinstance(value, (type, ModuleType, Enum, Disk, _SeededRandom)):
            parts.append(repr(value) if isinstance(value, Enum) else getattr(value, "__name__", kind.__name__))
        else:
            seen[id(value)] = (len(seen), value)
            parts.append("<")
            try:
                stack.append(_contents(value))
            except Exception:
                prefix = "?"
    return prefix + " ".join(parts)


def attributes(value: Any) -> dict[str, Any]:
    """Returns the attributes of an instance, including those in slots."""
    found = dict(getattr(value, "__dict__", {}))
    for name, slot in slots(value.__class__):
        with contextlib.suppress(AttributeError):
            found[name] = slot.__get__(value)
    return found


@functools.cache
def slots(kind: Any) -> list[tuple[str, Any]]:
    """Returns the names and the descriptors of the slots that a class and its bases declare."""
    classes = [it for it in kind.__mro__ if "__slots__" in vars(it) and not it.__module__.startswith("stormglass.")]
    return [(name, it) for cls in classes for name, it in vars(cls).items() if isinstance(it, MemberDescriptorType)]


def _contents(value: Any) -> Any:
    if isinstance(value, FunctionType):
        cells = [cell.cell_contents for cell in value.__closure__ or ()]
        return (value.__code__.co_name, value.__code__.co_firstlineno, value.__code__.co_code, value.__code__.co_names,
                repr(value.__code__.co_consts), value.__defaults__, value.__kwdefaults__, cells)  # fmt: skip
    if isinstance(value, MethodType):
        return (value.__func__, value.__self__)
    if isinstance(value, BuiltinFunctionType):
        return (value.__name__, value.__self__)
    reduced = value.__reduce_ex__(2)
    return (
        reduced if isinstance(reduced, str) else (*reduced[1:3], type(value), [list(it or ()) for it in reduced[3:5]])
    )


def fields(value: Any, enclosing: tuple[int, ...] = ()) -> str:
    """Formats a value like Rust's `{:#?}`, with one item per line. It calls no method of the user's classes."""
    if isinstance(value, str):
        return json.dumps(value, ensure_ascii=False)
    if isinstance(value, Enum):
        return value.name
    if type(value) in _SCALARS:
        return repr(value)
    if isinstance(value, (type, FunctionType, MethodType, ModuleType)):
        return value.__name__
    if id(value) in enclosing or len(enclosing) > _SHOWN_DEPTH_MAX:
        return "..."

    def show(item: Any) -> str:
        return fields(item, (*enclosing, id(value)))

    if isinstance(value, dict):
        brackets, items = ("{", "}"), [f"{show(key)}: {show(item)}" for key, item in value.items()]
    elif isinstance(value, (set, frozenset)):
        brackets, items = ("{", "}"), sorted(map(show, value), key=lambda text: (len(text), text))
    elif isinstance(value, (list, deque)):
        brackets, items = ("[", "]"), list(map(show, value))
    elif isinstance(value, tuple):
        brackets, items = ("(", ")"), list(map(show, value))
        if not any("\n" in item for item in items):
            return f"({', '.join(items)})"
    else:
        shown = {} if isinstance(value, (Disk, _SeededRandom)) else attributes(value)
        if not shown:
            return type(value).__name__
        brackets, items = (f"{type(value).__name__} {{", "}"), [f"{k}: {show(v)}" for k, v in shown.items()]
    lines = "".join(f"\n{item},".replace("\n", "\n    ") for item in items)
    return f"{brackets[0]}{lines}\n{brackets[1]}" if items else "".join(brackets)
