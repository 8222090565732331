"""A generator of nested values of every supported type, and a node that passes them on."""

import datetime
import enum
import random
import uuid
from collections import Counter, OrderedDict, UserDict, defaultdict, deque
from dataclasses import dataclass, field
from types import SimpleNamespace
from typing import Any, NamedTuple

from stormglass import Node, Safety, operation


@dataclass(frozen=True)
class Box:
    contents: Any


@dataclass
class Defaults:
    name: str
    tags: list = field(default_factory=list)


class Pair(NamedTuple):
    first: Any
    second: Any = 0


class Color(enum.IntEnum):
    RED = 1


class Access(enum.Flag):
    READ = 1
    WRITE = 2


class Plain:
    """Is hashable even if its contents are not."""

    def __init__(self, contents):
        self.contents = contents

    def __eq__(self, other):
        return type(other) is type(self) and self.contents == other.contents

    def __hash__(self):
        return 0


class Slotted:
    __slots__ = ("contents", "unset")
    __init__, __eq__, __hash__ = Plain.__init__, Plain.__eq__, Plain.__hash__


def subclass(base):
    """Returns a subclass whose instances have an attribute, and whose constructor must not be called again."""

    def create(cls, contents):
        value = base.__new__(cls, contents)
        if not base.__hash__:
            base.__init__(value, *([list] if base is defaultdict else []), contents)
        value.label = "own"
        return value

    name = f"Own{base.__name__.title()}"
    globals()[name] = type(name, (base,), {"create": classmethod(create), "__init__": None, "__module__": __name__})
    return globals()[name].create


OWN = {it: subclass(it) for it in (list, tuple, deque, set, frozenset, dict, Counter, OrderedDict, defaultdict)}
OWN.update({it: subclass(it) for it in (int, float, str, bytes)})


class Table(UserDict):
    pass


def generate_value(rng, depth=3, is_hashable=False):
    scalars = [None, True, False, 0, -1, 2**63, -(2**63), 3**90, -(3**90), 0.1, -0.0, float("inf"), 1e-320]
    scalars += ["", "None", 'a"\\\n\0', "é🦀", b"", b"\xff\0", "padded\0\0", ".", 2**31, -(2**31) - 1, 2**64]
    scalars += [Color.RED, Access.READ | Access.WRITE, uuid.UUID(int=7), datetime.timedelta(days=-1, microseconds=1)]
    scalars += [range(0), range(9, 2, -3), *(OWN[type(it)](it) for it in (5, 0.5, "s", b"b"))]
    scalars += [datetime.datetime(2020, 10, 25, 2, 30, fold=1, tzinfo=datetime.timezone.utc), (".git", 1)]
    scalars += [] if is_hashable else [bytearray(b"a")]
    if depth > 0 and rng.random() < 0.3:
        cls = rng.choice([Box, Pair, Plain, Slotted, *([] if is_hashable else [lambda it: SimpleNamespace(a=it)])])
        return cls(generate_value(rng, depth - 1, is_hashable and cls in (Box, Pair)))
    mutable = [list, deque, set, dict, Counter, OrderedDict, defaultdict, Table]
    kind = rng.choice([None, tuple, frozenset, *([] if is_hashable else mutable)])
    if depth == 0 or kind is None:
        return rng.choice(scalars)
    has_keys = is_hashable or kind not in (list, tuple, deque)
    items = [generate_value(rng, depth - 1, has_keys) for _ in range(rng.randrange(4))]
    if issubclass(kind, (dict, Table)):
        items = {key: generate_value(rng, depth - 1) for key in items}
    if kind in OWN and rng.random() < 0.3:
        return OWN[kind](items)
    if kind is defaultdict:
        return defaultdict(rng.choice([None, int, set, Counter]), items)
    return deque(items, rng.choice([None, 5])) if kind is deque else kind(items)


def canonical(value):
    """Returns a structure that is equal only for values with the same types and contents at every depth."""
    if isinstance(value, datetime.datetime):
        return value.isoformat(), value.fold
    if isinstance(value, (enum.Enum, uuid.UUID)):
        return repr(value)
    own = {**getattr(value, "__dict__", {})}
    own.update({it: getattr(value, it) for it in (*Slotted.__slots__, "maxlen") if hasattr(value, it)})
    if isinstance(value, (set, frozenset)):
        contents = sorted(repr(canonical(it)) for it in value)
    elif isinstance(value, (list, tuple, deque, dict)):
        contents = [canonical(it) for it in (value.items() if isinstance(value, dict) else value)]
    else:
        contents = None if isinstance(value, (Box, Plain, Slotted, Table, SimpleNamespace)) else repr(value)
    attributes = {name: canonical(it) for name, it in own.items()}
    return type(value), contents, attributes, getattr(value, "default_factory", None)


def is_faithful(seed, value):
    expected = generate_value(random.Random(seed))
    return value == expected and canonical(value) == canonical(expected)


class Courier(Node):
    """Passes values through a message, a timer, the disk and a restart."""

    links = "Reliable"

    def start(self):
        for (_, seed), value in self.disk.items():
            self.output("recovered", seed=seed, value=value)

    @operation
    def ship(self, first, count):
        for seed in range(first, first + count):
            self.send(1, "parcel", seed=seed, value=generate_value(random.Random(seed)))

    @operation
    def echo(self, value):
        return value

    @operation
    def describe(self, pair: Pair, color: Color, boxes: list[Box]):
        return pair, color, boxes

    def on_parcel(self, sender, seed, value):
        assert is_faithful(seed, value), seed
        self.after(0.001, self.store, seed, value)

    def store(self, seed, value):
        # The key resembles that of a component.
        self.disk["./values", seed] = value


class Faithful(Safety):
    def on_recovered(self, node, seed, value):
        assert is_faithful(seed, value), seed
