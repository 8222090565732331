"""Names the interpreter, and finds code whose behavior depends on its word size."""

from __future__ import annotations

import ast
import os
import sys
from collections.abc import Iterable
from pathlib import Path
from types import ModuleType

_BITS = sys.maxsize.bit_length() + 1

NAME = "Python {}.{}.{} ({}-bit)".format(*sys.version_info[:3], _BITS)

# The functions whose results do not depend on the order of a set.
_UNORDERED_FUNCTIONS = ("len", "bool", "sorted", "min", "max")
# The methods of a set whose results do, or that return another set.
_ORDERED_METHODS = ("pop", "copy", "union", "intersection", "difference", "symmetric_difference", "__iter__")


def find_limit(modules: Iterable[ModuleType]) -> str | None:
    """Returns the reason why these modules may behave differently than in the usual, 64-bit interpreters."""
    if _BITS == 64:
        return None
    paths = [it.__file__ or "" for it in modules]
    place = find_hash_order({os.path.basename(it): ast.parse(Path(it).read_bytes()) for it in paths})
    return place and (
        f"{place} may depend on the order of a set or on `hash`, so the result of {NAME} can differ from that of "
        "64-bit Python; iterate over `sorted(..)` instead"
    )


def find_hash_order(files: dict[str, ast.Module]) -> str | None:
    """Returns the first `file:line` that calls `hash`, or uses a set in a way that could reveal its order.

    A set is followed only through the names to which it is assigned. Any other use counts.
    """
    uses = [
        (path, node, parent)
        for path, tree in files.items()
        for parent in ast.walk(tree)
        for node in ast.iter_child_nodes(parent)
    ]
    names = {name for _, node, parent in uses if _creates_set(node) for name in _assigned_names(parent)}
    places = []
    for path, node, parent in uses:
        if not isinstance(node, ast.expr) or isinstance(getattr(node, "ctx", None), ast.Store):
            continue
        is_new = _creates_set(node) and not _assigned_names(parent)
        is_set = is_new or (_name(node) or "") in names or _is_factory(node, parent)
        if (is_set and not _ignores_order(node, parent)) or _name(getattr(node, "func", None)) == "hash":
            places.append((path, node.lineno))
    return "{}:{}".format(*min(places)) if places else None


def _name(node: object) -> str | None:
    return node.id if isinstance(node, ast.Name) else node.attr if isinstance(node, ast.Attribute) else None


def _creates_set(node: ast.AST) -> bool:
    if isinstance(node, ast.BinOp):
        # The operators of the views of a dictionary return sets.
        return any(_name(getattr(it, "func", None)) in ("keys", "items") for it in (node.left, node.right))
    return isinstance(node, (ast.Set, ast.SetComp)) or _name(getattr(node, "func", None)) in ("set", "frozenset")


def _is_factory(node: ast.expr, parent: ast.AST) -> bool:
    """Returns whether a node passes the type of sets to other code, as in `defaultdict(set)`."""
    is_argument = isinstance(parent, ast.keyword) or (isinstance(parent, ast.Call) and node in parent.args)
    return is_argument and _name(node) in ("set", "frozenset")


def _assigned_names(statement: ast.AST) -> list[str]:
    """Returns the targets of an assignment, if all of them are variables or attributes."""
    if not isinstance(statement, (ast.Assign, ast.AnnAssign, ast.AugAssign)):
        return []
    targets = statement.targets if isinstance(statement, ast.Assign) else [statement.target]
    names = [name for name in map(_name, targets) if name]
    return names if len(names) == len(targets) else []


def _ignores_order(node: ast.expr, parent: ast.AST) -> bool:
    if isinstance(parent, ast.Call):
        # With a key, ties keep the order of the input.
        return node is parent.func or (_name(parent.func) in _UNORDERED_FUNCTIONS and not parent.keywords)
    if isinstance(parent, ast.Attribute):
        return parent.attr not in _ORDERED_METHODS
    return isinstance(parent, (ast.Compare, ast.If, ast.While, ast.UnaryOp))
