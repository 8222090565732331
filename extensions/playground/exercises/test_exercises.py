"""Checks that the playground's search finds the bug of each exercise and starter, and none in a solution."""

import json
import os
import subprocess
from pathlib import Path

import pytest
from stormglass import Node, ports

EXERCISES = sorted(it.parent for it in Path(__file__).parent.glob("*/solution.py"))
INDEX = json.loads(Path(__file__).with_name("index.json").read_text(encoding="utf-8"))
STARTERS = {it["port"]: Path(__file__).with_name(it["name"]) for it in INDEX if "port" in it}


def stormglass(directory, command, exercise, *options):
    arguments = [os.environ["STORMGLASS"], command, exercise / f"{exercise.name}.ron", *options]
    return subprocess.run(arguments, cwd=directory, capture_output=True, encoding="utf-8")


def search(directory, exercise, node):
    options = ["--seeds=1000", "-o", directory, f'--set=protocol.node="{node}"']
    return stormglass(directory, "check", exercise, *options)


def test_each_port_has_a_starter():
    classes = [it for it in vars(ports).values() if isinstance(it, type) and issubclass(it, Node)]
    assert STARTERS.keys() == {it.__name__ for it in classes}


@pytest.mark.parametrize("exercise", [*EXERCISES, *STARTERS.values()], ids=lambda it: it.name)
def test_only_a_search_finds_the_bug(tmp_path, exercise):
    assert stormglass(tmp_path, "run", exercise).returncode == 0
    assert "\nFAIL" in search(tmp_path, exercise, "node.py").stdout


@pytest.mark.parametrize("exercise", EXERCISES, ids=lambda it: it.name)
def test_solution_passes(tmp_path, exercise):
    result = search(tmp_path, exercise, "solution.py")
    assert result.returncode == 0, result.stdout


@pytest.mark.parametrize(
    ("name", "old", "new"),
    [
        ("link", "(sender, number)", "number"),
        ("link", "(sender, number)", "(sender, text)"),
        ("multicast", "(origin, text) in self.delivered", "any(text == it for _, it in self.delivered)"),
        ("rpc", "key not in self.applied", "key not in sorted(self.applied, key=lambda it: it[::-1])[-4:]"),
        ("vector-clocks", "all(past[i] <= self.clock[i] for i in self.nodes)", "past <= self.clock"),
        ("vector-clocks", "all(past[i] <= self.clock[i] for i in self.nodes)", "sum(past) <= sum(self.clock)"),
    ],
)
def test_a_plausible_wrong_fix_fails(tmp_path, name, old, new):
    exercise = Path(__file__).with_name(f"exercise-{name}")
    code = (exercise / "solution.py").read_text(encoding="utf-8")
    (tmp_path / "wrong.py").write_text(code.replace(old, new), encoding="utf-8")
    assert "\nFAIL" in search(tmp_path, exercise, (tmp_path / "wrong.py").as_posix()).stdout
