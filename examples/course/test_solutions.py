"""Checks that the tests of each assignment accept the correct solutions and reject the others."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

COURSE = Path(__file__).parent


def files(pattern):
    """Selects some files of all assignments. The ID of the first solution in each one ends with "-first"."""
    paths = sorted(COURSE.glob(pattern))
    assert len(paths) >= 5
    first = {path.parent: path for path in reversed(paths) if path.name != "node.py"}.values()
    ids = [it.relative_to(COURSE).as_posix() + ("-first" if it in first else "") for it in paths]
    return pytest.mark.parametrize("node", paths, ids=ids)


def grade(directory, node, *options):
    assignment = COURSE / node.relative_to(COURSE).parts[0]
    command = [sys.executable, "-m", "pytest", "-pno:cacheprovider", assignment, f"--stormglass-node={node}", *options]
    return subprocess.run(command, cwd=directory, capture_output=True, encoding="utf-8", errors="replace")


@files("*/solutions/correct*.py")
def test_correct_solution_passes(tmp_path, node):
    result = grade(tmp_path, node)
    assert result.returncode == pytest.ExitCode.OK, result.stdout


@files("*/node.py")
def test_skeleton_fails(tmp_path, node):
    assert grade(tmp_path, node, "--exitfirst").returncode == pytest.ExitCode.TESTS_FAILED


@files("*/solutions/wrong_*.py")
def test_wrong_solution_fails(tmp_path, node):
    (test,) = re.findall(r"^Fails: (\w+)", node.read_text(encoding="utf-8"), re.MULTILINE)
    result = grade(tmp_path, node, "--exitfirst", "-k", test)
    assert result.returncode == pytest.ExitCode.TESTS_FAILED, result.stdout
    # The test must fail with a violation, not with an error or an inconclusive result.
    assert not re.search("nothing was run|no verdict|^E +(ERROR|INCONCLUSIVE)", result.stdout, re.MULTILINE)
