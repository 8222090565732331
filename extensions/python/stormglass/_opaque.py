"""Reads the state of objects that keep it outside their attributes, such as iterators and bound methods."""

from __future__ import annotations

import functools
import gc
import io
import operator
import random
import types
from collections import defaultdict
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any

from ._state import operands
from ._virtual import SeededRandom

# The attribute with the frame of each kind of suspended function.
_FRAMES: dict[type, str] = {
    types.GeneratorType: "gi_frame",
    types.CoroutineType: "cr_frame",
    types.AsyncGeneratorType: "ag_frame",
}

# The attributes through which an object leads to others.
_REFERENCES: dict[type, tuple[str, ...]] = {
    types.MethodType: ("__self__", "__func__"),
    types.BuiltinMethodType: ("__self__",),
    types.MethodWrapperType: ("__self__",),
    staticmethod: ("__func__",),
    classmethod: ("__func__",),
    property: ("fget", "fset", "fdel"),
    defaultdict: ("default_factory",),
    functools.partial: ("func", "args", "keywords"),
    functools.partialmethod: ("func", "args", "keywords"),
    functools.cached_property: ("func",),
    functools.singledispatchmethod: ("dispatcher",),
    type(functools.cache(abs)): ("__wrapped__",),
}

# The types that show what they hold only to the garbage collector.
_HOLDERS = frozenset(
    {
        "_queue.SimpleQueue",
        "builtins.cell",
        "builtins.dict_items",
        "builtins.dict_keys",
        "builtins.dict_values",
        "builtins.mappingproxy",
        "itertools._tee_dataobject",
        "operator.methodcaller",
    }
)

# The types go by name, so that a program does not wait for the import of modules that it does not use.
_READERS: dict[str, Callable[[Any], object]] = {
    "_io.BytesIO": lambda stream: (stream.getvalue(), stream.tell()),
    "_io.StringIO": lambda stream: (stream.getvalue(), stream.tell()),
    "_thread.RLock": repr,
    "_thread.lock": repr,
    "random.Random": random.Random.getstate,
    "sqlite3.Connection": lambda connection: connection.total_changes,
}

# The object behind `re.finditer`, which is an iterator in all but its interface.
_SCANNER = "_sre.SRE_Scanner"


def hidden_parts(value: Any) -> list[Any]:
    """Returns the objects that a value holds, apart from its items and the attributes of its instance."""
    kind = type(value)
    if kind in _FRAMES:
        frame = getattr(value, _FRAMES[kind])
        return [] if frame is None else operands(value, frame)
    if _name(kind) in _HOLDERS or _native_iterator_type(kind) is not None:
        return gc.get_referents(value)
    if kind is ContextVar:
        return [value.get(None)]
    return [getattr(value, name, None) for base in kind.__mro__ for name in _REFERENCES.get(base, ())]


def find_reader(value: Any) -> Callable[[], object] | None:
    """Returns a function whose result changes with the hidden state of a value, if it has such state.

    The state excludes that of the `hidden_parts`.
    """
    kind = type(value)
    if issubclass(kind, SeededRandom):
        # Its choices come from the simulator.
        return None
    if kind in _FRAMES:
        return functools.partial(_read_suspended, value)
    if _name(kind) in ("_queue.SimpleQueue", "builtins.cell"):
        return lambda: _Identities(gc.get_referents(value))
    if iterator_type := _native_iterator_type(kind):
        return _iterator_reader(value, iterator_type)
    read = _find_library_reader(value)
    return None if read is None else functools.partial(_read_or_describe_error, read, value)


class _Identities:
    """Objects that compare by identity. It keeps them alive, so that no other object gets the `id` of one."""

    def __init__(self, objects: list[Any]) -> None:
        self.objects = objects

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _Identities) and list(map(id, self.objects)) == list(map(id, other.objects))


def _name(kind: type) -> str:
    return f"{kind.__module__}.{kind.__qualname__}"


def _read_suspended(suspended: Any) -> object:
    frame = getattr(suspended, _FRAMES[type(suspended)])
    return None if frame is None else (frame.f_lasti, _Identities(operands(suspended, frame)))


def _native_iterator_type(kind: type) -> type | None:
    """Returns the base that implements an iterator in C, if there is one. A file has a position instead."""
    if _name(kind) == _SCANNER:
        return kind
    for base in kind.__mro__:
        if isinstance(vars(base).get("__next__"), types.WrapperDescriptorType):
            return None if issubclass(kind, io.IOBase) else base
    return None


def _iterator_reader(iterator: Any, native_type: type) -> Callable[[], object]:
    """Reads the fields of the C structure, because no interface gives the position of every iterator.

    For example, `itertools.cycle` has no length, and cannot be copied since Python 3.14.
    """
    try:
        from ctypes import string_at
    except ImportError:
        return lambda: (repr(iterator), operator.length_hint(iterator), _Identities(gc.get_referents(iterator)))
    # The header has the reference count, which is not part of the state.
    header = object.__basicsize__
    return lambda: string_at(id(iterator) + header, native_type.__basicsize__ - header)


def _find_library_reader(value: Any) -> Callable[[Any], object] | None:
    kind = type(value)
    for base in kind.__mro__:
        if _name(base) in _READERS:
            return _READERS[_name(base)]
    if kind is ContextVar:
        return operator.methodcaller("get", None)
    if issubclass(kind, io.IOBase):
        # A node cannot read what another one writes to a log.
        return operator.methodcaller("tell") if _read_or_describe_error(kind.readable, value) is True else None
    if hasattr(kind, "hexdigest") and hasattr(kind, "digest_size"):
        return _read_hash
    if _name(kind).startswith("numpy.random."):
        import pickle

        return pickle.dumps
    if _read_or_describe_error(_is_writable_buffer, value) is True:
        return lambda buffer: memoryview(buffer).tobytes()
    return None


def _read_hash(hasher: Any) -> object:
    # A SHAKE hash has no size of its own.
    return hasher.hexdigest() if hasher.digest_size else hasher.hexdigest(16)


def _is_writable_buffer(value: Any) -> bool:
    return not memoryview(value).readonly


def _read_or_describe_error(read: Callable[[Any], object], value: Any) -> object:
    """Treats an error as a state. For example, a text file rejects `tell` once it is closed or iterated."""
    try:
        return read(value)
    except Exception as error:
        return type(error)
