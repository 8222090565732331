"""Copies the nodes and the properties of the main script or a notebook, for the interpreter that hosts them.

Importing the whole script would start the simulation again.
"""

from __future__ import annotations

import ast
import contextlib
import inspect
import symtable
import sys
import traceback
from collections import deque
from collections.abc import Iterator
from types import FunctionType
from typing import Any, NamedTuple

from ._values import DICTIONARIES, attributes
from .node import Node
from .properties import Property

_FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
_IMPORTS = (ast.Import, ast.ImportFrom)


class _Statement(NamedTuple):
    """A statement at the top level."""

    tree: ast.stmt
    text: str


def definitions_of_main() -> str:
    """Returns the code of the nodes and the properties, and of all that they use.

    A variable with plain data gets its present value. Any other name gets its latest definition.

    Raises:
        TypeError: That code does not reproduce the present state of something that they use.
    """
    main, statements = vars(sys.modules["__main__"]), list(_read_statements())
    classes = {name: it for name, it in main.items() if issubclass(type(it), type) and it.__module__ == "__main__"}
    needed = [name for name, it in classes.items() if issubclass(it, (Node, Property)) and it.__name__ == name]
    kept = {index for index, it in enumerate(statements) if {"*", "annotations"} & _defined_names(it.tree)}
    constants = []
    for name in needed:
        if _is_literal(main[name]):
            constants.append(f"{name} = {main[name]!r}")
            continue
        position = max((index for index, it in enumerate(statements) if name in _defined_names(it.tree)), default=-1)
        if position >= 0:
            kept.add(position)
            used = _global_names(symtable.symtable(statements[position].text, "<main>", "exec"))
            needed += sorted(set(used).intersection(main).difference(needed))
    ordered = [statements[it] for it in _in_order_of_use(statements, sorted(kept))]
    imports = [it.text for it in ordered if isinstance(it.tree, _IMPORTS)]
    code = "\n\n".join([*imports, *constants, *(it.text for it in ordered[len(imports) :])]) + "\n"
    copied: dict[str, Any] = {"__name__": "__main__"}
    with contextlib.suppress(NameError):
        exec(compile(code, "<copy of the script>", "exec", dont_inherit=True), copied)
    for name in reversed(needed):
        if name not in copied or not _is_same(main[name], copied[name], {}):
            raise TypeError(
                f"the nodes run in another interpreter, where the definition of `{name}` gives a different value; "
                "define it in one top-level statement and do not change it, or pass `settings`"
            )
    return code


def _read_statements() -> Iterator[_Statement]:
    """Yields the statements that have run."""
    main = sys.modules["__main__"]
    cells = vars(main).get("In")
    cells = cells if isinstance(cells, list) else [inspect.getsource(main)]
    callers = [line for frame, line in traceback.walk_stack(sys._getframe()) if frame.f_locals is vars(main)]
    for number, cell in enumerate(cells, 1):
        try:
            body, lines = ast.parse(cell).body, cell.splitlines()
        except SyntaxError:
            continue
        for tree in body:
            if callers and number == len(cells) and tree.lineno >= callers[-1]:
                return
            first = min(it.lineno for it in [tree, *getattr(tree, "decorator_list", [])])
            is_definition = isinstance(tree, (ast.ClassDef, *_FUNCTIONS))
            yield _Statement(
                tree, "\n".join(lines[first - 1 : tree.end_lineno]) if is_definition else ast.unparse(tree)
            )


def _is_literal(value: Any) -> bool:
    try:
        return type(ast.literal_eval(repr(value))) is type(value)
    except (SyntaxError, ValueError, TypeError):
        return False


def _global_names(scope: symtable.SymbolTable) -> Iterator[str]:
    """Yields the names that some code can read from its module."""
    for symbol in scope.get_symbols():
        if symbol.is_referenced() and (symbol.is_global() or not isinstance(scope, symtable.Function)):
            yield symbol.get_name()
    for child in scope.get_children():
        yield from _global_names(child)


def _defined_names(tree: ast.AST) -> set[str]:
    """Returns the names that an import, a definition or an assignment binds."""
    if isinstance(tree, _IMPORTS):
        return {it.asname or it.name.partition(".")[0] for it in tree.names}
    if isinstance(tree, (ast.ClassDef, *_FUNCTIONS)):
        return {tree.name}
    if isinstance(tree, (ast.Assign, ast.AnnAssign)):
        return {it.id for it in ast.walk(tree) if isinstance(it, ast.Name) and isinstance(it.ctx, ast.Store)}
    return set()


def _executed(tree: ast.AST) -> Iterator[ast.AST]:
    """Yields the parts of a statement, except the bodies of functions."""
    yield tree
    for child in ast.iter_child_nodes(tree):
        if not isinstance(tree, _FUNCTIONS) or child not in tree.body:
            yield from _executed(child)


def _is_same(live: Any, copied: Any, seen: dict[int, Any]) -> bool:
    """Returns whether two objects have the same data. Their classes and functions can be copies too."""
    if live is copied or id(live) in seen:
        return True
    if type(live).__name__ != type(copied).__name__:
        return False
    if isinstance(live, (str, bytes, int, float, range)):
        return bool(live == copied)
    seen[id(live)] = live
    left, right = _parts(live), _parts(copied)
    return len(left) == len(right) and all(_is_same(*pair, seen) for pair in zip(left, right))


def _parts(value: Any) -> list[Any]:
    if isinstance(value, DICTIONARIES):
        return list(value.items())
    if isinstance(value, (set, frozenset)):
        return sorted(value, key=repr)
    if isinstance(value, (list, tuple, deque)):
        return list(value)
    if isinstance(value, FunctionType):
        return [value.__qualname__, value.__defaults__, value.__kwdefaults__]
    own = vars(value) if isinstance(value, type) else attributes(value)
    return [(name, it) for name, it in own.items() if not (name.startswith("_") and name.endswith("_"))]


def _in_order_of_use(statements: list[_Statement], kept: list[int]) -> list[int]:
    """Puts the imports first, and each other statement after those that it needs, even if their cells ran later."""
    ordered: list[int] = []

    def add(position: int, enclosing: tuple[int, ...]) -> None:
        if position in ordered or position in enclosing:
            return
        used = {it.id for it in _executed(statements[position].tree) if isinstance(it, ast.Name)}
        for other in kept:
            if used & _defined_names(statements[other].tree):
                add(other, (*enclosing, position))
        ordered.append(position)

    futures = [it for it in kept if getattr(statements[it].tree, "module", None) == "__future__"]
    imports = [it for it in kept if isinstance(statements[it].tree, _IMPORTS)]
    for position in [*futures, *imports, *kept]:
        add(position, ())
    return ordered
