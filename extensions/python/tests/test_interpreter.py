"""Tests the search for code that depends on the order of a set."""

import ast

import pytest

from stormglass._interpreter import find_hash_order

SETS = ["set()", "{1}", "{it for it in ()}", "frozenset()", "a.keys() - b"]
ORDERED = ["for it in S: pass", "[it for it in S]", "list(S)", "S.pop()", "f(*S)", "t = S", "str(S)", "min(S, key=f)"]
UNORDERED = ["x in S", "S.add(x)", "len(S)", "sorted(S)", "S == t", "if S: pass", "not S", "max(S)"]


def find(source):
    return find_hash_order({"node.py": ast.parse(source)})


@pytest.mark.parametrize("name", ["seen", "self.seen"])
@pytest.mark.parametrize("creation", SETS)
def test_only_uses_that_reveal_the_order_are_found(name, creation):
    for use in ORDERED + UNORDERED:
        expected = "node.py:2" if use in ORDERED else None
        assert find(f"{name} = {creation}\n{use.replace('S', name)}") == expected, use
        assert find(f"pass\n{use.replace('S', f'({creation})')}") == (None if use == "t = S" else expected), use


@pytest.mark.parametrize(
    "source", ["a[1] = set()", "a.setdefault(1, set())", "defaultdict(set)", "field(default_factory=set)", "hash(a)"]
)
def test_a_set_that_cannot_be_followed_is_found(source):
    assert find(source) == "node.py:1"
