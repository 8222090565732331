"""The stable storage of a node."""

from __future__ import annotations

import sys
import traceback
from collections import deque
from collections.abc import Iterator, MutableMapping
from enum import Enum
from typing import TYPE_CHECKING, Any

from ._step import emit
from ._values import attributes, encode, names

if TYPE_CHECKING:
    from ._runtime import Address, Runtime

_UNSAVED_CHANGE = (
    "a value that was read from `self.disk[{key!r}]` has changed, but the change was not written. The value is a copy, "
    "so assign it to the key before the handler returns or awaits. To change it only in memory, read it with "
    "`copy.deepcopy(self.disk[{key!r}])`."
)


class Disk(MutableMapping[Any, Any]):
    """A dictionary that survives crashes. The effects after a write wait until that write is durable.

    Reading returns a copy. Changing that copy is an error, unless the handler then assigns the key.
    """

    def __init__(self, runtime: Runtime, address: Address) -> None:
        """Selects the keys of one component."""
        self._runtime, self._address = runtime, address
        self._entries = runtime.stored.setdefault(address, {})

    def _encode_key(self, key: Any) -> bytes:
        # Equal keys, such as 1 and 1.0, must have one representation.
        if key in self._entries:
            return self._entries[key][0]
        path, keys = self._address
        return encode((path, keys, key) if keys else (path, key) if path else key)

    def __getitem__(self, key: Any) -> Any:
        """Returns a copy of a value."""
        copy = Copy(key, self._runtime.namespace.decode(self._entries[key][1]))
        if copy.parts:
            copy.watch()
            copies = self._runtime.copies.setdefault((self._address, key), [])
            # A handler may still be about to write a copy that it holds.
            for dropped in [it for it in copies if not it.is_held()]:
                dropped.check()
                copies.remove(dropped)
            copies.append(copy)
        return copy.value

    def __contains__(self, key: object) -> bool:
        """Returns whether a key exists."""
        return key in self._entries

    def __setitem__(self, key: Any, value: Any) -> None:
        """Writes one key."""
        self.update({key: value})

    def __delitem__(self, key: Any) -> None:
        """Deletes one key."""
        emit(("persist", [(self._entries.pop(key)[0], None)]))
        self._runtime.copies.pop((self._address, key), None)

    def __iter__(self) -> Iterator[Any]:
        """Iterates over the keys, in an order that depends only on the keys."""
        try:
            return iter(sorted(self._entries))
        except TypeError:
            return iter(sorted(self._entries, key=lambda it: self._entries[it][0]))

    def __len__(self) -> int:
        """Returns the number of keys."""
        return len(self._entries)

    def __repr__(self) -> str:
        """Formats the contents like a dictionary."""
        return repr(dict(self))

    def setdefault(self, key: Any, default: Any = None) -> Any:
        """Writes a key unless it exists, and returns a copy of its value."""
        if key not in self:
            self[key] = default
        return self[key]

    def update(self, *mappings: Any, **values: Any) -> None:
        """Writes several keys atomically."""
        written = dict(*mappings, **values)
        entries = {key: (self._encode_key(key), encode(value)) for key, value in written.items()}
        self._entries.update(entries)
        emit(("persist", list(entries.values())))
        for key in written:
            self._runtime.copies.pop((self._address, key), None)


def split_key(stored: Any) -> tuple[Address, Any]:
    """Returns the component to which a key on the disk belongs, and that component's key."""
    if type(stored) is tuple and len(stored) in (2, 3) and type(stored[0]) is str:
        path, *keys, key = stored
        if path.startswith(".") and len(path) > 1 and all(type(it) is tuple for it in keys):
            return (path, keys[0] if keys else ()), key
    return ("", ()), stored


class Copy:
    """A value that a node has read, and whose key it has not written since."""

    def __init__(self, key: Any, value: Any) -> None:
        self.key, self.value = key, value
        self.parts = _mutable_parts(value)

    def watch(self) -> None:
        """Records the present state, and the line of the user's code that reads the value."""
        self.data, self.references = encode(self.value), self._count_references()
        frame = sys._getframe(1)
        while frame.f_back and frame.f_globals["__name__"] in (__name__, "collections.abc"):
            frame = frame.f_back
        self.location = (frame.f_code.co_filename, frame.f_lineno, frame.f_code.co_name)

    def _count_references(self) -> int:
        return sum(map(sys.getrefcount, self.parts))

    def is_held(self) -> bool:
        """Returns whether the node may still refer to a part of the value, and so could change it."""
        return self._count_references() != self.references

    def check(self) -> None:
        """Raises `RuntimeError` if the value has changed."""
        try:
            if encode(self.value) == self.data:
                return
        except (TypeError, ValueError):
            pass
        error = RuntimeError(_UNSAVED_CHANGE.format(key=self.key))
        vars(error)["frames"] = [traceback.FrameSummary(*self.location)]
        raise error


def check_copies(copies: dict[tuple[Address, Any], list[Copy]]) -> None:
    """Rejects unwritten changes at the end of a step, and forgets the copies that can no longer change."""
    for key, watched in list(copies.items()):
        for copy in watched:
            copy.check()
        watched[:] = [it for it in watched if it.is_held()]
        if not watched:
            del copies[key]


def _mutable_parts(value: Any) -> list[Any]:
    """Returns the objects through which a value can be changed. A tuple counts if it has such an object."""
    parts: list[Any] = []
    is_instance = type(value) in names and not isinstance(value, Enum)
    if isinstance(value, (list, tuple, set, frozenset, deque, dict)):
        for item in value.values() if isinstance(value, dict) else value:
            if type(item) not in (int, str):
                parts += _mutable_parts(item)
    if is_instance:
        for item in attributes(value).values():
            parts += _mutable_parts(item)
    is_frozen = isinstance(value, (tuple, frozenset)) or _is_frozen(value)
    if parts or isinstance(value, (list, set, dict)) or (is_instance and not is_frozen):
        parts.append(value)
    return parts


def _is_frozen(value: Any) -> bool:
    return hasattr(value, "__dataclass_params__") and value.__dataclass_params__.frozen
