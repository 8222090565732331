"""Views of the state of an object: its identity for `explore`, its fields for the viewer, and its copy for a test."""

from __future__ import annotations

import gc
import json
import zlib
from collections import deque
from enum import Enum
from types import (
    BuiltinFunctionType,
    CodeType,
    CoroutineType,
    FrameType,
    FunctionType,
    GeneratorType,
    MethodType,
    ModuleType,
    SimpleNamespace,
)
from typing import Any

from ._components import Instances
from ._disk import Disk
from ._runtime import Runtime
from ._tasks import Future
from ._values import DICTIONARIES, Peers, attributes, encode, fields_of, names
from ._virtual import SeededRandom
from .node import Node

_SCALARS = frozenset({type(None), bool, int, float, complex, str, bytes, range})
_BRACKETS: dict[type, str] = {list: "[", tuple: "(", set: "{", frozenset: "f{"}
_BRACKETS |= dict(zip(DICTIONARIES, ["d{", "fd{"]))
_SHOWN_DEPTH_MAX = 12
_CONSTANTS_MAX = 100_000
# The texts of immutable values by `id`. An entry keeps its value alive, so that no other gets the same `id`.
_constant_texts: dict[int, tuple[str, Any]] = {}


def identity(root: Any, constants: dict[int, int]) -> str:
    """Returns a text that is equal only for objects whose visible states are equal.

    It includes the iteration order of dictionaries and sets, and which mutable objects are shared. It starts with "?"
    if a part of the state cannot be read, such as an open file. The cursor of `set.pop`, for one, is invisible.

    Args:
        root: A node or a property.
        constants: A number for the `id` of each module-level object. Code can compare these with `is`.
    """
    if isinstance(root, Node):
        hidden: Any = root._context.runtime.volatile_state()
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
            if kind in (list, set, dict):
                seen[id(value)] = (len(seen), value)
            parts.append(f"{_BRACKETS[kind]}{len(value)}")
            stack.extend([part for entry in value.items() for part in entry] if kind in DICTIONARIES else value)
        elif isinstance(value, (type, ModuleType, Enum, Disk, SeededRandom, Runtime)):
            parts.append(repr(value) if isinstance(value, Enum) else getattr(value, "__name__", kind.__name__))
        else:
            seen[id(value)] = (len(seen), value)
            parts.append("<")
            try:
                stack.append(_contents(value))
            except Exception:
                prefix = "?"
    return prefix + " ".join(parts)


def _contents(value: Any) -> Any:
    if isinstance(value, Node):
        return (value._context.path, attributes(value))
    if isinstance(value, Instances):
        return dict(value)
    if isinstance(value, (CoroutineType, GeneratorType)):
        frame = value.cr_frame if isinstance(value, CoroutineType) else value.gi_frame
        return frame and (value.__qualname__, frame.f_lasti, list(frame.f_locals), operands(value, frame))
    if isinstance(value, FunctionType):
        cells = [cell.cell_contents for cell in value.__closure__ or ()]
        code = value.__code__
        body = zlib.crc32(repr((code.co_code, code.co_names, code.co_consts)).encode())
        return (code.co_name, code.co_firstlineno, body, value.__defaults__, value.__kwdefaults__, cells)
    if isinstance(value, MethodType):
        return (value.__func__, value.__self__)
    if isinstance(value, BuiltinFunctionType):
        return (value.__name__, value.__self__)
    reduced = value.__reduce_ex__(2)
    return (
        reduced if isinstance(reduced, str) else (*reduced[1:3], type(value), [list(it or ()) for it in reduced[3:5]])
    )


def operands(suspended: Any, frame: FrameType) -> list[Any]:
    """Returns the variables and the stack of a frame, such as `a` in `await a + await b`.

    Only the garbage collector can see the stack. It belongs to the frame before Python 3.11.
    """
    namespaces = (frame.f_locals, frame.f_globals, frame.f_builtins)
    referents = [it for it in gc.get_referents(suspended, frame) if not isinstance(it, (FrameType, CodeType))]
    return [it for it in referents if not any(it is namespace for namespace in namespaces)]


def fields(value: Any, enclosing: tuple[int, ...] = ()) -> str:
    """Formats a value like Rust's `{:#?}`, with one item per line. It calls no method of the user's classes."""
    # An explanation formats a state before and after each of many steps, and most of its items stay.
    if known := _constant_texts.get(id(value)):
        return known[0]
    text = _format(value, enclosing)
    if len(enclosing) < _SHOWN_DEPTH_MAX - 1 and _is_constant(value, depth=2):
        if len(_constant_texts) >= _CONSTANTS_MAX:
            _constant_texts.clear()
        _constant_texts[id(value)] = (text, value)
    return text


def _is_constant(value: Any, depth: int) -> bool:
    if isinstance(value, tuple):
        return depth > 0 and all(_is_constant(item, depth - 1) for item in value)
    return type(value) in _SCALARS


def _format(value: Any, enclosing: tuple[int, ...]) -> str:
    if isinstance(value, str):
        return json.dumps(value, ensure_ascii=False)
    if isinstance(value, Enum):
        return value.name
    if type(value) in _SCALARS or isinstance(value, Peers):
        return repr(value)
    if isinstance(value, (type, FunctionType, MethodType, ModuleType)):
        return value.__name__
    if id(value) in enclosing or len(enclosing) > _SHOWN_DEPTH_MAX:
        return "..."

    inner = (*enclosing, id(value))

    def show(item: Any) -> str:
        return fields(item, inner)

    if isinstance(value, (DICTIONARIES, Instances)):
        brackets, items = ("{", "}"), [f"{show(key)}: {show(item)}" for key, item in value.items()]
    elif isinstance(value, (set, frozenset)):
        brackets, items = ("{", "}"), sorted(sorted(map(show, value)), key=len)
    elif isinstance(value, (list, deque)):
        brackets, items = ("[", "]"), list(map(show, value))
    elif isinstance(value, tuple) and not hasattr(value, "_fields"):
        brackets, items = ("(", ")"), list(map(show, value))
        if not any("\n" in item for item in items):
            return f"({items[0]},)" if len(items) == 1 else f"({', '.join(items)})"
    else:
        shown = fields_of(value) if isinstance(value, tuple) else attributes(value)
        if isinstance(value, Node):
            shown = {name: it for name, it in shown.items() if name not in value._context.part.shared}
        if isinstance(value, (Disk, SeededRandom, Future)):
            shown = {}
        if not shown:
            return type(value).__name__
        brackets, items = (f"{type(value).__name__} {{", "}"), [f"{k}: {show(v)}" for k, v in shown.items()]
    lines = ",\n".join(items).replace("\n", "\n    ")
    return f"{brackets[0]}\n    {lines},\n{brackets[1]}" if items else "".join(brackets)


def as_value(value: Any, enclosing: tuple[int, ...] = ()) -> Any:
    """Returns a value that is as much like an object as possible. A component becomes a namespace with its disk.

    A part that cannot leave a node becomes a text such as "<Future>", and a collection with such a part a plain one.
    """
    try:
        encode(value)
        return value
    except (TypeError, ValueError):
        pass
    if id(value) in enclosing or len(enclosing) > _SHOWN_DEPTH_MAX // 2:
        return f"<{type(value).__name__}>"

    def convert(item: Any) -> Any:
        return as_value(item, (*enclosing, id(value)))

    if isinstance(value, (DICTIONARIES, Instances, Disk)):
        return {key if convert(key) is key else fields(key): convert(item) for key, item in value.items()}
    if isinstance(value, (list, tuple, set, frozenset, deque)):
        return list(map(convert, value))
    own = attributes(value) if isinstance(value, Node) or type(value) in names else {}
    if isinstance(value, Node):
        own = {**class_defaults(type(value)), **own, "disk": value.disk}
    return SimpleNamespace(**{name: convert(it) for name, it in own.items()}) if own else f"<{type(value).__name__}>"


def class_defaults(cls: type) -> dict[str, Any]:
    """Returns the public attributes that the user's classes give an instance, apart from methods and properties."""
    classes = [it for it in reversed(cls.__mro__) if not it.__module__.startswith("stormglass.")]
    public = {name: it for base in classes for name, it in vars(base).items() if not name.startswith("_")}
    return {name: it for name, it in public.items() if not hasattr(it, "__get__") and not callable(it)}
