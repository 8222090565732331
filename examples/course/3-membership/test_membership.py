"""Tests for group membership. Each test also checks the assertions of the scenario."""

from properties import CONVERGENCE_TIME
from stormglass.testing import check, simulate

SCENARIO = "membership.ron"


def views(sim):
    """Returns the latest view of each node."""
    return {it.node: set(it["members"]) for it in sim.outputs if it.kind == "view"}


def wait_for_convergence(sim):
    """Runs until the view of each running node is the set of running nodes."""
    sim.wait_until(lambda: all(views(sim).get(node) == set(sim.up) for node in sim.up), within=CONVERGENCE_TIME)


def assert_stable_views(sim, groups):
    """Asserts that each group becomes the view of its nodes by the deadline, and remains so for 5 s."""
    expected = {node: set(group) for group in groups for node in group}
    sim.run_for(CONVERGENCE_TIME)
    latest = views(sim)
    assert {node: latest.get(node) for node in expected} == expected
    seen = len(sim.outputs)
    sim.run_for(5)
    for it in sim.outputs[seen:]:
        if it.kind == "view":
            assert set(it["members"]) == expected[it.node], f"the view of node {it.node} changed again"


@simulate(SCENARIO, set={"network.loss": 0, "stop.at": "30s"}, seeds=1)
def test_group_forms(sim):
    assert_stable_views(sim, [sim.nodes])


@simulate(SCENARIO, set={"stop.at": "50s"}, seeds=2)
def test_crashed_nodes_are_removed(sim):
    wait_for_convergence(sim)
    sim.crash(0)
    sim.crash(sim.choose(sim.up))
    assert_stable_views(sim, [sim.up])


@simulate(SCENARIO, set={"stop.at": "85s"}, seeds=1)
def test_restarted_node_returns(sim):
    sim.run_for(40)
    crash = sim.crash(sim.choose(sim.up))
    wait_for_convergence(sim)
    sim.end(crash)
    wait_for_convergence(sim)


@simulate(SCENARIO, variant="joins", set={"network.loss": 0, "stop.at": "75s"}, seeds=1)
def test_joins_and_leaves(sim):
    sim.run_for(26)
    wait_for_convergence(sim)
    leaver = sim.choose(sim.up)
    sim.inject(f"Leave(node: {leaver})")
    sim.wait_until(lambda: all(leaver not in views(sim)[node] for node in sim.up), within=1)
    assert_stable_views(sim, [sim.up])


@simulate(SCENARIO, variant="joins", set={"network.loss": 0, "stop.at": "50s"}, seeds=10)
def test_departure_overtakes_the_first_messages(sim):
    """Node 0 joins at 5 s, and leaves while its first messages are in flight."""
    sim.run_for(4.9)
    sim.wait_until(lambda: sim.messages_from(0) > 0)
    sim.inject("Leave(node: 0)")
    sim.run_for(1)
    assert not any(0 in views(sim).get(node, ()) for node in sim.up), "a view includes node 0, which has left"


@simulate(SCENARIO, variant="unstable", set={"stop.at": "75s"}, seeds=1)
def test_partition_heals(sim):
    wait_for_convergence(sim)
    partition = sim.partition([0, 1])
    assert_stable_views(sim, [[0, 1], [2, 3, 4, 5]])
    sim.end(partition)
    assert_stable_views(sim, [sim.up])


def test_no_false_removals_under_loss():
    check(SCENARIO, params={"n": 12}, set={"network.loss": 0.2, "stop.at": "30s"}, seeds=2, chaos=False)


def test_random_faults():
    faults = ["crashes", "restarts", "partitions", "delays", "losses"]
    check(SCENARIO, variant="unstable", params={"n": 4}, set={"stop.at": "30s"}, seeds=5, chaos=faults)


def test_load_does_not_grow():
    def load(n):
        """Returns the messages per second that the busiest node sends in a stable group of `n` nodes."""
        rates = []

        @simulate(SCENARIO, params={"n": n}, set={"network.loss": 0, "stop.at": "31s"}, seeds=1)
        def measure(sim):
            sim.run_for(CONVERGENCE_TIME)
            before = [sim.messages_from(node) for node in sim.nodes]
            sim.run_for(10)
            rates.extend((sim.messages_from(node) - before[node]) / 10 for node in sim.nodes)

        measure()
        return max(rates)

    small, large = load(5), load(15)
    assert max(small, large) <= 20
    assert large <= 2 * small


@simulate(SCENARIO, params={"n": 4}, set={"stop.at": "11min"}, seeds=1)
def test_long_run(sim):
    """Counters grow large, and one node restarts more than ten times."""
    sim.run_for(150)
    for _ in range(11):
        crash = sim.crash(1)
        wait_for_convergence(sim)
        sim.end(crash)
        wait_for_convergence(sim)
