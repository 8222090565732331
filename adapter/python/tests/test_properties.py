"""The verdicts of Python properties, and their reports."""

import pytest

NODE = """
from stormglass import *

class Member(Node):
    delay = 0.5

    def start(self):
        self.after(self.delay, self.greet)

    @operation
    def identify(self, request):
        self.reply(request, request)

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

class Expires(Liveness):
    timed = True

    def pending(self):
        return [Pending(0, "waiting")] if self.now < 0.1 else []

class SameId(Safety):
    def on_response(self, request, value):
        assert request.id == value

class Mutable(Linearizability):
    def start(self):
        pass

    def apply(self, state, request):
        return [], None

class Timed(Safety):
    timed = True

    def on_hello(self, node, side):
        assert self.now < 1, "too late"
"""
IDENTIFY = """--set 'workload=[(at: "2s", node: 1, do: Identify)]'"""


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
        ("run --expect 'eventually expires within 1s'", 3, "`pending` cannot read `self.now`"),
        (f"run --expect 'always mutable' {IDENTIFY}", 3, "in the property Mutable"),
        (f"run --expect 'always mutable' {IDENTIFY}", 3, "the state [] must be immutable"),
        *[
            (f"run --expect 'always same_id' {IDENTIFY} --set 'faults=[{faults}]'", 0, "")
            for faults in [
                'Join(node: 1, at: "1s")',
                'Join(node: 0, at: "0s"), Join(node: 1, at: "0s")',
                'Leave(node: 1, at: "0s"), Join(node: 1, at: "1s")',
                'Crash(node: 1, at: "0s", for: "1s")',
            ]
        ],
        ("explore --expect 'always timed'", 2, "timing property"),
    ],
)
def test_verdict(project, arguments, code, text):
    project.write("node.py", NODE)
    project.scenario("")
    project.run(f"stormglass {arguments} s.ron", code, text)


def test_exploration_does_not_merge_sets_whose_next_pop_differs(project):
    project.write(
        "node.py",
        """
        from stormglass import *

        class Popper(Node):
            def start(self):
                self.items = {self.random.choice([1, 3])}
                self.items.pop()
                self.after(1, self.again)

            def again(self):
                self.items |= {2, 5}
                self.output("popped", item=self.items.pop())

        class PopsTwo(Safety):
            def on_popped(self, node, item):
                assert item == 2
        """,
    )
    project.scenario('expect: ["always pops_two"]', 1)
    project.run("stormglass explore s.ron", 1)
