"""Upgrades from one Python file to another."""

import enum
import random

import pytest

SERVER = """
    from stormglass import Node, Safety, operation
    from helper import SUFFIX

    class Server(Node):
        links = "Reliable"

        def on_echo(self, sender, text):
            return text + SUFFIX

    class Client(Node):
        @operation
        async def echo(self, text):
            return await self.call(self.random.choice(self.nodes_of(Server)), "echo", text=text)

    class Echoes(Safety):
        def on_response(self, request, value):
            assert value == request["text"]
"""
PROTOCOL = '"old/node.py:Server", groups: {"Client": 1}'
NEW = '{"protocol.node": "new/node.py:Server"}'


@pytest.fixture
def versions(project):
    """The two versions differ only in a module that both import."""
    for directory, suffix in [("old", ""), ("new", "!")]:
        project.write(f"{directory}/node.py", SERVER)
        project.write(f"{directory}/helper.py", f"SUFFIX = {suffix!r}")
    return project


def write(project, faults, count=20, expect='"always echoes"'):
    workload = f'(at: 1s, every: 10ms, count: {count}, node: 2, do: Echo("a"))'
    project.scenario(f"faults: [{faults}], workload: [{workload}], expect: [{expect}]", 3, PROTOCOL)


@pytest.mark.parametrize("command", ["run", "udp run", "udp run --processes"])
def test_a_node_keeps_its_role_and_its_version_but_not_its_modules(versions, command):
    upgrade = f"Upgrade(1, {NEW}, at: 100ms, for: 50ms), Crash(1, at: 500ms, for: 50ms)"
    write(versions, upgrade, count=40)
    versions.run(f"stormglass {command} s.ron", 1, "versions of n1: 1 → 2 at", 'returned "a!"')
    write(versions, upgrade + ', Upgrade(1, {"protocol.node": "old/node.py:Server"}, at: 700ms, for: 50ms)')
    versions.run(f"stormglass {command} s.ron", 0)


def test_a_group_of_another_version_has_the_same_role(versions):
    write(versions, "")
    groups = '{"new/node.py:Server": 1, "Client": 1}'
    versions.write("new/node.py", SERVER.replace("SUFFIX\n\n    class Client", '"!"\n\n    class Client'))
    versions.run(f"stormglass run s.ron --set 'protocol.groups={groups}'", 1, 'returned "a!"')


def test_explore_covers_a_fixed_mix_and_rejects_a_rollout(versions):
    write(versions, f"Upgrade(1, {NEW}, at: 0s)", count=1)
    versions.run("stormglass explore s.ron", 1, "versions of n1: 2; others: 1")
    versions.run("stormglass explore s.ron --without faults", 0)
    versions.run("stormglass explore s.ron --set faults.0.at=1s", 2, "only a fixed mix of versions")


@pytest.mark.parametrize(
    ("old", "new", "part"),
    [
        ('links = "Reliable"', 'links = "Fifo"', "the required links"),
        (
            "class Client(Node)",
            "class Client(__import__('stormglass').Consensus):\n        propose = print\n    class X(Node)",
            "the port",
        ),
    ],
)
def test_the_versions_must_fit_one_cluster(versions, old, new, part):
    versions.write("new/node.py", SERVER.replace(old, new))
    write(versions, f"Upgrade(1, {NEW}, at: 1s)")
    versions.run("stormglass run s.ron", 2, f"an upgrade cannot change {part}")


def test_a_scenario_can_use_the_names_of_any_version(versions):
    added = """
        @operation
        def ping(self):
            self.mark("pinged")

    class Echoes"""
    versions.write("new/node.py", SERVER.replace("\n    class Echoes", added))
    fields = (
        f'faults: [Upgrade(2, {NEW}, at: 1s)], workload: [(at: 3s, node: 2, do: Ping)], expect: ["sometimes pinged"]'
    )
    versions.scenario(fields, 3, PROTOCOL)
    versions.run("stormglass run s.ron", 0)
    versions.run("stormglass check s.ron --chaos delays --seeds 20", 0)


def test_a_saved_failure_follows_the_versions_of_its_scenario(versions):
    write(versions, f"Upgrade(server, {NEW}, at: 100ms, for: 50ms)")
    versions.run("stormglass check s.ron", 1, "triggered by an upgrade")
    versions.run("stormglass check s.ron --chaos none --seeds 1", 1, "still fails")
    versions.write("fixed/node.py", SERVER)
    versions.write("fixed/helper.py", "SUFFIX = ''")
    # The saved failure still names this file, which must not even be imported.
    versions.write("new/helper.py", "open('IMPORTED', 'w'); SUFFIX = ''")
    write(versions, f"Upgrade(server, {NEW.replace('new', 'fixed')}, at: 100ms, for: 50ms)")
    versions.run("stormglass check s.ron --chaos none --seeds 1", 0, "passes now")
    versions.run("stormglass run s.failures", 2, "--allow-programs")
    assert not (versions.path / "IMPORTED").exists()


def test_a_script_can_upgrade_a_node(versions):
    versions.scenario("stop: (at: 10s)", 3, PROTOCOL)
    versions.write(
        "test_it.py",
        f"""
        from stormglass.testing import simulate

        @simulate("s.ron", seeds=2)
        def test_upgrade(sim):
            assert sim.call(2, "Echo", "a") == "a"
            partition = sim.partition([0])
            sim.inject('Upgrade(node: server, set: {NEW}, for: 1s)')
            sim.run_for(0.5)
            assert sim.up == [1, 2]
            sim.end(partition)
            sim.run_for(2)
            assert sim.call(2, "Echo", "a") == "a!"
        """,
    )
    versions.run("pytest test_it.py", 0, "1 passed")


ROLES = """
    import enum
    from stormglass import Node

    Role = enum.{base}("Role", {members}, module=__name__)

    class Member(Node):
        def start(self):
            self.disk.setdefault("roles", [Role(2)])
            self.output("stored", role=self.disk["roles"][0].name)
            self.send(self.peers, "nested", role=Role(2))
            self.send(self.peers, Role(2))

        def on_nested(self, sender, role):
            assert role is Role(2), role

        def on_role(self, sender, message):
            assert message is Role(2), message
"""


@pytest.mark.parametrize("seed", range(8))
def test_an_enum_is_stored_and_sent_by_value(project, seed):
    rng = random.Random(seed)
    base = rng.choice(["Enum", "IntEnum"])
    versions = [rng.sample("ABC", 3), rng.sample("ABCD", rng.choice([1, 3, 4]))]
    for number, members in enumerate(versions):
        project.write(f"v{number}.py", ROLES.format(base=base, members=members))
    project.scenario('faults: [Upgrade(0, {"protocol.node": "v1.py"}, at: 1s)]', 2, '"v0.py"')
    try:
        name = getattr(enum, base)("Role", versions[1])(2).name
    except ValueError as error:
        project.run("stormglass run s.ron", 5, str(error))
    else:
        project.run(f"""stormglass run s.ron --expect 'node 0 outputs stored(role: "{name}")'""")


def test_an_enum_can_override_its_value(project):
    override = "Role.value = property(lambda self: self._value_ + 1)\n\n    class Member"
    project.write("node.py", ROLES.format(base="Enum", members=list("ABC")).replace("class Member", override))
    project.scenario("")
    project.run("stormglass run s.ron")


@pytest.mark.parametrize("value", ["1", "0.5", "True", '"a"'])
def test_a_rollback_to_the_value_of_the_class_keeps_its_number(project, value):
    project.write("node.py", f"from stormglass import Node\nclass A(Node):\n    setting = {value}")
    other = {"True": "false", '"a"': '"b"'}.get(value, "2")
    upgrades = [f'Upgrade(0, {{"protocol.setting": {it}}}, at: {at}s)' for it, at in [(other, 1), (value.lower(), 3)]]
    project.scenario(f"faults: [{', '.join(upgrades)}]")
    project.run("stormglass run s.ron", 0, "1 → 2 at 1s → 1 at 3s")
