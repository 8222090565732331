"""The additions of Python 3.15 work in nodes."""

from __future__ import annotations

import sys

import pytest
from conftest import Project

pytestmark = pytest.mark.skipif(sys.version_info < (3, 15), reason="needs Python 3.15")


def test_lazy_imports(project: Project) -> None:
    project.write("inner.py", "import dataclasses\n@dataclasses.dataclass\nclass Ping:\n    n: int\n")
    project.write("outer.py", "lazy from inner import Ping\nlazy import node\ndef ping(n): return Ping(n)\n")
    node = """
        lazy import outer
        lazy import json, time
        lazy import not_installed
        from stormglass import Node, operation

        class Sender(Node):
            @operation
            def go(self):
                self.send(self.peers, outer.ping(json.loads("1") + int(time.monotonic())))

            def on_ping(self, sender, message):
                self.output("got", n=message.n)
        """
    project.write("node.py", node)
    project.scenario('workload: [(at: "1ms", node: 0, do: Go)], expect: ["node 1 outputs (n: 1)"]')
    project.run("stormglass run s.ron --check-determinism", 0, "PASS")


def test_frozendict(project: Project) -> None:
    node = """
        from stormglass import Node, operation

        SHARED = frozendict(items=[])

        class Sender(Node):
            @operation
            def go(self, table: frozendict[str, int]):
                assert type(table) is frozendict
                self.table = self.disk["table"] = frozendict({table: {table}, 2: (table,)})
                self.send(self.peers, "ping", copy=self.table)

            @operation
            def share(self):
                SHARED["items"].append(1)

            def on_ping(self, sender, copy):
                table = frozendict(n=1)
                assert type(copy) is frozendict and copy == {table: {table}, 2: (table,)}
                self.output("got", n=copy[2][0]["n"])
        """
    project.write("node.py", node)
    project.scenario('workload: [(at: "1ms", node: 0, do: Go(table: {"n": 1}))], expect: ["node 1 outputs (n: 1)"]')
    project.run("stormglass run s.ron --check-determinism", 0, "PASS")
    project.run("stormglass trace latest --kinds send", 0, "frozendict")
    project.run("stormglass explore s.ron", 0)
    project.run("stormglass run s.ron --set workload.0.do=Share", 3, "which all nodes and all runs share")
