"""Runs the `stormglass` command in a temporary directory."""

import os
import re
import shlex
import shutil
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

COMMAND = os.environ.get("STORMGLASS") or shutil.which("stormglass")


class Project:
    def __init__(self, path):
        self.path = path

    def write(self, name, text):
        path = self.path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(textwrap.dedent(text).lstrip("\n"), encoding="utf-8")

    def scenario(self, fields, nodes=2, protocol='"node.py"'):
        self.write("s.ron", f'(name: "s", nodes: {nodes}, protocol: Python({protocol}), {fields})')

    def run(self, command, code=0, *expected, stdin=""):
        """Checks the exit code, if any, and the output of a command line, and returns the output."""
        program, *arguments = shlex.split(command)
        programs = {"stormglass": [COMMAND], "python": [sys.executable]}
        start = programs.get(program, [sys.executable, "-m", program, "-p", "no:cacheprovider"])
        environment = {**os.environ, "STORMGLASS_PYTHON": sys.executable, "PYTHONIOENCODING": "utf-8"}
        streams = {"input": stdin, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "encoding": "utf-8"}
        result = subprocess.run(start + arguments, cwd=self.path, env=environment, timeout=600, **streams)
        assert code is None or result.returncode == code, result.stdout
        for part in expected:
            # Reports wrap their lines.
            assert " ".join(part.split()) in " ".join(result.stdout.split()), result.stdout
        return result.stdout

    def fingerprint(self, scenario):
        return re.search(r'"fingerprint": ?"?(\w+)', self.run(f"stormglass run {scenario} --json", None))[1]


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return Project(tmp_path)


@pytest.fixture
def repository():
    return Path(__file__).parents[3]
