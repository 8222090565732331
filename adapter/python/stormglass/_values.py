"""Converts values to and from the representation in `value.rs`."""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterable, Mapping
from typing import Any

DEPTH_MAX = 24

_TAGS: dict[type, str] = {list: "List", tuple: "Tuple", set: "Set", frozenset: "FrozenSet"}
_FLOAT, _BITS = struct.Struct("<d"), struct.Struct("<Q")


def pack(value: Any, depth: int = 0) -> Any:
    """Returns a copy of a value that JSON can represent without losing its types.

    Raises:
        TypeError: The value has a part that is not of a built-in type.
        ValueError: The value is nested too deeply.
    """
    kind = type(value)
    if kind is str:
        if not value.isascii():
            value.encode()  # Rejects unpaired surrogates while the sender's frame is on the stack.
        return {"Str": value}
    if kind is int:
        if -(2**63) <= value < 2**63:
            return {"Int": value}
        return {"Long": list(value.to_bytes(value.bit_length() // 8 + 1, "big", signed=True))}
    if value is None:
        return "None"
    if kind is bool:
        return {"Bool": value}
    if kind is float:
        return {"Float": _BITS.unpack(_FLOAT.pack(value))[0]}
    if kind is bytes:
        return {"Bytes": list(value)}
    if depth == DEPTH_MAX:
        raise ValueError(f"this value contains itself, or is nested more than {DEPTH_MAX} levels deep")
    if kind in _TAGS:
        return {_TAGS[kind]: [pack(item, depth + 1) for item in value]}
    if isinstance(value, dict):
        return {"Dict": [(pack(key, depth + 1), pack(item, depth + 1)) for key, item in value.items()]}
    raise TypeError(
        f"a value of type {kind.__name__} cannot leave a node; "
        "convert it to None, bool, int, float, str, bytes, list, tuple, set or dict"
    )


def pack_fields(fields: Mapping[str, Any]) -> list[tuple[str, Any]]:
    """Packs keyword arguments."""
    return [(name, pack(value)) for name, value in fields.items()]


_UNPACKERS: dict[str, Callable[[Any], Any]] = {
    "Long": lambda digits: int.from_bytes(digits, "big", signed=True),
    "Float": lambda bits: _FLOAT.unpack(_BITS.pack(bits))[0],
    "Bytes": bytes,
    "List": lambda items: list(map(unpack, items)),
    "Tuple": lambda items: tuple(map(unpack, items)),
    "Set": lambda items: set(map(unpack, items)),
    "FrozenSet": lambda items: frozenset(map(unpack, items)),
    "Dict": lambda entries: {unpack(key): unpack(item) for key, item in entries},
}


def unpack(packed: Any) -> Any:
    """Reverses `pack`."""
    if packed == "None":
        return None
    ((tag, contents),) = packed.items()
    return _UNPACKERS[tag](contents) if tag in _UNPACKERS else contents


def unpack_fields(fields: Iterable[tuple[str, Any]]) -> dict[str, Any]:
    """Reverses `pack_fields`."""
    return {name: unpack(value) for name, value in fields}
