"""Checks the rules of histories, identities and linearizability on generated inputs."""

import itertools
import random

import pytest
from values import canonical, generate_value

from stormglass import Linearizability, Node, _state, _step, operation
from stormglass._describe import _plan
from stormglass._runtime import Operation, Runtime
from stormglass._scenario import literal, term
from stormglass._values import Peers
from stormglass.properties import _Cluster, _Routes
from stormglass.testing import simulate


class Wanderer(Node):
    """Uses every kind of input, but only after a while, so that runs share the start of their histories."""

    def start(self):
        self.count = 0
        self.steps = (it * it for it in itertools.count())

    @operation
    def poke(self, hops):
        self.on_hop(self.id, hops)

    def on_hop(self, sender, hops):
        self.count += 1
        choice = next(self.steps)
        if self.count > 4:
            choice += self.random.randrange(5) + int(self.now * 1000) + int(self.wall_time)
            self.disk["count"] = self.count
        print("hop", hops)
        self.output("visit", choice=choice, earlier=self.disk.get("count"))
        if hops:
            self.after(0.001, self.forward, self.nodes[choice % 3], hops - 1, jitter=0.01)

    def forward(self, to, hops):
        self.send(to, "hop", hops=hops)


def test_cached_steps_equal_computed_steps(project):
    """A test's own run calls every handler, and its recording runs from the cache. Their fingerprints must agree."""
    project.scenario('network: (latency: Uniform(min: "1ms", max: "9ms"), duplicate: 0.1)', 3)

    @simulate(project.path / "s.ron", node=Wanderer, seeds=150)
    def test(sim):
        for _ in range(4):
            node = sim.choose(sim.nodes)
            sim.request(node, "Poke", sim.choose(range(5)))
            sim.run_for(sim.choose([0, 0.01, 0.1]))
            if sim.choose([False, False, True]):
                sim.end(sim.crash(node))

    test()


def test_peers_behave_like_a_tuple():
    for nodes in [range(1), range(2, 7), (0, 3, 4)]:
        for own in nodes:
            peers, expected = Peers(nodes, own), tuple(it for it in nodes if it != own)
            assert (peers, len(peers), peers[1:]) == (expected, len(expected), expected[1:])
            assert peers + expected == expected * 2
            assert [peers[it] for it in range(-len(peers), len(peers))] == [*expected, *expected]
            assert [it for it in range(-1, 9) if it in peers] == list(expected)
            with pytest.raises(IndexError):
                peers[len(peers)]


def create(cls):
    runtime = Runtime(0, 0, [(_plan(cls), range(2))])
    runtime.on_boot([], {})
    return runtime.root


def identity(**attributes):
    node = create(Node)
    vars(node).update(attributes)
    return _state.identity(node, {})


def test_only_equal_states_have_one_identity():
    known = {}
    for seed in range(5000):
        value = generate_value(random.Random(seed), 2)
        assert identity(x=value) == identity(x=generate_value(random.Random(seed), 2))
        assert known.setdefault(identity(x=value), canonical(value)) == canonical(value)


def test_identity_sees_aliases_closures_and_objects():
    class Slotted:
        __slots__ = ("x",)

        def __init__(self, x):
            self.x = x

    def adder(n):
        return lambda x: x + n

    class Machine(Node):
        __slots__ = ("phase",)
        first, second = adder(1), adder(2)

    def machine(phase, method):
        node = create(Machine)
        node.phase, node.next = phase, getattr(node, method)
        return _state.identity(node, {})

    assert machine(1, "first") == machine(1, "first")
    assert len({machine(1, "first"), machine(2, "first"), machine(1, "second")}) == 3

    shared = []
    assert identity(a=shared, b=shared) != identity(a=[], b=[])
    for make in (Slotted, adder, random.Random, lambda n: iter(range(n)), lambda n: (it for it in range(n))):
        assert identity(a=make(1)) == identity(a=make(1)) != identity(a=make(2))
    assert identity(a=memoryview(b"")).startswith("?")


class CompareAndSet(Linearizability):
    initial = 0

    def apply(self, state, request):
        if request.operation == "Read":
            return state, state
        return (request["new"], True) if state == request["old"] else (state, False)


def is_linearizable(calls, state=0):
    """Tries every order. A call is (start, end, old, new, response), and an open one has no end."""
    if all(end is None for _, end, *_ in calls):
        return True
    for index, (start, end, old, new, response) in enumerate(calls):
        if all(other[1] is None or other[1] > start for other in calls):
            after, result = (state, state) if old is None else (new, True) if state == old else (state, False)
            if (end is None or result == response) and is_linearizable(calls[:index] + calls[index + 1 :], after):
                return True
    return False


def test_linearizability_agrees_with_brute_force(monkeypatch):
    verdicts = []
    for seed in range(3000):
        rng, checker, step = random.Random(seed), CompareAndSet(), _step.Step((0, 0), int)
        monkeypatch.setattr(_step, "current", step)
        checker._cluster = _Cluster(7)
        checker._routes = _Routes("Open", {}, dict.fromkeys(["Read", "Cas"], Operation(None, False, dict, None)))
        checker._handle("watch")
        calls, waiting = [], []
        for time in range(12):
            if len(calls) < 7 and (not waiting or rng.random() < 0.5):
                old, new = rng.choice([None, 0, 1]), rng.randrange(3)
                checker._handle("requested", len(calls), "Read" if old is None else "Cas", {"old": old, "new": new})
                waiting.append(len(calls))
                calls.append([time, None, old, new, None])
            elif waiting:
                node = waiting.pop(rng.randrange(len(waiting)))
                if rng.random() < 0.2:
                    checker._handle("crashed", node, True)
                    continue
                calls[node][1], calls[node][4] = (
                    time,
                    rng.randrange(2) if calls[node][2] is None else rng.random() < 0.5,
                )
                checker._handle("responded", node, 0, calls[node][4])
        verdicts.append(all(effect == ("checked",) for effect in step.effects))
        assert verdicts[-1] == is_linearizable(calls), seed
    assert sum(verdicts) / len(verdicts) == pytest.approx(0.5, abs=0.45)


def is_explained(calls, apply, state=0):
    """Like `is_linearizable`, for any specification. A call is (start, end, request, response)."""
    if all(end is None for _, end, *_ in calls):
        return True
    for index, (start, end, request, response) in enumerate(calls):
        if all(other[1] is None or other[1] > start for other in calls):
            after, result = apply(state, request)
            if (end is None or result == response) and is_explained(calls[:index] + calls[index + 1 :], apply, after):
                return True
    return False


@pytest.mark.parametrize("seed", range(40))
def test_equal_requests_are_interchangeable_unless_the_specification_tells_them_apart(monkeypatch, seed):
    rng = random.Random(seed)
    # A random automaton. In some of them, one transition depends on the node.
    table = {it: (rng.randrange(3), rng.randrange(2)) for it in itertools.product(range(3), range(2), range(2))}
    personal = (rng.randrange(6), rng.randrange(2))

    class Automaton(Linearizability):
        initial = 0

        def apply(self, state, request):
            parity = request.node % 2 if (state, request["input"]) == personal else 0
            return table[state, request["input"], parity]

    for _ in range(150):
        checker, step = Automaton(), _step.Step((0, 0), int)
        monkeypatch.setattr(_step, "current", step)
        checker._cluster = _Cluster(7)
        checker._routes = _Routes("Open", {}, {"Step": Operation(None, False, dict, None)})
        checker._handle("watch")
        calls, waiting = [], []
        for time in range(13):
            if len(calls) < 7 and (not waiting or rng.random() < 0.7):
                checker._handle("requested", len(calls), "Step", {"input": rng.randrange(2)})
                waiting.append(len(calls))
                calls.append([time, None, checker._cluster.requests[len(calls)][0], None])
            elif waiting:
                node = waiting.pop(rng.randrange(len(waiting)))
                calls[node][1], calls[node][3] = time, rng.randrange(2)
                checker._handle("responded", node, 0, calls[node][3])
                is_violated = step.effects[-1][0] == "violated"
                assert is_violated != is_explained(calls, checker.apply)
                if is_violated:
                    break


def test_an_operation_in_a_string_cannot_change_other_fields():
    for text in ['Put("a)]\\"", [1])', 'Put(r#"{"a": 1}"#)', "Read"]:
        assert literal(text, "do") == text
        for closers, field in itertools.product(["", ")", ")]", ' // "\n)]'], ["size: 1", 'faults: [Kill("a"']):
            with pytest.raises(ValueError, match="expected one operation"):
                literal(f"{text}{closers}, {field}", "do")
            name = f"key: 1{closers}, {field}, key"
            for value in [term.Put(**{name: 1}), getattr(term, name), {name: 1}]:
                with pytest.raises(ValueError, match="expected a name"):
                    literal(value)
