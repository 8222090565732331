"""Tests for idempotent calls. Each test also checks the assertions of the scenario."""

from stormglass.testing import check, simulate, term

SCENARIO = "counter.ron"
SERVER = 0


def add(sim, client):
    sim.request(client, "Call", term.Add(1))


def lose_replies(sim):
    return sim.inject(f"Degrade(from: {SERVER}, loss: 1)")


def restart(sim, node):
    crash = sim.crash(node)
    sim.run_for(0.05)
    sim.end(crash)
    sim.run_for(0.05)


def test_all_calls_succeed_despite_loss():
    check(SCENARIO, seeds=30, chaos=False, expect=["success_ratio == 1"])


def test_message_cost():
    """The workload has eleven calls."""
    check(SCENARIO, variant="lossless", seeds=3, chaos=False, expect=["messages <= 22"])


@simulate(SCENARIO, variant="scripted", seeds=1)
def test_lost_replies(sim):
    """The calls of one client overlap, and the counter changes before their retries."""
    loss = lose_replies(sim)
    for client in (1, 1, 2):
        add(sim, client)
    sim.run_for(1)
    sim.end(loss)


@simulate(SCENARIO, variant="scripted", seeds=1)
def test_server_restarts_before_a_retry(sim):
    loss = lose_replies(sim)
    add(sim, 1)
    sim.run_for(0.5)
    restart(sim, SERVER)
    sim.end(loss)


@simulate(SCENARIO, variant="scripted", seeds=1)
def test_client_restarts(sim):
    """The client's calls are numbered from 1 again."""
    for _ in range(2):
        add(sim, 1)
        sim.run_for(1)
        restart(sim, 1)


@simulate(SCENARIO, variant="scripted", seeds=1)
def test_server_stays_down(sim):
    """The call may have taken effect, so the client must not reject it."""
    add(sim, 2)
    sim.run_for(1)
    lose_replies(sim)
    add(sim, 1)
    sim.run_for(0.5)
    sim.crash(SERVER)


def test_random_faults():
    check(SCENARIO, seeds=300)
