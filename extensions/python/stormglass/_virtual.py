"""Replaces the clocks and the randomness of the standard library with those of the running node.

While a module is imported, the clocks read 0 and the random numbers are the same in every run.
"""

from __future__ import annotations

import datetime
import hashlib
import os
import random
import sys
import threading
import time
import uuid
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any, NoReturn

from . import _step

ASYNCIO_ADVICE = (
    "a node does not run in an `asyncio` event loop; await `self.sleep`, `self.call`, `self.quorum` or `self.until`, "
    "and start a task with `self.spawn`"
)

_PICK_MAX = 2**32 - 1
_WALL, _MONOTONIC = 0, 1
_IMPORT_RANDOM = random.Random(0)
_SEED = random.Random.seed


class NondeterminismError(BaseException):
    """The use of an input that the simulator cannot supply. `except Exception` does not hide it."""


def _pick(count: int) -> int:
    step = _step.current
    if step is None:
        return _IMPORT_RANDOM.randrange(count)
    if step.runtime is not None and step.runtime.generator is not None:
        return step.runtime.generator.randrange(count)
    return step.pick(count)


class SeededRandom(random.Random):
    """A generator whose choices the simulator makes, so that `explore` can enumerate them."""

    def _randbelow(self, n: int) -> int:
        if n <= _PICK_MAX:
            return _pick(n) if n > 1 else 0
        return self.getrandbits(n.bit_length() + 32) % n

    def getrandbits(self, k: int) -> int:
        bits = 0
        for start in range(0, k, 31):
            bits |= _pick(2 ** min(31, k - start)) << start
        return bits

    def random(self) -> float:
        return _pick(_PICK_MAX) / _PICK_MAX

    def seed(self, a: Any = None, version: int = 2) -> None:
        """Gives the running node a separate sequence, which is the same on each node with this seed."""
        if _step.current is None:
            _SEED(_IMPORT_RANDOM, a or 0)
        elif _step.current.runtime is not None:
            _step.current.runtime.generator = None if a is None else random.Random(a)

    def gauss(self, mu: float = 0.0, sigma: float = 1.0) -> float:
        # The inherited method keeps a second sample, which another node would then receive.
        return self.normalvariate(mu, sigma)


RANDOM = SeededRandom(0)


def _urandom(size: int) -> bytes:
    """Returns bytes that differ between nodes, calls and seeds. They take one random choice per incarnation."""
    runtime = None if _step.current is None else _step.current.runtime
    if runtime is None:
        return _IMPORT_RANDOM.randbytes(size)
    salt, count = runtime.entropy or (_step.running().pick(_PICK_MAX), 0)
    runtime.entropy = (salt, count + 1)
    return hashlib.shake_128(f"{runtime.id} {runtime.incarnation} {salt} {count}".encode()).digest(size)


def _nanoseconds(clock: int) -> int:
    return 0 if _step.current is None else _step.current.read_clock(clock)


def _with_default_time(function: Callable[..., Any], position: int, default: Callable[[], Any]) -> Callable[..., Any]:
    """Wraps a function that reads the clock if it has no argument at this position."""

    def wrapper(*arguments: Any) -> Any:
        if arguments[position : position + 1] in [(), (None,)]:
            arguments = (*arguments[:position], default())
        return function(*arguments)

    return wrapper


class _BuiltIn:
    """A function that, like the built-in one that it replaces, does not become a method as a class attribute."""

    def __init__(self, function: Callable[..., Any]) -> None:
        self._function = function

    def __call__(self, *arguments: Any) -> Any:
        return self._function(*arguments)


def _rejecting(message: str) -> Callable[..., NoReturn]:
    def reject(*_: Any, **__: Any) -> NoReturn:
        raise NondeterminismError(message)

    return reject


def _install_clocks() -> None:
    module, originals = vars(time), dict(vars(time))
    for name in ("time", "monotonic", "perf_counter", "process_time", "thread_time"):
        clock = _WALL if name == "time" else _MONOTONIC
        module[name] = lambda clock=clock: _nanoseconds(clock) / 1e9
        module[f"{name}_ns"] = lambda clock=clock: _nanoseconds(clock)
    module["clock_gettime_ns"] = lambda clock: _nanoseconds(_WALL if clock == module["CLOCK_REALTIME"] else _MONOTONIC)
    module["clock_gettime"] = lambda clock: module["clock_gettime_ns"](clock) / 1e9
    for name in ("gmtime", "localtime", "ctime"):
        module[name] = _with_default_time(module[name], 0, time.time)
    module["asctime"] = _with_default_time(time.asctime, 0, time.localtime)
    module["strftime"] = _with_default_time(time.strftime, 1, time.localtime)
    module["sleep"] = _rejecting("`time.sleep` would stop all nodes; use `await self.sleep(..)` or `self.after`")
    module.update({name: _BuiltIn(it) for name, it in module.items() if it is not originals.get(name)})
    vars(os)["times"] = lambda: os.times_result((time.monotonic(), 0, 0, 0, time.monotonic()))

    # The methods of a built-in type cannot be replaced, so a subclass stands in for it.
    class Substitute(type):
        def __instancecheck__(cls, value: Any) -> bool:
            return issubclass(type(value), cls)

        def __subclasscheck__(cls, other: type) -> bool:
            is_substitute = vars(datetime).get(cls.__name__) is cls
            return issubclass(other, cls.__mro__[1]) if is_substitute else super().__subclasscheck__(other)

    today = {"today": classmethod(lambda cls: cls.fromtimestamp(time.time())), "__module__": "datetime"}
    now = {
        "now": classmethod(lambda cls, tz=None: cls.fromtimestamp(time.time(), tz)),
        "utcnow": classmethod(lambda cls: cls.now(datetime.timezone.utc).replace(tzinfo=None)),
    }
    vars(datetime)["date"] = Substitute("date", (datetime.date,), today)
    vars(datetime)["datetime"] = Substitute("datetime", (datetime.datetime,), {**today, **now})


def _install_randomness() -> None:
    for name in random.__all__:
        if name.islower():
            setattr(random, name, getattr(RANDOM, name))
    vars(os)["urandom"] = vars(random)["_urandom"] = _urandom
    vars(os)["getpid"] = lambda: 1 + getattr(_step.current and _step.current.runtime, "id", 0)
    vars(uuid)["uuid1"] = lambda node=None, clock_seq=None: uuid.UUID(bytes=_urandom(16), version=1)

    def seed(self: random.Random, a: Any = None, version: int = 2) -> None:
        _SEED(self, _urandom(16) if a is None else a, version)

    random.Random.seed = seed  # type: ignore[method-assign]


def install() -> None:
    """Replaces the functions whose results differ between runs. Call it before importing the user's code."""
    _install_clocks()
    _install_randomness()
    threading.Thread.start = _rejecting("a thread cannot be simulated; use timers or `self.spawn`")  # type: ignore[method-assign]


def adapt_imported_modules() -> None:
    """Adapts the modules that are too slow to import unless the user's code does."""
    if logging := sys.modules.get("logging"):
        # Every record has a time, but a node depends on it only if the format shows it.
        def peek() -> int:
            return 0 if _step.current is None else _step.current.clocks[_WALL]

        def format_time(*arguments: Any) -> Any:
            _nanoseconds(_WALL)
            return original(*arguments)

        vars(logging)["time"] = SimpleNamespace(**{**vars(time), "time": lambda: peek() / 1e9, "time_ns": peek})
        original, logging.Formatter.formatTime = logging.Formatter.formatTime, format_time
    if asyncio := sys.modules.get("asyncio"):
        asyncio.events.new_event_loop = asyncio.new_event_loop = _rejecting(ASYNCIO_ADVICE)  # type: ignore[attr-defined]
        asyncio.get_event_loop = asyncio.events.get_event_loop = _rejecting(ASYNCIO_ADVICE)  # type: ignore[attr-defined]
