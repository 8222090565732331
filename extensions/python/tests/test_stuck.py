"""A handler that does not return ends the command soon, and the error names it."""

from __future__ import annotations

import os
import signal
import subprocess
import sys

import pytest
from conftest import COMMAND, Project

pytestmark = pytest.mark.skipif(not hasattr(signal, "SIGUSR1"), reason="Windows has no signals")

NODE = """
import itertools, pathlib, re
from stormglass import Node

class Stuck(Node):
    def start(self):
        pathlib.Path("started").touch()
        {loop}
"""
IN_C = ["0 in itertools.repeat(1)", "sum(itertools.count())", "max(itertools.cycle([1]))", "7 ** (self.id + 10**9)"]


def start(project: Project, loop: str, timeout: str, verb: str = "run") -> subprocess.Popen[str]:
    project.write("node.py", NODE.format(loop=loop))
    project.scenario("", protocol=f'node: "node.py", busy_timeout: "{timeout}"')
    # The limit on CPU time, unlike a timeout, does not depend on the load of the machine.
    command = ["sh", "-c", f'ulimit -t 5; exec "$0" {verb} s.ron', COMMAND]
    environment = {**os.environ, "STORMGLASS_PYTHON": sys.executable}
    return subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


@pytest.mark.parametrize("loop", IN_C)
def test_a_loop_in_c_ends_at_the_timeout(project: Project, loop: str) -> None:
    output = start(project, loop, "200ms").communicate()[0]
    assert "busy for more than 200ms" in output, output
    assert 'File "node.py", line 7, in start' in output, output


@pytest.mark.parametrize("loop", [IN_C[0], "while True: pass", "__import__('os').read(__import__('os').pipe()[0], 1)"])
@pytest.mark.parametrize("verb", ["run", "check"])
def test_sigterm_ends_a_busy_handler(project: Project, loop: str, verb: str) -> None:
    process = start(project, loop, "1h", verb)
    while not (project.path / "started").exists():
        assert process.poll() is None
    process.terminate()
    output = process.communicate(timeout=60)[0]
    assert process.returncode == 143, output
    assert "stopped while Python was busy" in output, output
    assert 'File "node.py", line 7, in start' in output, output
