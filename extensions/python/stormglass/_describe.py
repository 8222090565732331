"""Imports the user's files, and finds the declarations that `program.rs` reads."""

from __future__ import annotations

import ast
import contextlib
import dataclasses
import functools
import hashlib
import importlib.util
import inspect
import math
import os
import re
import sys
import types
import typing
from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import Enum
from types import ModuleType
from typing import Any

from . import _interpreter, _step, _values
from ._components import Components, Declaration
from ._guards import user_modules
from ._replicas import is_replica
from ._runtime import Blueprint, Handler, Operation, Part
from .invariants import Eventually, Invariant
from .node import Node, snake_case
from .properties import Linearizability, Liveness, Property, Safety, SystemLiveness, Termination, _Routes

# Each link guarantee, with those that it implies.
_LINKS = {
    "FairLoss": (),
    "Stubborn": ("FairLoss",),
    "Reliable": ("FairLoss", "Stubborn"),
    "Logged": ("FairLoss", "Stubborn", "Reliable"),
    "Fifo": ("FairLoss", "Stubborn", "Reliable"),
    "Authenticated": ("FairLoss", "Stubborn", "Reliable"),
}
_RESERVED_SETTINGS = ("links", "node", "groups", "properties", "directory", "busy_timeout")
_PROPERTY_EVENTS = ("request", "response", "crash", "recover", "send")
_PORTS_WITH_TERMINATION = ("Consensus", "Register")
_NESTING_MAX = 16
_CONCRETE_TYPES: dict[Any, type] = {Sequence: list, Iterable: list, Mapping: dict}
_UNIONS = (typing.Union, getattr(types, "UnionType", typing.Union))


class LoadError(Exception):
    """A problem with the user's files that has no traceback."""


class Program:
    """The classes of the nodes, and their properties."""

    def __init__(self, classes: list[str], properties: str | None) -> None:
        """Each class is `FILE`, `FILE:CLASS`, or only the name of a class in the file of the first one."""
        first_path = _split_class(classes[0])[0] or classes[0]
        places = [(first_path, _split_class(classes[0])[1] if first_path.endswith(".py") else "")]
        places += [(path or first_path, name) for path, name in map(_split_class, classes[1:])]
        sys.path[:0] = [*(os.path.dirname(os.path.abspath(path)) for path, _ in places), os.getcwd()]
        named = [name for _, name in places]
        files = [_import(path) for path, _ in places]
        self.roots = [_find_node_class(file, *place, named) for file, place in zip(files, places)]
        properties_file = _import(properties or first_path)
        property_classes = _find_properties(properties_file, Safety, Liveness, SystemLiveness)
        self.invariants = _find_properties(properties_file, Invariant, Eventually)
        modules = list(dict.fromkeys([*user_modules(), *files]))
        _values.register(modules)
        _values.inspects_all = _may_have_buffers(modules)
        # A property compares the values of all versions, so it rebuilds them with the classes of the first.
        self.namespace = _values.Namespace([*files, properties_file], modules, files)
        self.blueprints = [_plan(it) for it in self.roots]
        for blueprint, file in zip(self.blueprints, files):
            blueprint.namespace = _values.Namespace([file], modules, files)
        self.parts = [part for blueprint in self.blueprints for part in blueprint.parts.values()]
        for blueprint in self.blueprints:
            for other in self.blueprints:
                for path in blueprint.parts.keys() & other.parts.keys():
                    blueprint.parts[path].kinds |= other.parts[path].kinds

        ports = sorted({it._port for it in self.roots} - {"Open"}) or ["Open"]
        if len(ports) > 1:
            raise LoadError(f"the classes have the different ports {' and '.join(ports)}")
        self.port = ports[0]
        self.operations = {name: it for plan in self.blueprints for name, it in plan.operations.items()}
        self.outputs = _find_outputs(self.roots)
        if self.port == "Open" or (self.operations and self.port not in _PORTS_WITH_TERMINATION):
            property_classes = {"termination": Termination, **property_classes}
        self.properties = {name: (cls, self._route(cls)) for name, cls in property_classes.items()}

    def groups(self, count: int, sizes: Sequence[int]) -> list[tuple[Blueprint, range]]:
        """Returns the nodes of each class. `sizes` omits the first class, which has all other nodes."""
        groups, start = [], 0
        for blueprint, size in zip(self.blueprints, [count - sum(sizes), *sizes]):
            groups.append((blueprint, range(start, start + size)))
            start += size
        return groups

    def _route(self, cls: type[Property]) -> _Routes:
        _check_methods(cls)
        handlers = {kind: it for kind, it in _find_handlers(cls).items() if kind in self.outputs}
        indications = [kind for root in self.roots for kind in root._indications]
        known = {*indications, *(it if it[0].islower() else snake_case(it) for it in self.outputs), *self.outputs}
        unknown = [it for it in _handled_kinds(cls) if it not in known and it not in _PROPERTY_EVENTS]
        error = (
            f"`on_{unknown[0]}` matches no output (known: {', '.join(sorted(known)) or 'none'})" if unknown else None
        )
        return _Routes(self.port, handlers, self.operations, error)

    def describe(self) -> dict[str, Any]:
        """Returns the declarations, and makes them available to the nodes."""
        classes, sources = [it.cls for it in self.parts], [_read(module) for module in user_modules()]
        names = {noun: _find_names(classes, noun) for noun in ("mark", "gauge", "sample")}
        _step.declared = {noun: frozenset(found) for noun, found in names.items()}
        _step.declared["output"] = frozenset(_find_outputs(classes))
        self.mentions_debugger = any(b"pdb" in source for source in sources)
        groups = [snake_case(it.__name__) for it in self.roots]
        if len(set(groups)) < len(groups):
            groups = [f"{snake_case(it.__module__)}_{name}" for it, name in zip(self.roots, groups)]
        if len(set(groups)) < len(groups):
            raise LoadError("each group needs a class of its own")
        selected = _find_selected_classes(classes)
        roles = [
            {
                "name": name,
                "is_replica": is_replica(group, self.blueprints[0], selected),
                **root.__stormglass_role__._asdict(),
            }
            for name, root, group in zip(groups, self.roots, self.blueprints)
        ]
        return {
            "port": self.port,
            "links": _find_links(classes),
            "message_kinds": sorted({kind for part in self.parts for kind in _sent_kinds(part, classes)}),
            "marks": names["mark"],
            "gauges": names["gauge"],
            "samples": names["sample"],
            "settings": sorted(_find_settings(self.blueprints).items()),
            "defaults": _find_defaults(self.parts),
            "operations": [_describe_operation(name, it) for name, it in self.operations.items()],
            "properties": [_describe_property(name, *it) for name, it in self.properties.items()],
            "invariants": [_describe_invariant(name, cls) for name, cls in self.invariants.items()],
            "name": self.roots[0].__name__,
            "groups": roles,
            "has_summary": any(it.summary is not Node.summary for it in classes),
            "has_own_outputs": bool(self.operations or self.outputs),
            "has_disk": _uses_disk(classes),
            "code_hash": int.from_bytes(hashlib.sha256(b"\0".join(sources)).digest()[:8], "big"),
            "interpreter": _interpreter.NAME,
            "interpreter_limit": _interpreter.find_limit(user_modules()),
        }


def _may_have_buffers(modules: Iterable[ModuleType]) -> bool:
    """Returns whether the user's values can include an object that `marshal` would take for `bytes`."""
    has_subclass = any(issubclass(it, bytes) for it in _values.names)
    has_mention = any(re.search(rb"array|memoryview|getbuffer", _read(it)) for it in modules)
    return has_subclass or has_mention or "numpy" in sys.modules


def _records() -> list[type]:
    """Returns the classes that can be messages and outputs."""
    return list(filter(_values.is_record_class, _values.names))


def _split_class(text: str) -> tuple[str, str]:
    """Returns the file and the name of a class, either of which can be empty."""
    path, separator, name = text.rpartition(".py:")
    return (f"{path}.py", name) if separator else (text, "") if text.endswith(".py") else ("", text)


def _import(path: str) -> ModuleType:
    location = os.path.abspath(path)
    if not path.endswith(".py") or not os.path.isfile(location):
        raise LoadError(f"there is no Python file {path} in {os.getcwd()}; `protocol.directory` sets its place")
    for module in user_modules():
        if module.__file__ == location:
            return module
    name = os.path.basename(path)[:-3]
    while name in sys.modules:
        name += "_"
    spec = importlib.util.spec_from_file_location(name, location)
    assert spec
    module = sys.modules[name] = importlib.util.module_from_spec(spec)
    # A cached copy would be used if the file changed twice in one second and kept its size.
    exec(compile(_read(module), location, "exec", dont_inherit=True), vars(module))
    _complete_lazy_imports()
    return module


def _complete_lazy_imports() -> None:
    """Performs the `lazy import`s of the user's modules, so that no handler has to."""
    lazy_import = getattr(types, "LazyImportType", None)
    visited: set[str] = set()
    while lazy_import and (modules := [module for module in user_modules() if module.__name__ not in visited]):
        for module in modules:
            visited.add(module.__name__)
            for name in [name for name, value in vars(module).items() if type(value) is lazy_import]:
                # An optional dependency need not be installed.
                with contextlib.suppress(ImportError):
                    getattr(module, name)


def _read(module: ModuleType) -> bytes:
    with open(module.__file__ or "", "rb") as file:
        return file.read().replace(b"\r\n", b"\n")


def _is_subclass(value: Any, *bases: type) -> bool:
    # Before Python 3.11, an alias such as `list[int]` is an instance of `type`, but not a class.
    return issubclass(type(value), type) and issubclass(value, bases)


def _is_node_class(value: object) -> bool:
    return _is_subclass(value, Node)


def _find_node_class(module: ModuleType, path: str, name: str, named: list[str]) -> type[Node]:
    """Returns the class with this name, or else the only one of the module that is neither `named` nor a component."""
    classes: dict[str, type[Node]] = {key: it for key, it in vars(module).items() if _is_node_class(it)}
    classes = {key: it for key, it in classes.items() if not it.__module__.startswith("stormglass.")}
    own = {key: it for key, it in classes.items() if it.__module__ == module.__name__}
    used = [base for cls in own.values() for it in _components(cls).values() for base in getattr(it.cls, "__mro__", ())]
    free = [it for key, it in own.items() if it not in used and key not in named]
    if name in classes or (not name and len(free) == 1):
        return classes[name] if name else free[0]
    if not own:
        raise LoadError(f"{path} defines no class that derives from `stormglass.Node` or from a port")
    raise LoadError(f"choose one of the classes in {path}: {', '.join(f'{path}:{key}' for key in own)}")


def _components(cls: type) -> dict[str, Declaration[Any]]:
    """Returns the components of a class, in the order of their declarations."""
    members = {name: it for base in reversed(cls.__mro__) for name, it in vars(base).items()}
    return {name: it for name, it in members.items() if isinstance(it, Declaration)}


def _plan(root: type[Node]) -> Blueprint:
    blueprint = Blueprint(operations=_find_operations(root))

    def add(path: str, declaration: Declaration[Any], key_count: int, shared: dict[str, str]) -> None:
        cls = declaration.cls
        if path.count(".") > _NESTING_MAX:
            raise LoadError(f"the class `{cls.__name__}` is a component of itself")
        _check_methods(cls)
        components = _components(cls)
        for name, component in components.items():
            _check_component(cls, name, component)
        # A shared component starts before its users.
        used = {it.name for component in components.values() for it in component.shared.values()}
        children = {it: f"{path}.{it}" for it in sorted(components, key=lambda it: it not in used) if it not in shared}
        for name, child in children.items():
            passed = {key: {**children, **shared}[it.name] for key, it in components[name].shared.items()}
            add(child, components[name], key_count + isinstance(components[name], Components), passed)
        names = {name for name, value in inspect.getmembers(cls) if _is_setting(name, value)}
        prefix, is_keyed = f"{path}.".replace(".", "_")[1:], isinstance(declaration, Components)
        part = Part(cls, declaration.settings, prefix, names, is_keyed, key_count, children, shared)
        blueprint.parts[path] = part
        upcalls = tuple(f"on_{name}_" for name in _components(cls))
        for kind, handler in _find_handlers(cls, upcalls).items():
            if part.prefix + kind in blueprint.routes:
                raise LoadError(f"two components have the message kind `{part.prefix}{kind}`; rename one of them")
            blueprint.routes[part.prefix + kind] = (path, handler)
            part.kinds.add(kind)

    add("", Declaration(root), 0, {})
    for part in blueprint.parts.values():
        for used in (blueprint.parts[it] for it in part.shared.values()):
            used.has_late_users |= used.key_count < part.key_count
    return blueprint


def _check_component(parent: type[Node], name: str, component: Declaration[Any]) -> None:
    cls = component.cls
    if not _is_node_class(cls):
        raise LoadError(f"the component `{name}` needs a class that derives from `stormglass.Node` or from a port")
    if hasattr(Node, name):
        raise LoadError(f"the component `{name}` hides `Node.{name}`; choose another name")
    if unknown := [it for it in component.settings if not hasattr(cls, it)]:
        raise LoadError(f"the component `{name}` sets `{unknown[0]}`, which `{cls.__name__}` lacks")
    for key, passed in component.shared.items():
        own, other = _components(cls).get(key), _components(parent).get(passed.name)
        if own is None:
            raise LoadError(f"the component `{name}` sets `{key}`, which is not a component of `{cls.__name__}`")
        if other is None or other is component or isinstance(own, Components) or isinstance(other, Components):
            raise LoadError(f"`{key}` of the component `{name}` must be another `Component` of `{parent.__name__}`")
        if _is_node_class(own.cls) and _is_node_class(other.cls) and own.cls._port != other.cls._port:
            raise LoadError(f"`{cls.__name__}.{key}` needs the port {own.cls._port}, which `{passed.name}` lacks")
    outputs = [it if it[0].islower() else snake_case(it) for it in _find_outputs([cls])]
    known = [f"{name}_{it}" for it in [*cls._indications, *outputs]]
    longer = tuple(f"{it}_" for it in _components(parent) if it.startswith(f"{name}_"))
    for kind in _handled_kinds(parent):
        if kind.startswith(f"{name}_") and not kind.startswith(longer) and kind not in known:
            handlers = ", ".join(f"`on_{it}`" for it in known) or "none"
            raise LoadError(f"`{parent.__name__}.on_{kind}` matches no output of the component (known: {handlers})")


def _find_links(classes: list[type[Node]]) -> str:
    for cls in classes:
        if not isinstance(cls.links, str) or cls.links not in _LINKS:
            raise LoadError(
                f"`links` is {cls.links!r}, but must be one of {', '.join(map(repr, _LINKS))}; "
                "to use a class of your own, declare a `Component`"
            )
    required = {it.links for it in classes}
    strongest = sorted(required.difference(*(_LINKS[it] for it in required)))
    if len(strongest) > 1:
        raise LoadError(f"the classes need both {' and '.join(strongest)} links, but a scenario has only one kind")
    return strongest[0]


def _find_properties(module: ModuleType, *bases: type) -> dict[str, Any]:
    found = {}
    for name, value in vars(module).items():
        is_property = _is_subclass(value, *bases)
        if is_property and not name.startswith("_") and not value.__module__.startswith("stormglass."):
            found[snake_case(name)] = value
    return found


def _check_methods(cls: type) -> None:
    """Rejects methods whose calls would silently do nothing."""
    if inspect.isabstract(cls):
        missing = ", ".join(f"`{name}`" for name in sorted(vars(cls)["__abstractmethods__"]))
        raise LoadError(f"the class `{cls.__name__}` must define {missing}")
    for name, method in inspect.getmembers(cls, inspect.isfunction):
        is_handler = name.startswith("on_") or name in ("start", "leave") or "_operation" in vars(method)
        if is_handler and (inspect.isgeneratorfunction(method) or inspect.isasyncgenfunction(method)):
            raise LoadError(f"`{cls.__name__}.{name}` must not use `yield`; to wait, make it `async`")
        if inspect.iscoroutinefunction(method) and (not issubclass(cls, Node) or name == "summary"):
            raise LoadError(f"`{cls.__name__}.{name}` must not be `async`, because it cannot wait")


def _handled_kinds(cls: type) -> list[str]:
    return [name[3:] for name in dir(cls) if name.startswith("on_") and callable(getattr(cls, name))]


def _find_handlers(cls: type, excluded: tuple[str, ...] = ()) -> dict[str, Handler]:
    """Returns the handlers by kind. `on_vote` handles both the kind `vote` and a record class `Vote`."""
    handlers = {}
    for kind in _handled_kinds(cls):
        if f"on_{kind}".startswith(excluded):
            continue
        function = getattr(cls, f"on_{kind}")
        handlers[kind] = Handler(function, None)
        records = [it for it in _records() if snake_case(it.__name__) == kind]
        for name in dict.fromkeys(it.__name__ for it in records):
            handlers[name] = Handler(function, _nearest(cls, function, [it for it in records if it.__name__ == name]))
    return handlers


def _nearest(cls: type, handler: Any, records: list[type]) -> type:
    """Chooses among record classes with one name. Each version of a protocol gets an instance of its own class."""
    scopes = [*map(vars, cls.__mro__), getattr(handler, "__globals__", {})]
    for scope in scopes:
        if visible := [record for record in records if any(record is it for it in scope.values())]:
            records = visible
            break
    if len(records) > 1:
        names = " and ".join(f"`{it.__module__}.{it.__qualname__}`" for it in records)
        raise LoadError(f"`{cls.__name__}.{handler.__name__}` matches both {names}; rename one of them")
    return records[0]


@functools.cache
def _parse(module: ModuleType) -> ast.Module:
    return ast.parse(_read(module))


def _find_syntax(classes: Sequence[type[Node]], text: str) -> Iterator[ast.AST]:
    """Yields the syntax nodes of the modules that contain `text`, except in the other classes of nodes."""
    bases = {base for cls in classes for base in cls.__mro__}
    for module in (it for it in user_modules() if text.encode() in _read(it)):
        others = [name for name, it in vars(module).items() if _is_node_class(it) and it not in bases]
        for statement in _parse(module).body:
            if getattr(statement, "name", None) not in others:
                yield from ast.walk(statement)


def _uses_disk(classes: Sequence[type[Node]]) -> bool:
    """Returns whether some classes, or the code that they can call, refer to a node's disk."""
    return any(isinstance(it, ast.Attribute) and it.attr == "disk" for it in _find_syntax(classes, "disk"))


def _find_selected_classes(classes: Sequence[type[Node]]) -> list[type[Node]]:
    """Returns the classes that the code names in a call of `nodes_of`, also through an alias or a class attribute."""
    names = set()
    for call in _find_syntax(classes, "nodes_of"):
        if isinstance(call, ast.Call) and getattr(call.func, "attr", "") == "nodes_of":
            parts = [part for argument in [*call.args, *call.keywords] for part in ast.walk(argument)]
            names |= {part.id for part in parts if isinstance(part, ast.Name)}
            names |= {part.attr for part in parts if isinstance(part, ast.Attribute)}
    scopes = [*map(vars, user_modules()), *(vars(base) for cls in classes for base in cls.__mro__)]
    return [value for scope in scopes for name, value in scope.items() if name in names and _is_node_class(value)]


def _find_arguments(classes: Sequence[type[Node]], method: str, position: int) -> Iterator[tuple[str, bool] | None]:
    """Yields one argument of each call of a method, except in the other classes of nodes.

    It is a string literal with `False`, the name of a record class with `True`, or `None` for any other expression.
    """
    records = {it.__name__ for it in _records()}
    for call in (it for it in _find_syntax(classes, f".{method}(") if isinstance(it, ast.Call)):
        if getattr(call.func, "attr", "") != method or len(call.args) <= position:
            continue
        if ast.unparse(call.func).endswith("random.sample"):
            continue
        argument = call.args[position]
        for option in [argument.body, argument.orelse] if isinstance(argument, ast.IfExp) else [argument]:
            callee = ast.unparse(option.func).rpartition(".")[2] if isinstance(option, ast.Call) else None
            if isinstance(option, ast.Constant) and isinstance(option.value, str):
                yield option.value, False
            else:
                yield (callee, True) if callee is not None and callee in records else None


def _listed_names(classes: Sequence[type[Node]], noun: str) -> set[str]:
    """Returns the names in a class attribute such as `marks`. A number with that name is a setting."""
    lists = [getattr(cls, f"{noun}s") for cls in classes]
    lists = [[it] if isinstance(it, str) else it for it in lists if isinstance(it, (str, list, tuple, set, frozenset))]
    return {name for names in lists for name in names}


def _find_names(classes: Sequence[type[Node]], noun: str) -> list[str]:
    """Returns the names of the marks, the gauges or the samples."""
    names = _listed_names(classes, noun) | {it[0] for it in _find_arguments(classes, noun, 0) if it and not it[1]}
    for name in names:
        if not re.fullmatch("[A-Za-z_][A-Za-z0-9_]*", name):
            raise LoadError(f"the {noun} {name!r} needs a name that an assertion can contain, such as 'leader_lost'")
    return sorted(names)


def _find_outputs(classes: Sequence[type[Node]]) -> set[str]:
    """Returns the kinds that some classes can output. A variable can hold any record that is not a message."""
    arguments = list(_find_arguments(classes, "output", 0))
    messages = {kind for cls in classes for kind in _handled_kinds(cls)}
    candidates = _records() if None in arguments else []
    records = {it.__name__ for it in candidates if snake_case(it.__name__) not in messages}
    return {it for it in _listed_names(classes, "output") | records | {it[0] for it in arguments if it} if it}


def _sent_kinds(part: Part, classes: Sequence[type[Node]]) -> Iterator[str]:
    """Yields the kinds of the messages of one component, including the replies to its calls."""
    called = [it for method in ("call", "quorum") for it in _find_arguments(classes, method, 1)]
    used = {it[0] for it in [*_find_arguments(classes, "send", 1), *called] if it}
    for kind in part.kinds:
        # Of the two kinds of a handler, the class is the default.
        twins = [it for it in part.kinds if it != kind and snake_case(it) == snake_case(kind)]
        if kind in used or not twins or (kind[0].isupper() and not used.intersection(twins)):
            yield part.prefix + kind
            if None in called or any(it and it[0] == kind for it in called):
                yield f"{part.prefix}{kind}_reply"


def _find_settings(blueprints: list[Blueprint]) -> dict[str, Any]:
    """Returns a value of the type of each setting."""
    settings: dict[str, Any] = {}
    owners: dict[str, str] = {}
    for path, part in (it for blueprint in blueprints for it in blueprint.parts.items()):
        for name in sorted(part.setting_names):
            if owners.setdefault(part.prefix + name, path) != path:
                raise LoadError(f"two components have the setting `{part.prefix}{name}`; rename one of them")
            settings[part.prefix + name] = type(getattr(part.cls, name))()
    return settings


def _find_defaults(parts: Iterable[Part]) -> list[tuple[str, Any]]:
    """Returns the settings that have one value in all classes, if JSON can represent that value."""
    values: dict[str, set[Any]] = {}
    for part in parts:
        for name in part.setting_names:
            value = part.settings.get(name, getattr(part.cls, name))
            is_finite = _is_setting(name, value) and (isinstance(value, str) or abs(value) < 2**63)
            values.setdefault(part.prefix + name, set()).add(value if is_finite else None)
    return [(name, it.pop()) for name, it in sorted(values.items()) if len(it) == 1]


def _is_setting(name: str, value: Any) -> bool:
    is_scalar = type(value) in (bool, int, str) or (type(value) is float and not math.isnan(value))
    return is_scalar and not name.startswith("_") and name not in _RESERVED_SETTINGS


def _summary(documented: Any, default: str) -> str:
    return " ".join(inspect.cleandoc(documented.__doc__ or default).split("\n\n")[0].split())


def _find_operations(node: type[Node]) -> dict[str, Operation]:
    members = (member for cls in reversed(node.__mro__) for member in vars(cls).items())
    declared = {name: vars(it)["_operation"] for name, it in members if hasattr(it, "_operation")}
    operations = {}
    for name, unique in declared.items():
        method, title = getattr(node, name), "".join(word[:1].upper() + word[1:] for word in name.split("_"))
        parameters = list(inspect.signature(method).parameters.values())[1:]
        if hidden := next(
            (it for it in node.__mro__ if it.__module__.startswith("stormglass.") and name in vars(it)), None
        ):
            raise LoadError(f"the operation `{name}` hides `{hidden.__name__}.{name}`; choose another name")
        if any(it.kind not in (it.POSITIONAL_OR_KEYWORD, it.KEYWORD_ONLY) for it in parameters):
            raise LoadError(f"the operation `{name}` must name each of its parameters")
        if unique is not None and all(unique != it.name for it in parameters):
            raise LoadError(f"the operation `{name}` has no parameter `{unique}` to make unique")
        is_deferred = bool(parameters) and parameters[0].name == "request"
        operations[title] = Operation(
            method, is_deferred, functools.partial(_convert_fields, _type_hints(method)), unique
        )
    return operations


@functools.cache
def _type_hints(annotated: Any) -> dict[str, Any]:
    try:
        return typing.get_type_hints(annotated)
    except Exception:
        # A hint can use newer syntax, or a name that exists only for a type checker.
        hints = getattr(annotated, "__annotations__", {})
        return {name: _evaluate_hint(it, annotated) if isinstance(it, str) else it for name, it in hints.items()}


def _evaluate_hint(text: str, annotated: Any) -> Any:
    try:
        return eval(text.removesuffix(" | None"), vars(sys.modules[annotated.__module__]))
    except Exception:
        return None


def _convert_fields(hints: dict[str, Any], fields: dict[str, Any]) -> dict[str, Any]:
    return {name: _convert(hints.get(name), value) for name, value in fields.items()} if hints else fields


def _convert(hint: Any, value: Any) -> Any:
    """Converts a JSON argument of an operation to the record class in its type hint, if there is one."""
    if value is not None and _values.is_record_class(hint):
        if issubclass(hint, Enum):
            return hint[value] if isinstance(value, str) and value in hint.__members__ else hint(value)
        if isinstance(value, list):
            names = [it.name for it in dataclasses.fields(hint)] if dataclasses.is_dataclass(hint) else hint._fields
            value = dict(zip(names, value))
        return hint(**_convert_fields(_type_hints(hint), value)) if isinstance(value, dict) else value
    origin, options = typing.get_origin(hint), [it for it in typing.get_args(hint) if it is not type(None)]
    origin = hint if hint in (set, frozenset, tuple, *_values.DICTIONARIES) else _CONCRETE_TYPES.get(origin, origin)
    if origin in (list, set, frozenset, tuple) and isinstance(value, list):
        is_fixed = origin is tuple and ... not in options and len(options) == len(value)
        return origin(map(_convert, options if is_fixed else (options or [None])[:1] * len(value), value))
    if origin in _values.DICTIONARIES and isinstance(value, dict):
        key_hint, value_hint = (options[0], options[-1]) if options else (None, None)
        keys = [int(key) if key_hint is int else _convert(key_hint, key) for key in value]
        return origin({key: _convert(value_hint, item) for key, item in zip(keys, value.values())})
    if origin not in _UNIONS or value is None:
        return value
    if len(options) > 1 and any(map(_values.is_record_class, options)):
        raise TypeError(f"the type hint {hint} is ambiguous for a JSON argument; use one operation per class")
    return _convert(options[0], value) if len(options) == 1 else value


def _describe_operation(name: str, operation: Operation) -> dict[str, Any]:
    parameters = list(inspect.signature(operation.function).parameters.values())[1 + operation.is_deferred :]
    return {
        "name": name,
        "description": _summary(operation.function, "An operation of the Python node"),
        "parameters": [(it.name, it.default is not it.empty, _type_hint(it)) for it in parameters],
        "unique": operation.unique,
    }


def _type_hint(parameter: inspect.Parameter) -> str:
    name = str(getattr(parameter.annotation, "__name__", parameter.annotation))
    return {"int": "Number", "float": "Number", "str": "Str"}.get(name, "Other")


def _describe_property(name: str, cls: type[Property], routes: _Routes) -> dict[str, Any]:
    return {
        "name": name,
        "description": _summary(cls, "A property in Python"),
        "is_liveness": issubclass(cls, (Liveness, SystemLiveness)),
        "is_cross_node": issubclass(cls, (Linearizability, SystemLiveness)),
        "is_timed": bool(cls.timed),
        "outputs": list(routes.handlers),
        # An output of that name keeps its handler.
        "observes_messages": hasattr(cls, "on_send") and not {"send", "Send"} & routes.handlers.keys(),
    }


def _describe_invariant(name: str, cls: type[Invariant | Eventually]) -> dict[str, Any]:
    _check_methods(cls)
    if handler := next((name for name in dir(cls) if name.startswith("on_") or name == "start"), None):
        raise LoadError(f"`{cls.__name__}.{handler}` would never run; only `holds` does, or derive from `Safety`")
    return {
        "name": name,
        "description": _summary(cls, f"`{cls.__name__}.holds`"),
        "is_liveness": issubclass(cls, Eventually),
        "is_timed": issubclass(cls, Invariant) and bool(cls.timed),
    }
