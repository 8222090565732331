"""A handler that changes an object from the time of the import is an error, wherever the object is kept.

Each program has one kind of object in a random place. Its control only uses an object of its own.
"""

from __future__ import annotations

import os
import random
import textwrap
from typing import NamedTuple

import pytest
from conftest import Project

PRELUDE = """
import collections, contextvars, csv, dataclasses, enum, functools, hashlib, heapq, io, operator, queue, random, re
import threading, types, weakref
from itertools import *
from stormglass import Component, Node, operation

def numbers():
    number = 0
    while True:
        number += 1
        yield number

def delegating():
    yield from range(99)

def silent():
    for _ in repeat(None, 99):
        yield

def captured():
    number = 0
    while True:
        yield (lambda: number)
        number += 1

async def ticks():
    for number in range(99):
        yield number

def advanced(iterator, steps):
    for _ in range(steps):
        next(iterator)
    return iterator

class Serial(count):
    pass

class Dice(random.Random):
    pass
"""


class Kind(NamedTuple):
    """An expression for a stateful object, and one that changes the object `x`."""

    create: str
    change: str = "next(x)"


ITERATORS = [
    *(f"iter({items})" for items in ["range(9)", "range(2**70)", "[1, 1]", "(1, 1)", "'aa'", "b'aa'", "{1, 2}"]),
    *(f"iter({items})" for items in ["{1: 1, 2: 1}.values()", "collections.deque([1, 1])"]),
    "iter(count().__next__, None)",
    "reversed([1, 1])",
    "map(str, count())",
    "filter(None, count())",
    "zip(repeat(1), count())",
    "enumerate(repeat(1))",
    "count(0.5)",
    "cycle([1, 2])",
    "advanced(cycle([1, 2]), 5)",
    "repeat(1, 9)",
    "islice(repeat(1), 9)",
    "advanced(chain([1, 1, 1], [2]), 1)",
    "accumulate(repeat(1))",
    "product('ab', repeat=3)",
    "permutations('abc')",
    "groupby('abc')",
    "tee(count())[0]",
    "re.finditer('a', 'aaa')",
    "csv.reader(['a', 'a'])",
    "open(__file__)",
    "io.StringIO('a\\na')",
    "Serial()",
    "numbers()",
    *(f"advanced({generator}(), 2)" for generator in ["numbers", "delegating", "silent", "captured"]),
    "advanced((0 for _ in repeat(0, 9)), 2)",
    "advanced(heapq.merge([1, 1, 1], [1, 1]), 2)",
]
KINDS = [
    *map(Kind, ITERATORS),
    Kind("ticks()", "next(x.__anext__(), None)"),
    Kind("count().__next__", "x()"),
    Kind("numbers().__next__", "x()"),
    Kind("[1, 2].pop", "x()"),
    Kind("random.Random(1).random", "x()"),
    Kind("Dice(1).choice", "x('ab')"),
    Kind("functools.partial(next, count())", "x()"),
    Kind("functools.lru_cache(0)(count().__next__)", "x()"),
    Kind("operator.methodcaller('__call__', count())", "x(next)"),
    Kind("collections.defaultdict(count().__next__)", "x.default_factory()"),
    Kind("collections.OrderedDict(a=1, b=2)", "x.move_to_end('a')"),
    Kind("{'a': 1, 'b': 2}", "x.update(a=x.pop('a'))"),
    Kind("{count(): 1}", "next(*x)"),
    Kind("{1: []}.values()", "[*x][0].append(1)"),
    Kind("types.MappingProxyType({1: []})", "x[1].append(1)"),
    Kind("memoryview(bytearray(1))", "operator.setitem(x, 0, 1)"),
    Kind("io.BytesIO()", "x.write(b'a')"),
    Kind("hashlib.sha256()", "x.update(b'a')"),
    Kind("hashlib.shake_128()", "x.update(b'a')"),
    Kind("queue.SimpleQueue()", "x.put(1)"),
    Kind("threading.Lock()", "x.acquire()"),
    Kind("threading.Event()", "x.set()"),
    Kind("threading.local()", "setattr(x, 'a', 1)"),
    Kind("contextvars.ContextVar('a')", "x.set(1)"),
    Kind("weakref.WeakSet()", "x.add(Node)"),
]


class Place(NamedTuple):
    """The statements that keep the value of `make()`, and an expression for that value."""

    keep: str
    find: str


PLACES = [
    Place("KEPT = make()", "KEPT"),
    Place("_kept_ = make()", "_kept_"),
    Place("TABLE = {'rows': [(make(),)]}", "TABLE['rows'][0][0]"),
    Place("class Holder:\n    kept = [make()]", "Holder.kept[0]"),
    Place("class Holder(type('Base', (), {'kept': [make()]})):\n    pass", "Holder.kept[0]"),
    Place("HOLDER = types.SimpleNamespace(kept=make())", "HOLDER.kept"),
    Place("def get(kept=make()):\n    return kept", "get()"),
    Place("get = (lambda kept: lambda: kept)(make())", "get()"),
    Place("get = functools.partial(lambda kept: kept, kept=make())", "get()"),
    Place("get = {1: make()}.get", "get(1)"),
    Place("get = functools.cache(make)", "get()"),
    Place("class Holder:\n    kept = property(lambda _, kept=make(): kept)", "Holder().kept"),
    Place("class Holder(enum.Enum):\n    KEPT = [make()]", "Holder.KEPT.value[0]"),
    Place(
        "@dataclasses.dataclass\nclass Entry:\n    kept: list = dataclasses.field(default_factory=[make()].copy)",
        "Entry().kept[0]",
    ),
    Place("class Part(Node):\n    kept = None\nPART = Component(Part, kept=make())", "PART.settings['kept']"),
]

NODE = """
class Student(Node):
    @operation
    def go(self):
        x = {find}
        {change}
"""


def write(project: Project, definitions: str, handler: Kind, is_in_helper: bool = False) -> None:
    """Writes a program whose only operation evaluates and changes an object."""
    node = NODE.format(find=handler.create, change=handler.change)
    if is_in_helper:
        project.write("helper.py", f"{PRELUDE}\n{definitions}\n")
        project.write("node.py", f"from helper import *\n{node}".replace("x = _", "import helper; x = helper._"))
    else:
        project.write("node.py", f"{PRELUDE}\n{definitions}\n{node}")
    workload = 'workload: [(at: "1ms", node: All, do: Go)], expect: ["eventually termination within 1s"]'
    project.scenario(workload, protocol='"node.py:Student"')


def check(project: Project, kind: Kind, place: Place, is_in_helper: bool) -> None:
    definitions = f"def make():\n    return {kind.create}\n{place.keep}"
    write(project, definitions, Kind(place.find, kind.change), is_in_helper)
    project.run("stormglass run s.ron", 3, "which all nodes and all runs share")
    write(project, definitions, Kind(f"{place.find}; x = make()", kind.change), is_in_helper)
    project.run("stormglass run s.ron", 0, "PASS")


@pytest.mark.parametrize("kind", KINDS, ids=lambda kind: kind.create)
def test_every_kind_of_state_is_shared(project: Project, kind: Kind) -> None:
    rng = random.Random(kind.create)
    check(project, kind, rng.choice(PLACES), rng.random() < 0.3)


@pytest.mark.parametrize("place", PLACES, ids=lambda place: place.find)
def test_every_place_is_shared(project: Project, place: Place) -> None:
    rng = random.Random(place.keep)
    check(project, rng.choice(KINDS), place, rng.random() < 0.3)


def test_an_installed_protocol_shares_its_state(project: Project, monkeypatch: pytest.MonkeyPatch) -> None:
    write(project, "", Kind("self", "pass"))
    project.write("site-packages/library/counter.py", "import itertools\nSERIALS = itertools.count()\n")
    node = NODE.format(find="counter.SERIALS", change="next(x)")
    project.write("site-packages/library/__init__.py", f"{PRELUDE}\nfrom . import counter\n{node}")
    project.write("node.py", "import library\n\nclass Student(library.Student):\n    pass\n")
    monkeypatch.setenv("PYTHONPATH", str(project.path / "site-packages"), prepend=os.pathsep)
    project.run("stormglass run s.ron", 3, "which all nodes and all runs share")


@pytest.mark.parametrize("kind", [Kind("numpy.zeros(3)", "x += 1"), Kind("numpy.random.default_rng(1)", "x.random()")])
def test_arrays_and_generators_of_numpy_are_shared(project: Project, kind: Kind) -> None:
    pytest.importorskip("numpy")
    check(project, kind, Place("import numpy\nKEPT = make()", "KEPT"), is_in_helper=False)


@pytest.mark.parametrize("create", ["count()", "iter(range(9))", "cycle([1, 2])"])
def test_iterators_are_shared_in_an_interpreter_without_ctypes(project: Project, create: str) -> None:
    place = Place("import sys\nsys.modules['ctypes'] = None\nKEPT = make()", "KEPT")
    check(project, Kind(create), place, is_in_helper=False)


def test_the_caches_and_logs_of_the_standard_library_are_not_state(project: Project) -> None:
    definitions = """
        import decimal, fractions, ipaddress, json, logging, pathlib, string, struct, sys, typing
        from random import choice, random as uniform
        from time import monotonic

        LOG, OUT, FILE = logging.getLogger("node"), sys.stdout, open("debug.log", "w")
        debug, say, match = LOG.debug, functools.partial(print, file=sys.stderr), re.compile("a").match
        PATH, NETWORK, HALF = pathlib.Path("a/b"), ipaddress.ip_network("10.0.0.0/8"), fractions.Fraction(1, 2)
        pack, encode, TEMPLATE = struct.Struct("i").pack, json.JSONEncoder().encode, string.Template("$a")
        LOCK, CONDITION, BASE, CONTEXT = threading.Lock(), threading.Condition(), hashlib.md5(), decimal.Context()
        Rights = enum.Flag("Rights", "READ WRITE")
        with open(__file__) as source:
            FIRST = next(source)

        @functools.singledispatch
        def size(value):
            return 1

        class Sizes:
            @functools.singledispatchmethod
            def size(self, value):
                return 1

        @functools.cache
        def handler(node):
            return node.go

        def use(node):
            debug("a"), LOG.warning("a"), say("a"), OUT.write("a\\n"), FILE.write("a"), FILE.flush()
            choice("ab"), uniform(), monotonic(), match("a"), pack(1), encode([1]), TEMPLATE.substitute(a=1)
            str(PATH), hash(PATH), NETWORK.broadcast_address, hash(HALF), CONTEXT.divide(1, 3)
            Rights.READ | Rights.WRITE, size(1), Sizes().size(1), typing.List[Rights]
            with LOCK, CONDITION:
                BASE.copy().update(b"a")
            handler(node)
            node.serial = count()
            next(node.serial)
        """
    write(project, textwrap.dedent(definitions), Kind("self", "use(x)"))
    project.run("stormglass run s.ron --check-determinism", 0, "PASS")
