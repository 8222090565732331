"""Upgrades from one Python file to another."""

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
    versions.run("stormglass check s.ron --chaos --fail-fast", 1, "triggered by an upgrade")
    versions.run("stormglass check s.ron --seeds 1", 1, "still fails")
    versions.write("fixed/node.py", SERVER)
    versions.write("fixed/helper.py", "SUFFIX = ''")
    # The saved failure still names this file, which must not even be imported.
    versions.write("new/helper.py", "open('IMPORTED', 'w'); SUFFIX = ''")
    write(versions, f"Upgrade(server, {NEW.replace('new', 'fixed')}, at: 100ms, for: 50ms)")
    versions.run("stormglass check s.ron --seeds 1", 0, "passes now")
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
