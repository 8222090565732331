"""Detects code that would make a run unrepeatable: state that nodes share, real clocks and unseeded randomness."""

from __future__ import annotations

import datetime
import functools
import itertools
import os
import random
import sys
import threading
import time
from array import array
from collections import deque
from collections.abc import Callable
from copy import copy
from types import CellType, FunctionType, ModuleType
from typing import Any, ClassVar

from . import _step
from ._state import attributes, slots

_STANDARD_LIBRARY = os.path.join(os.path.dirname(os.__file__), "")

# The standard library may read clocks and entropy for itself, as `logging` does. These modules pass them on.
_PASSING_MODULES = frozenset({"random", "uuid", "secrets", "datetime", "asyncio.base_events"})

# The instances of these modules' classes hold only the user's data.
_CONTAINER_MODULES = frozenset({"types", "queue", "collections", "argparse"})


class NondeterminismError(BaseException):
    """The use of an input that the simulator does not control. `except Exception` does not hide it."""


def is_user_file(path: str | None) -> bool:
    """Returns whether a file belongs to neither Python, an installed package nor this package."""
    if not path or path.startswith(("<", _STANDARD_LIBRARY)):
        return False
    return "site-packages" not in path and "dist-packages" not in path


def user_modules() -> list[ModuleType]:
    """Returns the user's modules, in the order of their imports."""
    modules = list(sys.modules.values())
    return [it for it in modules if isinstance(it, ModuleType) and is_user_file(vars(it).get("__file__"))]


def _guard(name: str, original: Callable[..., Any], advice: str, position: int = 99) -> Callable[..., Any]:
    def guarded(*arguments: Any, **keywords: Any) -> Any:
        if arguments[position : position + 1] in [(), (None,)]:
            _check_caller(name, advice)
        return original(*arguments, **keywords)

    return guarded


def _check_caller(name: str, advice: str) -> None:
    caller = sys._getframe(2)
    while caller.f_back and caller.f_globals.get("__name__") in _PASSING_MODULES:
        caller = caller.f_back
    path = caller.f_code.co_filename
    is_package = "site-packages" in path or "dist-packages" in path
    # A dataclass calls its default factories from generated code.
    if is_user_file(path) or ((is_package or path == "<string>") and _step.current is not None):
        raise NondeterminismError(f"`{name}` would make the run unrepeatable; {advice}")


def install() -> None:
    """Replaces the functions whose results differ between runs. Call it before importing the user's code."""
    clock, entropy = "use `self.now` or `self.wall_time`", "use `self.random`, as in `self.random.choice(self.peers)`"
    bases = ("time", "monotonic", "perf_counter", "process_time", "thread_time", "clock_gettime")
    clocks = [name for name in dir(time) if name.removesuffix("_ns") in bases]
    draws = [name for name in random.__all__ if name.islower()]
    for owner, names, advice in [
        (time, clocks, clock),
        (time, ["sleep"], "a handler cannot wait, so start a timer with `self.after`"),
        (random, [*draws, "_urandom"], entropy),
        (os, ["urandom"], entropy),
        (os, ["times"], clock),
        (os, ["getpid"], "use `self.id`"),
        (threading.Thread, ["start"], "use timers instead of threads"),
    ]:
        for name in names:
            setattr(
                owner, name, _guard(f"{vars(owner).get('__name__', 'Thread')}.{name}", getattr(owner, name), advice)
            )

    # These functions read the clock if they have no argument at this position.
    for name, position in {"gmtime": 0, "localtime": 0, "ctime": 0, "asctime": 0, "strftime": 1}.items():
        setattr(time, name, _guard(f"time.{name}", getattr(time, name), clock, position))

    seed = random.Random.seed

    def require_seed(self: random.Random, a: Any = None, version: int = 2) -> None:
        if a is None:
            _check_caller("random.Random()", entropy)
        seed(self, a, version)

    random.Random.seed = require_seed  # type: ignore[method-assign]

    lru_cache = functools.lru_cache

    def watching_cache(maxsize: Any = 128, typed: bool = False) -> Any:
        def decorate(function: Any) -> Any:
            is_own = isinstance(function, FunctionType) and is_user_file(function.__code__.co_filename)
            return lru_cache(maxsize, typed)(_record_results(function) if is_own else function)

        return watching_cache()(maxsize) if callable(maxsize) else decorate

    functools.lru_cache = watching_cache

    # The methods of a built-in type cannot be replaced.
    methods = {name: getattr(datetime.datetime, name) for name in ("now", "utcnow", "today")}
    guarded = {name: staticmethod(_guard(f"datetime.{name}", method, clock)) for name, method in methods.items()}
    vars(datetime)["datetime"] = type("datetime", (datetime.datetime,), {**guarded, "__module__": "datetime"})


def _record_results(function: FunctionType) -> Callable[..., Any]:
    """Wraps a cached function, whose results all nodes share."""

    @functools.wraps(function)
    def recording(*arguments: Any, **keywords: Any) -> Any:
        result = function(*arguments, **keywords)
        if SharedState.current is not None:
            SharedState.current.watch([(f"a cached result of {function.__name__}", result)], None)
        else:
            SharedState.early_results.append((f"a cached result of {function.__name__}", result))
        return result

    return recording


class _Reading:
    """Compares an opaque object with an earlier reading of its state."""

    def __init__(self, read: Callable[[], object]) -> None:
        self.read = read

    def __eq__(self, earlier: object) -> bool:
        return self.read() == earlier

    __hash__ = None  # type: ignore[assignment]


class SharedState:
    """The mutable objects that the user's modules and classes hold, which all nodes and runs would share.

    Each object has a shallow copy, so one comparison of two lists detects any change.
    """

    current: ClassVar[SharedState | None] = None
    early_results: ClassVar[list[tuple[str, Any]]] = []

    def __init__(self) -> None:
        self.constants: dict[int, int] = {}
        self._objects: dict[int, Any] = {}
        self._names: list[str] = []
        self._live: list[Any] = []
        self._saved: list[Any] = []
        self._module_count = len(sys.modules)
        self._modules = {it.__name__ for it in user_modules()}
        self.watch([*((it.__name__, it) for it in user_modules()), *self.early_results], self.constants)
        SharedState.current = self

    def find_import(self) -> str | None:
        """Returns the name of a module of the user's that a handler has imported."""
        if len(sys.modules) == self._module_count:
            return None
        self._module_count = len(sys.modules)
        return next((it.__name__ for it in user_modules() if it.__name__ not in self._modules), None)

    def find_change(self) -> str | None:
        """Returns the name of an object that has changed."""
        if _is_equal(self._live, self._saved):
            return None
        for index, (name, live, saved) in enumerate(zip(self._names, self._live, self._saved)):
            if _is_equal([live], [saved]):
                continue
            if not name.endswith("."):
                return name
            # Python itself adds a few special attributes, and binds submodules.
            for key in [*live, *saved]:
                is_special = key.startswith("__") or isinstance(live.get(key), ModuleType)
                if not is_special and not (key in live and key in saved and _is_equal([live[key]], [saved[key]])):
                    return f"{name}{key}"
            self._saved[index] = dict(live)
        return None

    def watch(self, roots: list[tuple[str, Any]], numbers: dict[int, int] | None) -> None:
        """Saves copies of named objects and of those that they hold, and numbers them by their `id`."""
        queue = deque(roots)
        while queue:
            name, value = queue.popleft()
            if id(value) not in self._objects and not isinstance(value, (str, bytes, int, float, type(None))):
                if not isinstance(value, (tuple, frozenset)):
                    self._objects[id(value)] = value
                    if numbers is not None:
                        numbers[id(value)] = len(numbers)
                queue.extend(self._watch(name, value))

    def _add(self, name: str, live: Any, saved: Any) -> None:
        self._names.append(name)
        self._live.append(live)
        self._saved.append(saved)

    def _watch(self, name: str, value: Any) -> list[tuple[str, Any]]:
        """Saves a copy of one object, and returns the objects that it holds."""
        children: list[tuple[str, Any]] = []
        if isinstance(value, (list, set, dict, deque, bytearray, array)):
            self._add(name, value, dict(value) if isinstance(value, dict) else copy(value))
        elif isinstance(value, itertools.count):
            self._add(name, _Reading(value.__repr__), repr(value))
        elif isinstance(value, random.Random) and not isinstance(value, random.SystemRandom):
            self._add(name, _Reading(value.getstate), value.getstate())
        elif isinstance(value, (staticmethod, classmethod)):
            children.append((name, value.__func__))
        if isinstance(value, (list, tuple, set, frozenset, deque, dict)):
            children += [(name, item) for item in (value.values() if isinstance(value, dict) else value)]

        owner = value.__name__ if isinstance(value, ModuleType) else getattr(type(value), "__module__", None)
        if isinstance(value, (type, FunctionType)):
            owner = value.__module__
        if owner not in self._modules and owner not in _CONTAINER_MODULES:
            return children
        if isinstance(value, FunctionType):
            defaults = [*(value.__defaults__ or ()), *(value.__kwdefaults__ or {}).values()]
            children += [(f"a default argument of {name}", it) for it in defaults]
            for variable, cell in zip(value.__code__.co_freevars, value.__closure__ or ()):
                if cell != CellType() and not _is_internal(variable, None):
                    self._add(variable, cell, CellType(cell.cell_contents))
                    children.append((variable, cell.cell_contents))
        if slots(value.__class__):
            self._add(name, _Reading(lambda: attributes(value)), attributes(value))
            children += [(f"{name}.{key}", item) for key, item in attributes(value).items()]
        elif hasattr(value, "__dict__"):
            prefix = f"{value.__name__ if isinstance(value, type) else name}."
            self._add(prefix, vars(value), dict(vars(value)))
            children += [(prefix + key, item) for key, item in vars(value).items() if not _is_internal(key, item)]
        return children


def _is_internal(name: str, value: Any) -> bool:
    """Returns whether an attribute belongs to Python, such as `__builtins__` or the cache of an enum."""
    return name.startswith("_") and name.endswith("_") and not isinstance(value, FunctionType)


def _is_equal(left: list[Any], right: list[Any]) -> bool:
    try:
        return left == right
    except Exception:
        # Identical items are never compared, so an item has been replaced.
        return False
