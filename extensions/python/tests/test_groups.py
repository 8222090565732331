"""A group joins the replicas of the first class if its class derives from that class and has no other role.

The number of replicas determines how many crashes a search tolerates.
"""

from __future__ import annotations

import random

import pytest
from conftest import Project

NODE = """
from stormglass import Node, operation

class Server(Node):
    @operation
    def go(self):
        self.send(self.peers, "data")

    def on_data(self, sender):
        {statement}

class Other({base}):
    {body}

class Derived(Other):
    pass

Alias = Other
"""

# The base and the body of `Other`, a statement of `Server`, and whether the group has replicas.
CASES = [
    ("Server", "pass", "pass", True),
    ("Server", "def on_data(self, sender): self.count = 1", "pass", True),
    ("Server", "@operation\n    def go(self): pass", "pass", True),
    ("Server", "pass", "self.nodes_of(Server)", True),
    ("Server", "pass", "self.name = 'nodes_of(Other)'", True),
    ("Server", "@operation\n    def read(self): pass", "pass", False),
    ("Server", "pass", "self.nodes_of(Other)", False),
    ("Server", "pass", "self.nodes_of(cls=Alias)", False),
    ("Server", "pass", "self.nodes_of(Other if sender else Server)", False),
    ("Node", "def on_data(self, sender): pass", "pass", False),
]


@pytest.mark.parametrize(("base", "body", "statement", "has_replicas"), CASES)
def test_only_replicas_raise_the_tolerance(
    project: Project, base: str, body: str, statement: str, has_replicas: bool
) -> None:
    rng = random.Random(base + body + statement)
    servers, others, group = rng.randint(1, 4), rng.randint(2, 4), rng.choice(["Other", "Derived"])
    project.write("node.py", NODE.format(base=base, body=body, statement=statement))
    tolerance = (servers + others * has_replicas - 1) // 2
    for crashes in (tolerance, tolerance + 1):
        faults = ", ".join(f'Crash(node: {node}, at: "5ms")' for node in range(crashes))
        fields = f'workload: [(at: "1ms", node: 0, do: Go)], faults: [{faults}], fault_model: CrashStop'
        protocol = f'node: "node.py:Server", groups: {{"{group}": {others}}}'
        project.scenario(f'{fields}, expect: ["eventually termination within 1s"]', servers + others, protocol)
        report = project.run("stormglass run s.ron")
        assert ("n > 2f" in " ".join(report.split())) == (crashes > tolerance), report
