"""Scenarios as Python data. They are saved as ordinary files, so that every command can repeat their runs."""

from __future__ import annotations

import dataclasses
import hashlib
import inspect
import os
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from pathlib import Path
from typing import Any

from ._script import definitions_of_main
from ._values import fields_of, is_record_class
from .node import Node, snake_case
from .properties import Property

# The fields of a scenario whose keys are strings. Every other dictionary is a struct.
_MAPS = ("params", "variants", "set", "groups", "vary", "theory", "names")
_DEFAULT_NODES = 3
_STRING = re.compile(r"""(?<![\w#])(?:r(#*)".*?"\1|"(?:[^"\\]|\\.)*")""", re.DOTALL)


@dataclass(frozen=True)
class Term:
    """A name of the scenario language, optionally with arguments."""

    name: str
    arguments: Sequence[Any] = ()
    fields: Mapping[str, Any] = field(default_factory=dict)

    def __call__(self, *arguments: Any, **fields: Any) -> Term:
        """Adds arguments. A trailing underscore is removed from a keyword, as in `for_`."""
        return Term(self.name, arguments, {name.removesuffix("_"): it for name, it in fields.items()})


class _Terms:
    def __getattr__(self, name: str) -> Term:
        if name.startswith("_"):
            raise AttributeError(name)
        return Term(name)


term = _Terms()
"""The names of the scenario language: `term.All`, `term.Multicast("a")` or `term.Crash(node=0, at="1s")`."""


class Scenario:
    """A scenario whose fields are Python values.

    A dictionary stands for the parentheses of a file, a `range` for a range of nodes, and `term` supplies the names.
    """

    def __init__(
        self,
        protocol: type[Node] | Term | str,
        /,
        *,
        settings: Mapping[str, Any] | None = None,
        groups: Mapping[type[Node], int] | None = None,
        properties: type[Property] | str | None = None,
        **fields: Any,
    ) -> None:
        """Describes a scenario. It is validated when it runs.

        Args:
            protocol: A class of nodes, its file, or a built-in protocol such as `term.Raft`.
            settings: Values for attributes of the class.
            groups: The classes of the last nodes, each with its number of nodes.
            properties: The file with further properties, or one of its classes. Default: the file of the nodes.
            fields: The fields of the scenario, such as `workload` and `expect`. `nodes` defaults to 3.
        """
        self.protocol, self.settings, self.groups, self.properties = protocol, settings or {}, groups or {}, properties
        self.fields = {"nodes": _DEFAULT_NODES, **fields}

    def save(self, path: str | os.PathLike[str]) -> None:
        """Writes a scenario file for the command line, as for `stormglass udp run`."""
        Path(path).write_text(self._format(Path.cwd()), encoding="utf-8")

    def _store(self, directory: Path) -> Path:
        """Writes a scenario file under `runs`, and returns its path."""
        return _save(self._format(directory), ".ron")

    def _format(self, directory: Path) -> str:
        """Returns the text of the scenario, whose file names are relative to `directory`."""
        protocol = self.protocol
        name = protocol.name if isinstance(protocol, Term) else getattr(protocol, "__name__", "scenario")
        if not isinstance(protocol, Term):
            settings = {key.replace(".", "_"): it for key, it in self.settings.items()}
            parameters = {"node": _locate(protocol), "directory": str(directory), **settings}
            if self.groups:
                parameters["groups"] = {_locate(cls): count for cls, count in self.groups.items()}
            if self.properties is not None:
                parameters["properties"] = _locate(self.properties).rsplit(".py:", 1)[0].removesuffix(".py") + ".py"
            protocol = Term("Python", (), parameters)
        fields = {"name": snake_case(name).replace("_", "-"), "protocol": protocol, **self.fields}
        lines = "".join(f"    {_check_name(key)}: {literal(value, key)},\n" for key, value in fields.items())
        return f"Scenario(\n{lines})\n"


def _locate(target: type | str) -> str:
    if not isinstance(target, (type, str)):
        raise TypeError(f"expected one class or the name of its file, but got {target!r}")
    return target if isinstance(target, str) else class_location(target)


def _save(text: str, suffix: str) -> Path:
    """Writes a file whose name follows from its text. Tests may do so in parallel."""
    path = Path("runs", "sources", f"s{hashlib.sha256(text.encode()).hexdigest()[:12]}{suffix}").absolute()
    path.parent.mkdir(parents=True, exist_ok=True)
    partial = path.with_suffix(f".{os.getpid()}")
    partial.write_text(text, encoding="utf-8")
    partial.replace(path)
    return path


def class_location(cls: type) -> str:
    """Returns `FILE:CLASS`. The classes of a script or a notebook are first copied to a file."""
    if "<locals>" in cls.__qualname__:
        raise TypeError(f"define the class `{cls.__name__}` at the top level of a file or a cell")
    file = _save(definitions_of_main(), ".py") if cls.__module__ == "__main__" else inspect.getfile(cls)
    return f"{file}:{cls.__name__}"


def setting(value: Any, path: str = "") -> str:
    """Formats the value of an option such as `--set`, where a string is already in scenario syntax."""
    return value if isinstance(value, str) else literal(value, path.rpartition(".")[2])


def _check_operation(text: str) -> str:
    """Returns an operation in scenario syntax, unless it could change other fields of the scenario."""
    rest, count = _STRING.sub("", text), 1
    while count:
        rest, count = re.subn(r"""[(\[{][^()\[\]{}"'/]*[)\]}]""", "", rest)
    if not rest.strip().isidentifier():
        raise ValueError(f'expected one operation, such as `Append("x")`, but got {text!r}')
    return text


def _check_name(name: str) -> str:
    """Returns the name of a term or a field, unless it contains other syntax."""
    if not str(name).isidentifier():
        raise ValueError(f"expected a name of letters, digits and underscores, but got {name!r}")
    return name


def literal(value: Any, name: str = "", *, is_json: bool = False) -> str:
    """Formats the value of the field `name` in scenario syntax. In the JSON of operations, dictionaries are maps."""
    is_json = is_json or name == "do"
    if isinstance(value, Enum):
        return literal(value.name)
    if type(value).__module__ == "numpy":
        return literal(value.tolist(), name, is_json=is_json)
    if isinstance(value, str) and name == "do":
        return _check_operation(value)
    if isinstance(value, str):
        return '"' + "".join(c if c.isprintable() and c not in '"\\' else f"\\u{{{ord(c):x}}}" for c in value) + '"'
    if isinstance(value, bool):
        return str(value).lower()
    if value is None or isinstance(value, (int, float)):
        return repr(value)
    if isinstance(value, Term):
        items = [literal(it, is_json=is_json) for it in value.arguments]
        for key, item in value.fields.items():
            items.append(f"{_check_name(key)}: {literal(item, '' if is_json else key, is_json=is_json)}")
        head = value.name and _check_name(value.name)
        return f"{head}({', '.join(items)})" if items else head or "()"
    if is_record_class(type(value)):
        value = (
            {it.name: getattr(value, it.name) for it in dataclasses.fields(value) if it.init}
            if dataclasses.is_dataclass(value)
            else fields_of(value)
        )
    if isinstance(value, range) and value.step == 1 and value and not is_json:
        return f"{value[0]}..={value[-1]}"
    if isinstance(value, (list, tuple, range)):
        return f"[{', '.join(literal(it, is_json=is_json) for it in value)}]"
    if isinstance(value, Mapping) and (is_json or name in _MAPS):
        return f"{{{', '.join(f'{literal(key)}: {literal(it, is_json=is_json)}' for key, it in value.items())}}}"
    if isinstance(value, Mapping):
        return literal(Term("", (), value))
    raise TypeError(f"a scenario cannot contain a value of type {type(value).__name__}")
