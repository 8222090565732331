"""A value arrives equal and with the same types, or its send is an error."""

import marshal
import random
import shutil
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

import pytest
import values
from values import Box, Color, Courier, Pair, canonical, is_faithful

from stormglass._values import Namespace
from stormglass.testing import simulate


def test_generated_values_reach_a_test(project):
    project.scenario("")

    @simulate(project.path / "s.ron", node=Courier, seeds=10)
    def test(sim):
        sim.call(0, "Ship", 50 * sim.seed, 50)
        sim.run_for(1)
        sim.end(sim.crash(1))
        for _ in range(50):
            output = sim.wait_for_output(lambda it: it.kind == "recovered")
            assert is_faithful(output["seed"], output["value"])
        assert all(is_faithful(seed, it) for (_, seed), it in sim.state(1).disk.items())
        value = {"a": [None, True, -3, 2**63, 0.5, 1e300, 'é"\\\n\0'], "b": {}}
        assert sim.call(0, "Echo", value=value) == value
        records = (Pair("a", 2), Color.RED, [Box(1)])
        assert canonical(sim.call(0, "Describe", *records)) == canonical(records)

    test()


@pytest.mark.parametrize("command", ["run", "udp run", "udp run --processes"])
def test_generated_values_survive_the_network_and_a_restart(project, command):
    shutil.copy(values.__file__, "node.py")
    project.scenario(
        """workload: [(every: "50ms", at: "500ms", count: 1, node: 0, do: Ship(0, 200))], fault_model: CrashRecovery,
        faults: [Crash(node: 1, at: "4s", for: "500ms")], expect: ["always faithful"], stop: (at: "8s", when: Never)"""
    )
    project.run(f"stormglass {command} s.ron", 0, "200 outputs")


VERSION = """
    import enum
    from typing import NamedTuple
    from stormglass import Node, operation
    class Kind(enum.Enum):
        ADD = 1
    class Add:
        def version(self): return {number}
        class Kind(enum.Enum):
            NESTED = 1
    class Entry(NamedTuple):
        commands: list
        def version(self): return {number}
    {extra}
    class Replica{number}(Node):
        @operation
        def go(self, name):
            self.send(self.nodes, "log", log={{Kind.ADD: Entry([globals()[name](), Add.Kind.NESTED])}})
        def on_log(self, sender, log):
            entry = log[Kind.ADD]
            assert (entry.version(), entry.commands[0].version()) == ({number}, {number})
            assert entry.commands[1] is Add.Kind.NESTED
            self.mark("rebuilt")
"""


@pytest.mark.parametrize("extra", ["", "import v1"])
def test_each_version_rebuilds_values_with_its_own_classes(project, extra):
    project.write("v1.py", VERSION.format(number=1, extra=""))
    project.write("v2.py", VERSION.format(number=2, extra=f"{extra}\n    class Subtract(Add): pass"))
    protocol = 'node: "v2.py", groups: {"v1.py": 1}'
    fields = 'workload: [(at: "0s", node: {}, do: Go("{}"))], expect: ["count(rebuilt) == 4"]'
    project.scenario(fields.format("All", "Add"), protocol=protocol)
    project.run("stormglass run s.ron")
    project.scenario(fields.format(0, "Subtract"), protocol=protocol)
    project.run("stormglass run s.ron", 5, "cannot rebuild a `Subtract`")


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ("defaultdict(lambda: 0)", "only if its factory is a standard type"),
        ("{Plain(), Plain()}", "distinct objects with equal attributes"),
        ("[Day(2020, 1, 1)]", "type Day cannot leave a node"),
        ("[Path('a')]", "Path cannot leave a node"),
        ("[memoryview(b'a')]", "type memoryview cannot leave a node"),
        ("[self]", "type N cannot leave a node"),
    ],
)
def test_a_value_that_would_change_is_an_error(project, value, message):
    project.write(
        "node.py",
        f"""
        from collections import defaultdict
        from datetime import date
        from pathlib import Path
        from stormglass import Node
        class Plain: pass
        class Day(date): pass
        class N(Node):
            def start(self):
                self.disk["a"] = {value}
        """,
    )
    project.scenario("")
    project.run("stormglass run s.ron", 5, message, "at node.py:9")


def test_hostile_data_constructs_only_the_classes_of_the_protocol(monkeypatch):
    """The simulator turns a datagram or a file into such data. The names are all that the sender controls."""
    for imported in (subprocess, subprocess.Popen, Path, random.Random, eval):
        monkeypatch.setattr(values, imported.__name__, imported, raising=False)
    namespace, rng = Namespace([values], [values]), random.Random(0)
    modules = [values, subprocess, sys.modules["builtins"], sys.modules["collections"], sys.modules["os"]]
    names = [f"{prefix}{name}" for it in modules for name in vars(it) for prefix in ("", f"{it.__name__}.")]
    names += [f"Color.{it}" for it in dir(Color)] + [f"Box.{it}" for it in dir(Box)]
    standard = {"Counter", "OrderedDict", "defaultdict", "deque", "bytearray", "SimpleNamespace", "range"}
    constructed = set()
    for name in names:
        for _ in range(100):
            keys = rng.sample(["", "__class__", "__dict__", "default_factory", "args", "name", "first", "contents"], 2)
            fields = {it: rng.choice([{}, [], (1,), "ls", "RED", b"", 10**12, (..., "Plain", {})]) for it in keys}
            try:
                value = namespace.decode(marshal.dumps((..., name, fields), 2))
            except (TypeError, ValueError, KeyError):
                continue
            assert type(value).__name__ in standard or type(value).__module__ == "values", name
            assert not isinstance(value, (type, values.Node, values.Safety)), name
            assert not isinstance(value, defaultdict) or value.default_factory is not values.Plain
            constructed.add(type(value).__name__)
    assert {"Box", "Counter", "OwnList"} <= constructed


def test_a_field_that_the_sender_lacks_gets_its_default():
    namespace = Namespace([values], [values])
    received = namespace.unpack([(..., "Defaults", {"name": it}) for it in "ab"])
    assert received == [values.Defaults("a"), values.Defaults("b")]
    with pytest.raises(TypeError, match="lacks the field `name`"):
        namespace.unpack([(..., "Defaults", {})])


CHANGES = ["{}.append(1)", "{}[0]['a'] = 2", "{}[0]['b'].add(2)", "{}[1].term = 2", "{}[2][0].clear()"]
READS = ["self.disk['k']", "self.disk.get('k')", "self.disk.setdefault('k', 0)", "[*self.disk.values()][0]"]
DISK_NODE = """
    import copy
    from dataclasses import dataclass
    from stormglass import Node
    @dataclass
    class Entry:
        term: int
    class N(Node):
        def start(self):
            self.disk["k"] = [{{"a": 1, "b": {{1}}}}, Entry(1), ([1],)]
            self.kept = {kept}
            self.after(1, self.change)
        def change(self):
            {change}
"""


@pytest.mark.parametrize("change", CHANGES)
def test_a_change_of_a_value_from_the_disk_is_written_or_an_error(project, change):
    def run(kept, statement, code, *expected):
        project.write("node.py", DISK_NODE.format(kept=kept, change=statement))
        project.run("stormglass run s.ron", code, *expected)

    project.scenario("", nodes=1)
    for read in READS:
        run(None, change.format(read), 5, "the change was not written", "at node.py:13")
    run(READS[0], change.format("self.kept"), 5, "the change was not written", "at node.py:10")
    run(READS[0], change.format("self.kept") + "; self.disk['k'] != self.kept; self.disk['k'] = self.kept", 0)
    run(f"copy.deepcopy({READS[0]})", change.format("self.kept"), 0)
    write = "self.disk['k'] = self.kept"
    run(READS[0], f"{write}; {change.format('self.kept')}", 5, "the change was not written")
    run(READS[0], f"{change.format(READS[0])}; {write}", 5, "the change was not written")
    # The node holds only a part of the value.
    if change.startswith("{}[0]"):
        run(f"{READS[0]}[0]", change.replace("{}[0]", "self.kept"), 5, "the change was not written")
