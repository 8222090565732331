"""The stable storage of a node."""

from __future__ import annotations

import sys
import traceback
from collections import deque
from collections.abc import Iterator, MutableMapping
from enum import Enum
from typing import TYPE_CHECKING, Any

from ._step import emit
from ._values import DICTIONARIES, attributes, encode, names

if TYPE_CHECKING:
    from ._runtime import Address, Runtime

_UNSAVED_CHANGE = (
    "a value that was read from `self.disk[{key!r}]` has changed, but the change was not written. The value is a copy, "
    "so assign it to the key before the handler returns or awaits. To change it only in memory, read it with "
    "`copy.deepcopy(self.disk[{key!r}])`."
)

# The path of a root's key that could be taken for that of a component.
_ROOT = "."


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
        if keys:
            return encode((path, keys, key))
        return encode((path or _ROOT, key) if path or _has_path(key) else key)

    def __getitem__(self, key: Any) -> Any:
        """Returns a copy of a value."""
        copy = Copy(key, self._runtime.namespace.decode(self._entries[key][1]))
        if copy.parts:
            copy.locate()
            self._runtime.copies[self._address, key] = [*self._take_copies(key), copy]
        return copy.value

    def _take_copies(self, key: Any) -> list[Copy]:
        """Removes the copies of a key, and returns those that the handler holds and may still write."""
        copies = self._runtime.copies.pop((self._address, key), [])
        for dropped in [it for it in copies if not it.is_held()]:
            dropped.check()
            copies.remove(dropped)
        return copies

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
        for key, value in written.items():
            if copies := self._take_copies(key):
                # A node that has written the copy itself usually keeps it, and must write its next change too.
                parts = set(map(id, _mutable_parts(value)))
                kept = [it for it in copies if not parts.isdisjoint(map(id, it.parts))]
                self._runtime.copies[self._address, key] = kept
                for copy in kept:
                    copy.record()


def _has_path(stored: Any) -> bool:
    return type(stored) is tuple and len(stored) in (2, 3) and type(stored[0]) is str and stored[0].startswith(".")


def split_key(stored: Any) -> tuple[Address, Any]:
    """Returns the component to which a key on the disk belongs, and that component's key."""
    if not _has_path(stored):
        return ("", ()), stored
    path, *keys, key = stored
    return ("" if path == _ROOT else path, keys[0] if keys else ()), key


class Copy:
    """A value that a node has read from its disk."""

    def __init__(self, key: Any, value: Any) -> None:
        self.key, self.value = key, value
        self.record()

    def record(self) -> None:
        """Takes the present state as the one on the disk."""
        self.parts = _mutable_parts(self.value)
        self.data = encode(self.value) if self.parts else b""

    def locate(self) -> None:
        """Records the line of the user's code that reads the value."""
        frame = sys._getframe(1)
        while frame.f_back and frame.f_globals["__name__"] in (__name__, "collections.abc"):
            frame = frame.f_back
        self.location = (frame.f_code.co_filename, frame.f_lineno, frame.f_code.co_name)

    def count_references(self) -> int:
        """Returns the highest reference count of any part."""
        return max(map(sys.getrefcount, self.parts), default=0)

    def is_held(self) -> bool:
        """Returns whether the node may still refer to a part of the value, and so could change it."""
        return self.count_references() > _OWN_REFERENCES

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
    if isinstance(value, ((list, tuple, set, frozenset, deque), DICTIONARIES)):
        for item in value.values() if isinstance(value, DICTIONARIES) else value:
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


# Each part has a reference from its container and one from the list of parts. The interpreter may add its own.
_OWN_REFERENCES = Copy(None, []).count_references()
