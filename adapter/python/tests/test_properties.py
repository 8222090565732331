"""The verdicts of Python properties, and their reports."""

import pytest

NODE = """
from stormglass import *

class Member(Node):
    delay = 0.5

    def start(self):
        self.after(self.delay, self.greet)

    def greet(self):
        self.output("hello", side=self.random.choice("ab"))

class Greets(Liveness):
    def start(self):
        self.silent = set(self.nodes)

    def on_hello(self, node, side):
        self.silent.discard(node)

    def pending(self):
        return [Pending(node, f"node {node} is silent") for node in self.silent & self.correct]

class SameSide(Safety):
    def start(self):
        self.sides = set()

    def on_hello(self, node, side):
        self.sides.add(side)
        assert len(self.sides) == 1

class Misspelled(Safety):
    def on_helo(self, node, side):
        assert False

class Broken(Safety):
    def on_hello(self, node, side):
        {}[side]

class Timed(Safety):
    timed = True

    def on_hello(self, node, side):
        assert self.now < 1, "too late"
"""


@pytest.mark.parametrize(
    ("arguments", "code", "text"),
    [
        ("run --expect 'eventually greets within 500ms'", 0, "2 obligations"),
        ("run --expect 'eventually greets within 499ms'", 1, "is silent (until 500ms)"),
        ("run --expect 'eventually greets within 1s' --set protocol.delay=9 --set stop.at=2s", 1, "node 0 is silent"),
        ("run --expect 'eventually greets within 3s' --set protocol.delay=9 --set stop.at=2s", 3, "is silent"),
        (
            """run --expect 'eventually greets within 1s' --set 'faults=[Pause(node: 0, at: "0.1s", for: "5s")]'""",
            0,
            "",
        ),
        ("""run --expect 'eventually greets within 1s' --set 'faults=[Crash(node: 0, at: "0.1s")]'""", 0, ""),
        ("check --expect 'always same_side'", 1, "`assert len(self.sides) == 1` failed"),
        ("run --expect 'for nodes [0]: always same_side' --seeds 1..=20", 0, ""),
        ("explore --expect 'always same_side'", 1, "the simulator confirmed it"),
        ("explore --expect 'eventually greets within 1s' --crashes 1", 0, "PROVEN"),
        ("run --expect 'always misspelled'", 3, "not exercised"),
        ("run --expect 'always broken'", 3, "{}[side]"),
        ("explore --expect 'always broken'", 2, "{}[side]"),
        ("run --expect 'always timed'", 0, ""),
        ("run --expect 'always timed' --set protocol.delay=1", 1, "too late"),
        ("explore --expect 'always timed'", 2, "timing property"),
    ],
)
def test_verdict(project, arguments, code, text):
    project.write("node.py", NODE)
    project.scenario("")
    project.run(f"stormglass {arguments} s.ron", code, text)
