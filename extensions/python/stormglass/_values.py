"""Copies values with `marshal`, which is written in C. `marshal.rs` is the other side.

A value travels as data, and its receiver rebuilds it with the classes of its own `Namespace`. A value that `marshal`
lacks is packed as a triple that starts with an ellipsis:

* `(..., "Entry", {"term": 1})` is an instance of a class. The field `""` has the contents of a collection, such as a
  `Counter`.
* `(..., "Role.LEADER", {"#value": 2})` is a member of an enum. Reports show its name, but the receiver selects its own
  member by the value, as with `pickle` and `json`. Only a member whose value is some other object travels by name.
* `(..., set(), [a, b])` is a set of such values, which are not hashable while they are packed. It can also be a
  frozenset, or a dictionary whose keys and values alternate.
* `(..., 1000, "a")` is a string with 1,000 bytes of padding.
"""

from __future__ import annotations

import builtins
import contextlib
import dataclasses
import datetime
import functools
import sys
import uuid
from collections import Counter, OrderedDict, UserDict, UserList, defaultdict, deque
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from enum import Enum, Flag
from marshal import dumps, loads
from types import FunctionType, MemberDescriptorType, ModuleType, SimpleNamespace
from typing import Any

DEPTH_MAX = 24

PACKED = b"(\3\0\0\0."
"""The start of a packed value. Other data can contain these bytes too, which only costs time."""

ENUM_VALUE = "#value"
"""The field with the value of an enum's member. `value.rs` knows it too."""

_SCALARS = frozenset({type(None), bool, int, float, str, bytes})
_are_scalar = _SCALARS.issuperset

# The built-in bases of a value, each with the type in which its contents travel. A subclass precedes its base.
_CONTENTS: dict[Any, Any] = {
    **dict.fromkeys([OrderedDict, dict], dict),
    **dict.fromkeys([deque, list], list),
    **dict.fromkeys([bytearray, bytes], bytes),
    **{it: it for it in (tuple, set, frozenset, str, int, float)},
}
_COLLECTIONS = (Counter, OrderedDict, defaultdict, deque, bytearray, SimpleNamespace)
# The factories of a `defaultdict`. One travels as its result.
_FACTORIES = (*_CONTENTS, bool, Counter)
# The other classes of the standard library from which a value can derive, and the modules of further ones.
_BASES = (object, UserDict, UserList, *_CONTENTS, *_COLLECTIONS)
_BASE_MODULES = ("abc", "collections.abc", "enum", "typing")

# The other values of the standard library, each with its constructor and a function for its fields.
_STANDARD: dict[type, tuple[Callable[..., Any], Callable[[Any], dict[str, Any]]]] = {
    uuid.UUID: (uuid.UUID, lambda it: {"hex": str(it)}),
    datetime.datetime: (
        lambda at, fold=0: datetime.datetime.fromisoformat(at).replace(fold=fold),
        lambda it: _datetime_fields(it),
    ),
    datetime.date: (lambda at: datetime.date.fromisoformat(at), lambda it: {"at": it.isoformat()}),
    datetime.timedelta: (datetime.timedelta, lambda it: {"microseconds": it // datetime.timedelta.resolution}),
    range: (
        lambda start, stop, step: range(start, stop, step),
        lambda it: {"start": it.start, "stop": it.stop, "step": it.step},
    ),
}

DICTIONARIES: tuple[type[dict[Any, Any]], ...] = (dict,)
"""The built-in mappings. Python 3.15 adds `frozendict`, which is no subclass of `dict`."""

_frozendict: Any = getattr(builtins, "frozendict", None)
if _frozendict:
    DICTIONARIES += (_frozendict,)
    _STANDARD[_frozendict] = (lambda **fields: _frozendict(fields[""]), lambda value: {"": dict(value)})

names: dict[type, str] = {}
"""The classes whose instances are values, each with the shortest name that identifies it."""

# The name and the fields of each dataclass whose instances usually have exactly those attributes.
_layouts: dict[type, tuple[str, tuple[str, ...]]] = {}

# Whether every value is inspected in Python, because `marshal` would turn the program's arrays into bytes.
inspects_all = False


class Peers(Sequence[int]):
    """All nodes except one. It behaves like a tuple, but its size does not depend on the number of nodes."""

    __slots__ = ("_nodes", "_own")

    def __init__(self, nodes: Sequence[int], own: int) -> None:
        self._nodes, self._own = nodes, nodes.index(own)

    def __len__(self) -> int:
        return len(self._nodes) - 1

    def __getitem__(self, index: Any) -> Any:
        if isinstance(index, slice):
            return tuple(self)[index]
        position = range(len(self._nodes) - 1)[index]
        return self._nodes[position + (position >= self._own)]

    def __iter__(self) -> Iterator[int]:
        return iter((*self._nodes[: self._own], *self._nodes[self._own + 1 :]))

    def __contains__(self, node: object) -> bool:
        return node in self._nodes and node != self._nodes[self._own]

    def __eq__(self, other: object) -> bool:
        return tuple(self) == (tuple(other) if isinstance(other, Peers) else other)

    def __hash__(self) -> int:
        return hash(tuple(self))

    def __add__(self, other: tuple[int, ...]) -> tuple[int, ...]:
        return tuple(self) + other

    def __radd__(self, other: tuple[int, ...]) -> tuple[int, ...]:
        return other + tuple(self)

    def __repr__(self) -> str:
        return repr(tuple(self))


def is_record_class(value: Any) -> bool:
    """Returns whether a value is a dataclass, a class of named tuples or an enum."""
    # Before Python 3.11, an alias such as `list[int]` is an instance of `type`, but not a class.
    if not issubclass(type(value), type):
        return False
    is_named_tuple = issubclass(value, tuple) and hasattr(value, "_fields")
    return is_named_tuple or issubclass(value, Enum) or dataclasses.is_dataclass(value)


def _classes_in(module: ModuleType, own_modules: Collection[str]) -> list[type]:
    """Returns the user's classes of values that a module defines or imports, including those nested in a class."""
    classes = [it for it in vars(module).values() if issubclass(type(it), type)]
    for cls in classes:
        nested = [it for it in vars(cls).values() if issubclass(type(it), type)]
        classes += [it for it in nested if it.__qualname__.startswith(f"{cls.__qualname__}.")]

    def is_own(cls: type) -> bool:
        # Before Python 3.12, `make_dataclass` does not record its caller.
        return cls.__module__ in own_modules or (cls.__module__ == "types" and dataclasses.is_dataclass(cls))

    def is_data(cls: type) -> bool:
        return all(is_own(it) or it in _BASES or it.__module__ in _BASE_MODULES for it in cls.__mro__)

    return [it for it in dict.fromkeys(classes) if is_own(it) and is_data(it)]


def _full_name(cls: type) -> str:
    return f"{cls.__module__}:{cls.__qualname__}"


def register(modules: Sequence[ModuleType]) -> None:
    """Names the classes of the user's modules, whose instances can then be encoded."""
    own_modules = {it.__name__ for it in modules}
    found = dict.fromkeys(cls for module in modules for cls in _classes_in(module, own_modules))
    counts = Counter(it.__name__ for it in [*found, *_COLLECTIONS, *_STANDARD])
    names.update({it: it.__name__ for it in _COLLECTIONS})
    for cls in found:
        names[cls] = cls.__name__ if counts[cls.__name__] == 1 else _full_name(cls)
        if dataclasses.is_dataclass(cls) and _has_only_a_dict(cls):
            _layouts[cls] = (names[cls], tuple(it.name for it in dataclasses.fields(cls)))


@functools.cache
def slots(kind: Any) -> list[tuple[str, Any]]:
    """Returns the names and the descriptors of the slots that a class and its bases declare."""
    classes = [it for it in kind.__mro__ if "__slots__" in vars(it) and not it.__module__.startswith("stormglass.")]
    return [(name, it) for cls in classes for name, it in vars(cls).items() if isinstance(it, MemberDescriptorType)]


def attributes(value: Any) -> dict[str, Any]:
    """Returns the attributes of an instance, including those in slots."""
    found = dict(getattr(value, "__dict__", {}))
    for name, slot in slots(value.__class__):
        with contextlib.suppress(AttributeError):
            found[name] = slot.__get__(value)
    return found


@functools.cache
def _base_of(cls: Any) -> Any:
    """Returns the built-in type that holds the contents of a class's instances, if there is one."""
    return next((it for it in _CONTENTS if issubclass(cls, it)), None)


def _has_only_a_dict(cls: Any) -> bool:
    is_plain = _base_of(cls) is None and not slots(cls) and not issubclass(cls, (Enum, SimpleNamespace))
    return is_plain and cls.__dictoffset__ != 0


def fields_of(value: Any) -> dict[str, Any]:
    """Returns the data of an instance of a class in `names`.

    Raises:
        TypeError: The value is a `defaultdict` whose factory is not a standard type.
    """
    cls: Any = type(value)
    if isinstance(value, Enum):
        return {"value": value.value} if isinstance(value, Flag) else {"name": value.name, **_enum_value(value)}
    own = attributes(value)
    if isinstance(value, tuple) and hasattr(cls, "_fields"):
        fields = dict(zip(cls._fields, tuple.__iter__(value)))
    else:
        fields = {} if _base_of(cls) is None else _contents(value, _base_of(cls))
    if dataclasses.is_dataclass(value):
        # A field can have only its default, or be unset.
        for name in (it.name for it in dataclasses.fields(value) if hasattr(value, it.name)):
            fields[name] = getattr(value, name)
    for name, item in own.items():
        if name != "__orig_class__" and not isinstance(getattr(cls, name, None), functools.cached_property):
            fields.setdefault(name, item)
    return fields


def _enum_value(member: Enum) -> dict[str, Any]:
    """Returns the field with the value of a member, if that is a scalar or a tuple of scalars."""
    value = member._value_  # A class can override `value`.
    parts = value if type(value) is tuple else [value]
    return {ENUM_VALUE: value} if _are_scalar(map(type, parts)) else {}


def _contents(value: Any, base: Any) -> dict[str, Any]:
    """Returns the fields of a collection or a scalar. It calls no method that a subclass overrides."""
    if hasattr(base, "__getnewargs__"):
        return {"": base.__getnewargs__(value)[0]}
    fields: dict[str, Any] = {
        "": _CONTENTS[base](base.items(value) if isinstance(value, dict) else base.__iter__(value))
    }
    if isinstance(value, deque) and value.maxlen is not None:
        fields["maxlen"] = value.maxlen
    if isinstance(value, defaultdict) and value.default_factory is not None:
        if value.default_factory not in _FACTORIES:
            raise TypeError(
                "a defaultdict can leave a node only if its factory is a standard type such as `list`; pass `dict(..)`"
            )
        fields["default_factory"] = value.default_factory()
    return fields


def build(cls: Any, fields: dict[str, Any]) -> Any:
    """Reverses `fields_of`. Like `copy.deepcopy`, it does not call `__init__`."""
    if issubclass(cls, Enum):
        if ENUM_VALUE in fields:
            return cls(fields[ENUM_VALUE])
        return cls[fields["name"]] if "name" in fields else cls(fields["value"])
    if issubclass(cls, tuple) and hasattr(cls, "_fields"):
        known = {**cls._field_defaults, **fields}
        if missing := [it for it in cls._fields if it not in known]:
            raise TypeError(f"the received `{cls.__name__}` lacks the field `{missing[0]}`")
        value: Any = tuple.__new__(cls, [known.pop(it) for it in cls._fields])
        fields = known
    elif _base_of(cls) is not None:
        fields = dict(fields)
        value = _build_contents(cls, _base_of(cls), fields)
    else:
        value = (SimpleNamespace if issubclass(cls, SimpleNamespace) else object).__new__(cls)
    descriptors = dict(slots(cls))
    fields = {**fields, **{it.name: _default(cls, it) for it in _initialized(cls) if it.name not in fields}}
    for name, item in fields.items():
        if name in descriptors:
            descriptors[name].__set__(value, item)
        elif hasattr(value, "__dict__"):
            vars(value)[name] = item
        else:
            raise TypeError(f"the received `{cls.__name__}` has the field `{name}`, which this node's class lacks")
    return value


@functools.cache
def _initialized(cls: Any) -> list[dataclasses.Field[Any]]:
    """Returns the fields that the constructor of a class assigns, if it is a dataclass."""
    return [it for it in dataclasses.fields(cls) if it.init] if dataclasses.is_dataclass(cls) else []


def _default(cls: Any, field: dataclasses.Field[Any]) -> Any:
    """Returns the value of a field that the sender's version of a dataclass lacks."""
    if field.default_factory is not dataclasses.MISSING:
        return field.default_factory()
    if field.default is dataclasses.MISSING:
        raise TypeError(f"the received `{cls.__name__}` lacks the field `{field.name}`")
    return field.default


def _build_contents(cls: Any, base: Any, fields: dict[str, Any]) -> Any:
    """Reverses `_contents`, and removes its fields."""
    contents = fields.pop("", None)
    if type(contents) is not _CONTENTS[base]:
        raise TypeError(f"the received `{cls.__name__}` is not a {base.__name__}")
    value = base.__new__(cls, contents)
    if base is deque:
        deque.__init__(value, contents, fields.pop("maxlen", None))
    elif base is OrderedDict:
        for key, item in contents.items():
            OrderedDict.__setitem__(value, key, item)
    elif base in (dict, list, set, bytearray):
        base.__init__(value, contents)
    if isinstance(value, defaultdict) and type(fields.get("default_factory")) in _FACTORIES:
        value.default_factory = type(fields.pop("default_factory"))
    return value


def _datetime_fields(value: datetime.datetime) -> dict[str, Any]:
    if value.tzinfo is not None and type(value.tzinfo) is not datetime.timezone:
        raise TypeError("a datetime can leave a node only with a fixed offset; pass `astimezone(timezone.utc)`")
    return {"at": value.isoformat(), **({"fold": 1} if value.fold else {})}


def encode(value: Any) -> bytes:
    """Returns a copy of a value.

    Raises:
        TypeError: The value has a part that would not keep its type.
        ValueError: The value is nested too deeply.
    """
    if not inspects_all:
        try:
            return dumps(value, 2)
        except ValueError:
            pass
    return dumps(_pack(value, 0), 2)


def _pack(value: Any, depth: int) -> Any:
    kind = type(value)
    if kind in _SCALARS:
        return value
    if depth == DEPTH_MAX:
        raise ValueError(f"this value contains itself, or is nested more than {DEPTH_MAX} levels deep")
    depth += 1
    if kind in _layouts and tuple(fields := value.__dict__) == (layout := _layouts[kind])[1]:
        if _are_scalar(map(type, fields.values())):
            return (..., layout[0], fields)
        name = layout[0]
    elif kind is list or kind is tuple:
        return value if _are_scalar(map(type, value)) else kind([_pack(it, depth) for it in value])
    elif kind is dict and _are_scalar(map(type, value)):
        return {key: _pack(item, depth) for key, item in value.items()}
    elif kind is dict:
        return (..., {}, [_pack(it, depth) for entry in value.items() for it in entry])
    elif kind is set or kind is frozenset:
        return value if _are_scalar(map(type, value)) else _pack_set(value, depth)
    elif kind is Peers:
        return tuple(value)
    elif kind not in names:
        name, fields = _standard_fields(value)
    elif isinstance(value, Enum) and not isinstance(value, Flag):
        return (..., f"{names[kind]}.{value.name}", _enum_value(value))
    else:
        name, fields = names[kind], fields_of(value)
    return (..., name, {field: _pack(item, depth) for field, item in fields.items()})


def _pack_set(value: Any, depth: int) -> Any:
    items = [_pack(it, depth) for it in value]
    if len({dumps(it, 2) for it in items}) < len(items):
        raise TypeError("a set of distinct objects with equal attributes cannot leave a node; use a list")
    return (..., type(value)(), items)


def _standard_fields(value: Any) -> tuple[str, dict[str, Any]]:
    """Returns the name and the fields of a value in `_STANDARD`, and rejects any other."""
    kind = type(value)
    for standard, (_, fields) in _STANDARD.items():
        # The simulator replaces the classes that can read the clock with subclasses.
        if kind is standard or (issubclass(kind, standard) and kind.__module__ in ("datetime", "stormglass._virtual")):
            return standard.__name__, fields(value)
    raise TypeError(
        f"a value of type {kind.__name__} cannot leave a node; use the built-in scalars and collections, or a class "
        "that you define at the top of a file, and that derives from no other class of a library"
    )


def _imports(module: ModuleType) -> Iterator[str]:
    """Yields the names of the modules that a module has imported, or from which it has imported something."""
    for value in vars(module).values():
        if isinstance(value, ModuleType):
            yield value.__name__
        elif isinstance(value, FunctionType):
            yield value.__module__
        else:
            yield from (it.__module__ for it in (value if issubclass(type(value), type) else type(value)).__mro__)


class Namespace:
    """The classes with which one receiver rebuilds values. A name selects one of them, or a standard value."""

    def __init__(
        self, files: Iterable[ModuleType] = (), modules: Iterable[ModuleType] = (), versions: Iterable[ModuleType] = ()
    ) -> None:
        """Collects the classes of some files and of their imports. A nearer class has precedence.

        Args:
            files: The receiver's files, nearest first.
            modules: All modules of the user.
            versions: The files that can be versions of each other. A nearer class replaces their class of that name.
        """
        own_modules, replaceable = {it.__name__ for it in modules}, {it.__name__ for it in versions}
        self._classes: dict[str, type | None] = {}
        visited: set[str] = set()
        for file in files:
            tier = [file]
            while tier:
                visited.update(it.__name__ for it in tier)
                self._add([cls for it in tier for cls in _classes_in(it, own_modules)], replaceable)
                imported = dict.fromkeys(name for it in tier for name in _imports(it))
                tier = [sys.modules[it] for it in imported if it in own_modules and it not in visited]
        self._builders: dict[str, Callable[[dict[str, Any]], Any]] = {}
        # The classes whose instances can adopt the dictionary of their fields, each with its required fields.
        self._plain_classes: dict[str, tuple[type, frozenset[str]]] = {}

    def _add(self, classes: list[type], replaceable: set[str]) -> None:
        """Adds classes that are equally near. A name that two of them share selects neither."""
        nearer = dict(self._classes)
        for cls in dict.fromkeys(classes):
            in_any_module = f":{cls.__qualname__}"
            replacement = nearer.get(in_any_module) if cls.__module__ in replaceable else None
            self._classes.setdefault(_full_name(cls), replacement or cls)
            for name in (cls.__name__, in_any_module):
                if name not in nearer:
                    self._classes[name] = None if name in self._classes else cls

    def find(self, name: str) -> type | None:
        """Returns the user's class for a name, which may have the module of another version."""
        _, colon, qualified = name.partition(":")
        return self._classes.get(name) or self._classes.get(colon + qualified)

    def build(self, name: str, fields: dict[str, Any]) -> Any:
        """Returns the value with this name and these fields.

        Raises:
            TypeError: No class has that name, or the fields do not fit.
            ValueError: An enum has no member with that value.
        """
        if name not in self._builders:
            builder = self._find_builder(name)
            if builder is None:
                return self.build_unknown(name, fields)
            self._builders[name] = builder
        return self._builders[name](fields)

    def build_unknown(self, name: str, fields: dict[str, Any]) -> Any:
        """Handles a name that selects nothing."""
        raise TypeError(f"this node cannot rebuild a `{name}`, because its own files neither define nor import that")

    def _find_builder(self, name: str) -> Callable[[dict[str, Any]], Any] | None:
        for standard, (construct, _) in _STANDARD.items():
            if standard.__name__ == name:
                return functools.partial(_construct, construct)
        prefix, _, member = name.rpartition(".")
        if (enum := self.find(prefix)) is not None and issubclass(enum, Enum):
            return lambda fields: build(enum, {"name": member, **fields})
        cls = next((it for it in _COLLECTIONS if it.__name__ == name), None) or self.find(name)
        if cls is None:
            return None
        if _has_only_a_dict(cls):
            self._plain_classes[name] = (cls, frozenset(it.name for it in _initialized(cls)))
        return functools.partial(build, cls)

    def decode(self, data: bytes) -> Any:
        """Reverses `encode`. The bytes must come from this package or from the simulator's encoder."""
        return self.unpack(loads(data)) if PACKED in data else loads(data)

    def unpack(self, value: Any) -> Any:
        """Rebuilds the packed parts of a value."""
        kind = type(value)
        if kind in _SCALARS:
            return value
        if kind is dict:
            keys = value if _are_scalar(map(type, value)) else self._unpack_all(value)
            return dict(zip(keys, self._unpack_all(value.values())))
        if kind is not tuple or not value or value[0] is not ...:
            return value if _are_scalar(map(type, value)) else kind(self._unpack_all(value))
        _, head, body = value
        if type(head) is str:
            return self.build(head, self.unpack(body))
        if type(head) is int:
            return body + "\0" * head
        items = self._unpack_all(body)
        return dict(zip(items[::2], items[1::2])) if type(head) is dict else type(head)(items)

    def _unpack_all(self, items: Iterable[Any]) -> list[Any]:
        """Unpacks some values. A table of dataclasses is common, so their case calls no Python function."""
        values: list[Any] = []
        classes = self._plain_classes
        new, set_attribute = object.__new__, object.__setattr__
        for item in items:
            is_record = type(item) is tuple and item and item[0] is ... and type(item[1]) is str
            if is_record and item[1] in classes:
                (cls, required), fields = classes[item[1]], item[2]
                if fields.keys() >= required and _are_scalar(map(type, fields.values())):
                    values.append(new(cls))
                    set_attribute(values[-1], "__dict__", fields)
                    continue
            values.append(item if type(item) in _SCALARS else self.unpack(item))
        return values


def _construct(constructor: Callable[..., Any], fields: dict[str, Any]) -> Any:
    return constructor(**fields)
