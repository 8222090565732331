"""Detects state that all nodes would share, which makes a run unrepeatable."""

from __future__ import annotations

import functools
import itertools
import os
import random
import sys
from array import array
from collections import deque
from collections.abc import Callable
from copy import copy
from types import CellType, FunctionType, ModuleType
from typing import Any, ClassVar, NoReturn

from . import _output, _step
from ._values import attributes, slots
from ._virtual import NondeterminismError

_STANDARD_LIBRARY = os.path.join(os.path.dirname(os.__file__), "")

# The instances of these modules' classes hold only the user's data.
_CONTAINER_MODULES = frozenset({"types", "queue", "collections", "argparse"})


def is_user_file(path: str | None) -> bool:
    """Returns whether a file belongs to neither Python, an installed package nor this package."""
    if not path or path.startswith(("<", _STANDARD_LIBRARY)):
        return False
    return "site-packages" not in path and "dist-packages" not in path


def user_modules() -> list[ModuleType]:
    """Returns the user's modules, in the order of their imports."""
    modules = list(sys.modules.values())
    return [it for it in modules if isinstance(it, ModuleType) and is_user_file(vars(it).get("__file__"))]


def install() -> None:
    """Watches the results of cached functions. Call it before importing the user's code."""
    lru_cache = functools.lru_cache

    def watching_cache(maxsize: Any = 128, typed: bool = False) -> Any:
        def decorate(function: Any) -> Any:
            is_own = isinstance(function, FunctionType) and is_user_file(function.__code__.co_filename)
            # A cache that a handler creates belongs to one node.
            is_shared = is_own and _step.current is None
            return lru_cache(maxsize, typed)(_record_results(function) if is_shared else function)

        return watching_cache()(maxsize) if callable(maxsize) else decorate

    functools.lru_cache = watching_cache


def _record_results(function: FunctionType) -> Callable[..., Any]:
    """Wraps a cached function, whose results all nodes share."""

    @functools.wraps(function)
    def recording(*arguments: Any, **keywords: Any) -> Any:
        result = _call_pure(function, arguments, keywords)
        if SharedState.current is not None:
            SharedState.current.watch([(f"a cached result of {function.__name__}", result)], None)
        else:
            SharedState.early_results.append((f"a cached result of {function.__name__}", result))
        return result

    return recording


def _call_pure(function: FunctionType, arguments: tuple[Any, ...], keywords: dict[str, Any]) -> Any:
    """Calls a cached function. Later nodes and runs skip the call, so it must have no input and no effect."""

    def reject(_: int = 0) -> NoReturn:
        raise NondeterminismError(
            f"`{function.__name__}` is cached, so it must not read a clock, make a random choice or have an effect"
        )

    step = _step.current
    if step is None:
        return function(*arguments, **keywords)
    _output.flush()
    probe = _step.current = _step.Step(step.clocks, reject)
    if step.runtime is not None:
        probe.runtime = copy(step.runtime)
        probe.runtime.generator = probe.runtime.entropy = None
    try:
        result = function(*arguments, **keywords)
    finally:
        _output.flush()
        _step.current = step
    if probe.effects or True in probe.reads:
        reject()
    return result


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

    def is_unchanged(self) -> bool:
        """Returns whether nothing has changed. Otherwise, the other methods check whether a change matters."""
        return len(sys.modules) == self._module_count and _is_equal(self._live, self._saved)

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
        elif type(value) is random.Random:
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
