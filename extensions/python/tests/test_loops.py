"""An endless loop is a failure, and a slow handler is not."""

import json
import sys
import textwrap

import pytest

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="the count is started by a signal")

NODE = """
from stormglass import Node, operation

def helper(count):
    for _ in range(count):
        pass

class Looping(Node):
    @operation
    def go(self):
        self.send(self.nodes, "data")

    def on_data(self, sender):
        if self.id == 1:
BODY
"""
FIRST_LINE = 14


def write(project, body):
    project.write("node.py", NODE.replace("BODY", textwrap.indent(body, " " * 12)))
    workload = 'workload: [(every: "1ms", count: 2, node: 0, do: Go)], expect: ["eventually termination within 1s"]'
    project.scenario(workload, 2, 'node: "node.py", busy_timeout: "200ms"')


@pytest.mark.parametrize(
    ("body", "line"),
    [
        ("while sender == 0: pass", 0),
        ("while sender == 0:\n    print('.', end='')", 0),
        ("while sender == 0:\n    helper(1000)\n    print(id(object()))", 0),
        ("for _ in range(3):\n    while sender == 0:\n        helper(1)", 1),
        ("while sender == 0:\n    for _ in range(100_000):\n        pass", 0),
        ("while sender == 0:\n    try:\n        helper(50)\n    except:\n        pass", 0),
    ],
)
def test_a_loop_fails_at_its_first_line(project, body, line):
    write(project, body)
    place = f"line {FIRST_LINE + line}, in on_data"
    project.run("stormglass run s.ron --check-determinism", 5, "EndlessLoop", place)


def test_a_search_saves_a_loop_that_fails_again(project):
    write(project, "while sender == 0: pass")
    (result,) = json.loads(project.run("stormglass check s.ron --json --quiet", 5))["scenarios"]
    saved = result["failures"][0]["minimized"]
    assert saved["is_minimal"]
    project.run(f"stormglass run {saved['file']} --allow-programs", 5, "EndlessLoop")


RESTARTED_COUNTS = """
import signal
from stormglass import _loops, _step

step = _step.Step((0, 0), lambda _: 0)
restarts, confirmations = [], []

def restart(_, frame):
    restarts.append(_loops.LineCounter(step, frame, lambda: confirmations.append(True)))

def handler(attempt):
    while len(restarts) == attempt:
        pass
    for _ in range(20_000):
        pass

signal.signal(signal.SIGALRM, restart)
for attempt in range(50):
    counter = _loops.LineCounter(step)
    signal.setitimer(signal.ITIMER_REAL, 0.001)
    handler(attempt)
    counter.stop()
print(len(confirmations), "confirmed")
"""


def test_the_watchdog_can_restart_a_count_at_any_point(project):
    """Once a loop is known, the signal usually arrives within the function that counts its lines."""
    project.write("counts.py", RESTARTED_COUNTS)
    project.run("python counts.py", 0, "50 confirmed")


@pytest.mark.parametrize("command", ["run", "check"])
def test_a_slow_handler_with_few_lines_is_inconclusive(project, command):
    write(project, "for _ in range(200):\n    sum(range(1_000_000))")
    project.run(f"stormglass {command} s.ron", 3, "busy_timeout", "in on_data")
