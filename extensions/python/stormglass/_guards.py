"""Detects state that all nodes would share, which makes a run unrepeatable."""

from __future__ import annotations

import functools
import os
import sys
from array import array
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from copy import copy
from enum import Enum, EnumMeta
from types import CellType, FunctionType, ModuleType
from typing import Any, ClassVar, NoReturn

from . import _output, _step
from ._opaque import find_reader, hidden_parts
from ._values import DICTIONARIES, attributes, slots
from ._virtual import NondeterminismError
from .node import Node

_STANDARD_LIBRARY = os.path.join(os.path.dirname(os.__file__), "")

# The instances of these modules' classes hold only the user's data.
_CONTAINER_MODULES = frozenset(
    {
        "_thread",
        "_weakrefset",
        "argparse",
        "collections",
        "configparser",
        "graphlib",
        "queue",
        "sched",
        "stormglass._components",
        "threading",
        "types",
        "weakref",
    }
)


def is_user_file(path: str | None) -> bool:
    """Returns whether a file belongs to neither Python, an installed package nor this package."""
    if not path or path.startswith(("<", _STANDARD_LIBRARY)):
        return False
    return "site-packages" not in path and "dist-packages" not in path


def user_modules() -> list[ModuleType]:
    """Returns the user's modules, in the order of their imports."""
    modules = list(sys.modules.values())
    return [it for it in modules if isinstance(it, ModuleType) and is_user_file(vars(it).get("__file__"))]


def _modules_of(classes: Iterable[type]) -> list[ModuleType]:
    """Returns the modules of the packages that define these classes of nodes, even if they are installed."""
    bases = [base for cls in classes for base in cls.__mro__ if issubclass(base, Node)]
    packages = {base.__module__.partition(".")[0] for base in bases} - {__package__}
    modules = list(sys.modules.items())
    return [module for name, module in modules if isinstance(module, ModuleType) and name.partition(".")[0] in packages]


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

    def __init__(self, node_classes: Iterable[type]) -> None:
        self.constants: dict[int, int] = {}
        self._objects: dict[int, Any] = {}
        self._names: list[str] = []
        self._live: list[Any] = []
        self._saved: list[Any] = []
        self._module_count = len(sys.modules)
        modules = {module.__name__: module for module in [*user_modules(), *_modules_of(node_classes)]}
        self._modules = set(modules)
        self.watch([*modules.items(), *self.early_results], self.constants)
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
                is_special = _is_special(key) or isinstance(live.get(key), ModuleType)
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
        if isinstance(value, Node) and hasattr(value, "_context"):
            # A cached result can lead to a running node, as a bound method does. Its state is its own.
            return []
        children = [(name, part) for part in self._watch_contents(name, value)]
        if isinstance(value, ModuleType):
            is_visible = value.__name__ in self._modules
        elif isinstance(value, (type, FunctionType)):
            is_visible = value.__module__ in self._modules
        else:
            owner = type(value).__module__
            is_visible = owner in self._modules or owner in _CONTAINER_MODULES
        if is_visible and isinstance(value, FunctionType):
            children += self._watch_function(name, value)
        if is_visible:
            children += self._watch_attributes(name, value)
            # A class that a function has created may have no name in any module.
            children += [(name, cls) for cls in (type(value), *(value.__bases__ if isinstance(value, type) else ()))]
        return children

    def _watch_contents(self, name: str, value: Any) -> list[Any]:
        """Saves the state that is not in attributes, and returns the objects in it."""
        if isinstance(value, dict):
            self._add(name, value, dict(value))
            if len(value) > 1:
                # Equal dictionaries can differ in their order.
                self._add(name, _Reading(functools.partial(list, value)), list(value))
            return [*value.values(), *value, *hidden_parts(value)]
        if isinstance(value, DICTIONARIES):
            return [*value.values(), *value]
        if isinstance(value, (list, set, deque, bytearray, array)):
            self._add(name, value, copy(value))
        elif read := find_reader(value):
            self._add(name, _Reading(read), read())
        return list(value) if isinstance(value, (list, tuple, set, frozenset, deque)) else hidden_parts(value)

    def _watch_function(self, name: str, function: FunctionType) -> list[tuple[str, Any]]:
        """Saves the variables of a closure, and returns them and the default arguments."""
        defaults = [*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values()]
        children = [(f"a default argument of {name}", default) for default in defaults]
        for variable, cell in zip(function.__code__.co_freevars, function.__closure__ or ()):
            if cell != CellType() and not _is_internal(function, variable, cell.cell_contents):
                self._add(variable, cell, CellType(cell.cell_contents))
                children.append((variable, cell.cell_contents))
        return children

    def _watch_attributes(self, name: str, value: Any) -> list[tuple[str, Any]]:
        """Saves and returns the attributes of a module, a class, a function or an instance."""
        if slots(value.__class__):
            self._add(name, _Reading(lambda: attributes(value)), attributes(value))
            return [(f"{name}.{key}", item) for key, item in attributes(value).items()]
        if not hasattr(value, "__dict__"):
            return []
        prefix = f"{value.__name__ if isinstance(value, type) else name}."
        self._add(prefix, vars(value), dict(vars(value)))
        return [(prefix + key, item) for key, item in vars(value).items() if not _is_internal(value, key, item)]


def _is_special(name: str) -> bool:
    return name.startswith("__") and name.endswith("__")


def _is_internal(owner: Any, name: str, value: Any) -> bool:
    """Returns whether a variable holds data of Python's, such as `__builtins__` or the cache of an enum."""
    if name == "_clear_cache":
        # The method leads to the cache of `functools.singledispatch`.
        return True
    if callable(value) or isinstance(value, (Iterator, staticmethod, classmethod)):
        return False
    is_of_enum = isinstance(owner, (Enum, EnumMeta)) and name.startswith("_") and name.endswith("_")
    return _is_special(name) or (is_of_enum and name != "_value_")


def _is_equal(left: list[Any], right: list[Any]) -> bool:
    try:
        return left == right
    except Exception:
        # Identical items are never compared, so an item has been replaced.
        return False
