"""Tests for vector clocks. Each test also checks the assertions of the scenario."""

import pytest
from stormglass.testing import check, simulate

SCENARIO = "clocks.ron"


def wait_for_receipt(sim, node, payload):
    """Runs until a node has received a payload."""
    sim.wait_for_output(lambda it: (it.node, it.kind) == (node, "Received") and it["message"]["payload"] == payload)


@simulate(SCENARIO, variant="scripted", seeds=1)
def test_concurrent_events(sim):
    for node, label in [(0, "a"), (0, "b"), (1, "c")]:
        sim.request(node, "Local", label)


@simulate(SCENARIO, variant="scripted", seeds=1)
def test_chain_of_messages(sim):
    """Node 2 learns of the events of node 0 only from node 1."""
    for node in (0, 1):
        sim.request(node, "Send", node + 1, "token")
        wait_for_receipt(sim, node + 1, "token")


@simulate(SCENARIO, variant="scripted", seeds=1)
def test_message_overtakes_another(sim):
    delay = sim.inject('Degrade(to: 1, delay: "1s")')
    sim.request(0, "Send", 1, "slow")
    sim.run_for(0.1)
    sim.end(delay)
    sim.request(0, "Send", 1, "fast")
    wait_for_receipt(sim, 1, "slow")


def test_random_faults():
    check(SCENARIO, seeds=50)


@pytest.mark.parametrize("n", [3, 7])
def test_message_cost(n):
    """The workload has eight messages to one node, and three multicasts."""
    check(SCENARIO, params={"n": n}, seeds=3, chaos=False, expect=["messages <= 8 + 3 * (n - 1)"])
