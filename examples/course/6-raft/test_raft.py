"""Tests of the log and of the store. Each test also checks the assertions of its scenario."""

import pytest
from stormglass.testing import check, explore, simulate, term

LOG = {"scenario": "raft.ron", "node": "node.py:Raft"}
STORE = {"scenario": "store.ron", "node": "node.py:Server"}
SERVERS = [0, 1, 2]
ANN, BOB = 3, 4


def leader(sim, nodes, within=5):
    """Waits until exactly one of some nodes is a leader."""

    def find():
        leaders = [it for it in nodes if sim.summary(it).phase == "leader"]
        return leaders[0] if len(leaders) == 1 else None

    return sim.wait_for(find, within=within)


@simulate(**LOG, seeds=2, set={"stop.at": "12s"})
def test_log_accepts_commands_at_any_node(sim):
    indexes = [sim.call(node, "Append", f"from {node}")["index"] for node in sim.nodes]
    assert indexes == sorted(set(indexes))


@simulate(**LOG, seeds=2, set={"nodes": 5, "stop.at": "15s"})
def test_log_needs_a_majority(sim):
    old = leader(sim, sim.nodes)
    sim.call(old, "Append", "a")
    minority = [old, (old + 1) % 5]
    partition = sim.partition(minority)
    blocked = sim.request(old, "Append", "b")
    sim.call(leader(sim, set(sim.nodes) - set(minority)), "Append", "c")
    assert not sim.has_response(blocked)
    sim.end(partition)
    sim.response(blocked)


@simulate(**LOG, seeds=4, set={"stop.at": "15s"})
def test_log_of_a_deposed_leader_is_longer_but_older(sim):
    old = leader(sim, sim.nodes)
    sim.call(old, "Append", "a")
    isolation = sim.partition([old])
    for command in "bcdef":
        sim.request(old, "Append", command)
    new = leader(sim, set(sim.nodes) - {old})
    sim.call(new, "Append", "g")
    crash = sim.crash(new)
    sim.end(isolation)
    sim.call(old, "Append", "h")
    sim.end(crash)


def test_log_elections_with_a_restart():
    explore(**LOG, variant="election", timers=3, crashes=1, restarts=1, losses=0, states=100_000)


def test_log_elections_with_five_nodes():
    check(**LOG, variant="election", seeds=100, set={"nodes": 5, "network.duplicate": 0.3})


@simulate(**LOG, seeds=3, set={"network.loss": 0, "stop.at": "40s"})
def test_log_entry_of_an_earlier_term_is_on_a_majority(sim):
    """Figure 8 of the paper, with three nodes."""
    first = leader(sim, sim.nodes)
    sim.call(first, "Append", "a")
    sim.run_for(1)
    isolations = {first: sim.partition([first])}
    request = sim.request(first, "Append", "b")
    second = leader(sim, set(sim.nodes) - {first})
    isolations[second] = sim.inject(term.Isolate(node=second))
    sim.request(second, "Append", "c")
    sim.run_for(0.0005)
    sim.end(sim.inject(term.Crash(node=second, loses=term.All)))
    sim.end(isolations[first])
    limit = sim.now + 4
    sim.wait_until(lambda: sim.has_response(request) or sim.now >= limit)
    crash = sim.inject(term.Crash(node=first, loses=term.All))
    sim.end(isolations[second])
    sim.run_for(4)
    sim.end(crash)


@simulate(**LOG, seeds=2, set={"nodes": 5, "network.loss": 0, "stop.at": "60s"})
def test_log_ignores_replies_from_an_earlier_term(sim):
    """A follower acknowledges entries that are then overwritten. Its replies arrive in a later term of the leader."""
    old = leader(sim, sim.nodes)
    sim.call(old, "Append", "a")
    follower, *others = [it for it in sim.nodes if it != old]
    partition = sim.partition([old, follower])
    sim.inject(term.Degrade(from_=follower, to=old, delay="20s", for_="200ms"))
    arrival = sim.now + 20
    for command in "bcdefghijklmnopq":
        sim.request(old, "Append", command)
    sim.run_for(0.2)
    sim.end(sim.crash(old))
    sim.call(leader(sim, others), "Append", "r")
    sim.end(partition)
    sim.call(old, "Append", "s")

    # Only the old leader can now reach a majority. It then loses all followers but one.
    star = sim.inject(term.OneWay(from_=[follower, *others], to=[follower, *others]))
    sim.run_for(max(0, arrival - 0.1 - sim.now))
    crashes = [sim.crash(it) for it in [follower, *others[1:]]]
    request = sim.request(old, "Append", "t")
    sim.run_for(2)
    assert not sim.has_response(request), "two of five nodes have committed a command"
    for fault in [star, *crashes]:
        sim.end(fault)


def test_log_follows_the_model():
    check(**LOG, variant="model", seeds=8)


def test_log_is_not_overwritten():
    check(**LOG, variant="conflicts", seeds=120)


@pytest.mark.parametrize("nodes", [3, 5])
def test_log_with_short_terms(nodes):
    """Each leader gets commands, and is soon isolated. Some nodes restart, and some messages are very late."""

    @simulate(**LOG, variant="stale", seeds=4, set={"nodes": nodes})
    def depose_leaders(sim):
        isolations = {}
        for _ in range(15):
            slow = term.Degrade(from_=sim.choose(sim.nodes), delay=term.Uniform("0s", "1s"), for_="500ms")
            sim.inject(slow)
            elected = leader(sim, set(sim.nodes) - set(isolations), within=10)
            for _ in range(sim.choose(range(3))):
                sim.request(elected, "Append", "x")
                sim.run_for(sim.choose([0, 0.005, 0.02, 0.2]))
            isolations[elected] = sim.inject(term.Isolate(node=elected))
            if sim.choose([False, True]):
                sim.end(sim.crash(sim.choose(sim.nodes)))
            if len(isolations) > nodes // 2:
                sim.end(isolations.pop(next(iter(isolations))))
            sim.run_for(sim.choose([0.02, 0.2]))
        for isolation in isolations.values():
            sim.end(isolation)
        sim.call(0, "Append", "last")

    depose_leaders()


def test_log_under_random_faults():
    check(**LOG, variant="commands", seeds=12)


@simulate(**STORE, seeds=2, set={"stop.at": "12s"})
def test_clients_see_each_others_writes(sim):
    assert sim.call(ANN, "Get", key="a") == ""
    assert sim.call(ANN, "Put", key="a", value="x") == "ok"
    assert sim.call(BOB, "Append", key="a", value="y") == "ok"
    assert sim.call(ANN, "Get", key="a") == "xy"


@simulate(**STORE, seeds=2, set={"stop.at": "15s"})
def test_a_lost_reply_does_not_repeat_a_command(sim):
    leader(sim, SERVERS)
    deafness = sim.inject(term.OneWay(from_=SERVERS, to=ANN))
    request = sim.request(ANN, "Append", key="a", value="x")
    sim.run_for(3)
    sim.end(deafness)
    sim.response(request)
    assert sim.call(BOB, "Get", key="a") == "x"


@simulate(**STORE, seeds=2, set={"stop.at": "18s"})
def test_a_minority_serves_no_stale_value(sim):
    sim.call(ANN, "Put", key="a", value="old")
    partition = sim.partition([leader(sim, SERVERS), ANN])
    sim.call(BOB, "Put", key="a", value="new")
    request = sim.request(ANN, "Get", key="a")
    sim.run_for(3)
    sim.end(partition)
    assert sim.response(request) == "new"


@simulate(**STORE, seeds=2, set={"stop.at": "15s"})
def test_all_nodes_restart(sim):
    for value in ["x", "y"]:
        sim.call(ANN, "Append", key="a", value=value)
        for crash in [sim.crash(node) for node in sim.nodes]:
            sim.end(crash)
    assert sim.call(ANN, "Get", key="a") == "xy"


def test_store_under_random_faults():
    check(**STORE, variant="clients", seeds=12)


@simulate(**STORE, seeds=1, set={"stop.at": "70s"})
def test_long_run(sim):
    """There are more than ten terms and more than a hundred entries."""
    for term_number in range(12):
        crash = sim.crash(leader(sim, SERVERS))
        for number in range(9):
            sim.call(sim.choose([ANN, BOB]), "Append", key=f"key-{number % 3}", value=f"{term_number}.{number} ")
        sim.end(crash)
    for number in range(3):
        assert len(sim.call(ANN, "Get", key=f"key-{number}").split()) == 36
