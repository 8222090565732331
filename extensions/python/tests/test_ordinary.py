"""Time, randomness, `async` handlers, components and scenarios as data."""

import datetime
import functools
import logging
import os
import random
import secrets
import time
import uuid
from dataclasses import dataclass
from pathlib import Path

import pytest

from stormglass import Component, FailureDetector, Linearizability, Multicast, Node, QuorumError, Safety, operation
from stormglass.testing import Scenario, SimulationFailure, check, explore, run, simulate, sweep, term

pytestmark = pytest.mark.usefixtures("project")
NETWORK = {"latency": term.Uniform("1ms", "9ms")}


class Sampler(Node):
    clock = time.monotonic

    @operation
    def draw(self):
        logging.warning("drawing")
        unique = [uuid.uuid4(), uuid.uuid1(), secrets.token_hex(), os.urandom(9), random.Random().random()]
        return [*unique, random.random(), random.getrandbits(70), random.SystemRandom().random()]

    @operation
    def read_clocks(self):
        now = datetime.datetime.now()
        assert isinstance(now, datetime.date)
        assert datetime.date.today() == now.date()
        assert self.clock() == self.now
        assert logging.Formatter().formatTime(logging.makeLogRecord({})).startswith("1970-01-01")
        return now, time.strftime("%H:%M"), time.time(), time.monotonic_ns(), time.perf_counter()

    @operation
    def shuffle(self):
        random.seed(4)
        return random.sample(range(99), 9)


def test_randomness_depends_on_the_seed_and_the_node_and_nothing_else():
    drawn = []

    @simulate(Sampler, seeds=[1, 2, 1])
    def test(sim):
        values = [sim.call(node, "Draw") for node in (0, 0, 1)]
        sim.end(sim.crash(0))
        drawn.append([it for row in [*values, sim.call(0, "Draw")] for it in row])
        assert sim.call(0, "Shuffle") == sim.call(1, "Shuffle")

    test()
    assert drawn[0] == drawn[2]
    assert len({*drawn[0], *drawn[1]}) == 2 * len(drawn[0])


@simulate(Scenario(Sampler, faults=[term.Skew(node=0, by="1h")], stop={"at": "2min"}), seeds=1)
def test_clocks_are_those_of_the_node(sim):
    sim.run_for(90)
    now, text, *seconds = sim.call(0, "ReadClocks")
    assert (now, text) == (datetime.datetime(1970, 1, 1, 1, 1, 30), "01:01")
    assert seconds == pytest.approx([3690, 90e9, 90])


@dataclass
class Ask:
    delay: float


class Caller(Node):
    """Node `i` replies to `Ask(d)` after `i * d`."""

    async def on_ask(self, sender, message):
        try:
            await self.sleep(self.id * message.delay)
        finally:
            self.output("answered")
        return self.id

    @operation
    async def gather(self, count, timeout, odd=False):
        accept = (lambda it: it % 2) if odd else None
        try:
            return await self.quorum(self.nodes, Ask(1), count=count, accept=accept, timeout=timeout, retry=0.05)
        except (TimeoutError, QuorumError):
            return "timeout"

    @operation
    async def nest(self):
        first, second = self.spawn(self.gather(2, 9)), self.call(4, Ask(1), timeout=1)
        with pytest.raises(TimeoutError):
            await second
        return await first

    @operation
    def forget(self):
        self.gather(1, 1)

    @operation
    async def use_asyncio(self, delay):
        import asyncio

        await asyncio.sleep(delay)


@simulate(Scenario(Caller, nodes=5, network={**NETWORK, "loss": 0.2, "duplicate": 0.2}, stop={"at": "2min"}), seeds=5)
def test_a_quorum_has_the_first_replies_despite_losses_and_duplicates(sim):
    for _ in range(6):
        count, timeout, odd = sim.choose(range(6)), sim.choose([0.9, 2.9, 9]), sim.choose([False, True])
        first = [it for it in sim.nodes if it < timeout and (it % 2 or not odd)][:count]
        expected = {it: it for it in first} if len(first) == count else "timeout"
        assert sim.call(sim.choose(sim.nodes), "Gather", count, timeout, odd) == expected
    assert sim.call(0, "Nest") == {0: 0, 1: 1}


@simulate(Caller, seeds=1)
def test_a_crash_ends_the_tasks_and_a_reply_to_them_is_ignored(sim):
    sim.request(1, "Gather", 3, 9)
    sim.run_for(0.01)
    sim.end(sim.crash(1))
    sim.run_for(0.5)
    assert sim.call(1, "Gather", 3, 1.9) == "timeout"
    assert min(it.time for it in sim.outputs if it.node == 1) > 1.5


@pytest.mark.parametrize(
    ("request_", "advice"),
    [(term.Forget, "pass it to `self.spawn`"), (term.UseAsyncio(0), "self.sleep"), (term.UseAsyncio(1), "self.sleep")],
)
def test_mistakes_with_async_are_errors(request_, advice):
    with pytest.raises(SimulationFailure, match=advice):
        run(Scenario(Caller, workload=[{"at": "0s", "node": 0, "do": request_}]))


class BestEffort(Multicast):
    links = "Reliable"
    delay = 0.0

    def start(self):
        self.disk["starts"] = self.disk.get("starts", 0) + 1

    def multicast(self, payload):
        self.after(self.delay, self.transmit, payload)

    def transmit(self, payload):
        self.send(self.nodes, "data", payload=payload)

    def on_data(self, sender, payload):
        self.deliver(sender, payload)


class Eager(Multicast):
    beb = Component(BestEffort)

    def start(self):
        self.seen = set()

    def multicast(self, payload):
        self.beb.multicast((self.id, payload))

    def on_beb_deliver(self, sender, message):
        if message not in self.seen:
            self.seen.add(message)
            self.deliver(*message)
            self.beb.multicast(message)

    @operation
    def count(self):
        return len(self.seen)


class Suspicious(FailureDetector):
    def start(self):
        self.suspect(0)


class Twice(Node):
    """Has the same classes, message kinds, timers and keys in several places."""

    left, right = Component(Eager), Component(BestEffort, delay=1)
    detector = Component(Suspicious)

    def start(self):
        self.events = []
        self.disk["starts"] = "mine"

    def on_detector_suspect(self, node):
        self.events.append("suspect")

    def on_left_deliver(self, origin, payload):
        self.events.append(("left", payload))

    def on_right_deliver(self, origin, payload):
        self.events.append(("right", payload))

    def on_data(self, sender, payload):
        self.events.append("own")

    @operation
    def both(self, text):
        self.left.multicast(text)
        self.right.multicast(text)

    @operation
    def inspect(self):
        return self.events, [dict(it.disk) for it in (self, self.left, self.left.beb, self.right)]


@simulate(Scenario(Twice, settings={"left_beb_delay": 2}), seeds=1)
def test_components_have_their_own_messages_timers_disks_and_settings(sim):
    sim.end(sim.crash(1))
    sim.call(0, "Both", "a")
    sim.run_for(5)
    disks = [{"starts": "mine"}, {}, {"starts": 2}, {"starts": 2}]
    assert sim.call(1, "Inspect") == (["suspect", ("right", "a"), ("left", "a")], disks)


class OnlyFromZero(Safety):
    def on_deliver(self, node, origin, payload):
        assert origin == 0


def multicasts(cls, node, *expect, **fields):
    workload = [{"at": "1ms", "node": node, "do": term.Multicast("a")}]
    return Scenario(cls, network=NETWORK, links=term.Assumed(term.Reliable), workload=workload, expect=expect, **fields)


def test_a_class_runs_alone_and_below_another():
    check(multicasts(Eager, 0, "eventually agreement within 9s"), seeds=60, chaos=["crashes"])
    with pytest.raises(SimulationFailure, match="agreement") as failure:
        check(multicasts(BestEffort, 0, "eventually agreement within 9s"), seeds=60, chaos=["crashes"])
    assert failure.value.result.verdict == "fail"


def test_a_port_accepts_further_operations_and_properties():
    @simulate(multicasts(Eager, 0, "always only_from_zero", "eventually termination within 1s"), seeds=1)
    def test(sim):
        sim.run_for(1)
        assert sim.call(1, "Count") == 1
        assert (sim.messages_from(0), sim.messages_to(1)) == (4, 3)
        assert sim.bytes_from(0) == 2 * sim.bytes_from(1) > 0

    test()
    with pytest.raises(SimulationFailure, match="only_from_zero"):
        run(multicasts(Eager, 1, "always only_from_zero"))


class Server(Node):
    links = "Reliable"
    replicas = Component(BestEffort)
    value = 0

    def on_add(self, sender):
        self.value += 1
        self.replicas.multicast(self.value)
        return self.value, self.replicas.nodes


class Client(Node):
    @operation
    async def add(self):
        value, replicas = await self.call(self.nodes_of(Server)[0], "add")
        assert replicas == self.nodes_of(Server)
        return value

    @operation
    async def alone(self):
        self.open = getattr(self, "open", 0) + 1
        await self.call(0, "add")
        self.open -= 1
        return self.open


class Counts(Linearizability):
    initial = 0

    def apply(self, state, request):
        return state + 1, state + 1


class Sequential(Safety):
    def on_response(self, request, value):
        assert value == 0


def clients(count, operation, expect, nodes=term.client):
    workload = [{"clients": count, "count": 2, "node": nodes, "do": operation}]
    links = term.Assumed(term.Reliable)
    return Scenario(Server, groups={Client: 2}, nodes=4, links=links, workload=workload, expect=[expect])


def test_clients_and_servers_have_different_classes():
    assert run(clients(2, term.Add, "always counts")).metrics["messages_by_kind"]["replicas_data"] == 4
    with pytest.raises(SimulationFailure, match="lacks the operation"):
        run(clients(1, term.Add, "always counts", nodes=0))


def test_exploration_lets_each_client_wait_for_its_response():
    assert "SEARCHED" in explore(clients(2, term.Alone, "always sequential")).report
    with pytest.raises(SimulationFailure, match="the simulator confirmed it"):
        explore(clients(4, term.Alone, "always sequential"))


def test_a_sweep_has_rows_and_a_chart():
    result = sweep(multicasts(BestEffort, 0), {"nodes": [2, 4, 8]})
    assert [(it["nodes"], it["messages"]) for it in result.rows] == [(2, 1), (4, 3), (8, 7)]
    assert "BestEffort" in result._repr_svg_()
    chart = result.plot("messages(data)")
    chart.save("chart.png")
    assert "data" in chart.svg
    assert Path("chart.png").read_bytes().startswith(b"\x89PNG")


class Hops(Node):
    def start(self):
        self.sample("hops", 1)


def test_a_sweep_accepts_numpy_numbers_and_names_its_metrics():
    numpy = pytest.importorskip("numpy")
    axes = {"network.loss": numpy.linspace(0, 0.5, 2), "nodes": numpy.arange(2, 3)}
    rows = sweep(Scenario(Hops, seed=numpy.int64(1)), axes, seeds=numpy.int64(1), measure=["mean(hops)"]).rows
    assert [(it["network.loss"], it["nodes"], it["mean(hops)"]) for it in rows] == [(0, 2, 1), (0.5, 2, 1)]


class Echo(Multicast):
    """Delivers after a second, and outputs a heartbeat every 100 ms."""

    limit = 0.0

    def start(self):
        self.every(0.1, self.beat)

    def beat(self):
        self.output("beat", is_late=self.now > self.limit)

    def multicast(self, payload):
        self.send(self.nodes, "data", payload=payload)

    def on_data(self, sender, payload):
        self.after(1, self.deliver, sender, payload)

    @operation
    async def slow(self):
        await self.sleep(2)


class InTime(Safety):
    def on_beat(self, node, is_late):
        assert not is_late


@pytest.mark.parametrize(
    ("request_", "expect"),
    [('Multicast("a")', ["eventually validity within 5s"]), ("Slow", [])],
)
def test_a_test_runs_to_its_stop_time(request_, expect):
    def run_until(limit):
        stop, assertions = {"at": "3s", "when": term.Never}, ["always in_time", *expect]
        scenario = Scenario(Echo, settings={"limit": limit}, expect=assertions, stop=stop)

        @simulate(scenario, seeds=1)
        def test(sim):
            sim.request(0, request_)
            sim.run_for(0.2)

        test()

    run_until(3.5)
    with pytest.raises(SimulationFailure, match="✘ always in_time"):
        run_until(2.5)


class Cached(Node):
    """Stores a value at node 0, which responds to a write before it has invalidated the caches."""

    value = None

    @operation
    def put(self, value):
        self.value = value
        self.send(self.peers, "update", value=value)

    def on_update(self, sender, value):
        self.value = value

    @operation
    async def get(self):
        return await self.call(1, "get")

    def on_get(self, sender):
        return self.value


class ReadsTheWrite(Safety):
    def on_response(self, request, value):
        assert request.operation != "Get" or value == "v"


@pytest.mark.parametrize("waits", [True, False])
def test_a_test_explores_from_its_state(waits):
    @simulate(Scenario(Cached, expect=["always reads_the_write"]), seeds=1)
    def test(sim):
        sim.call(0, "Put", "v")
        assert (sim.state(0).value, sim.state(1).value) == ("v", None)
        if waits:
            sim.wait_until(lambda: sim.state(1).value == "v")
        get = sim.request(2, "Get")
        assert "SEARCHED" in sim.explore().report
        assert sim.response(get) == "v"

    if waits:
        test()
    else:
        with pytest.raises(SimulationFailure, match=r"(?s)^✘ always reads_the_write.*the simulator confirmed it"):
            test()


def test_a_script_can_define_its_nodes(project):
    project.write(
        "script.py",
        """
        from stormglass import Node
        from stormglass.testing import Scenario, run
        FANOUT = 2
        class Greeter(Node):
            def start(self):
                result = self.peers[:FANOUT]
                self.send(result, "hello")
            def on_hello(self, sender):
                pass
        result = run(Scenario(Greeter, nodes=5, expect=["messages > 0"]))
        print("messages:", result.metrics["messages"])
        """,
    )
    project.run("python script.py", 0, "messages: 10")


def test_a_recording_can_exceed_a_megabyte():
    @simulate(multicasts(BestEffort, 0, "always no_creation"), seeds=1)
    def test(sim):
        for number in range(120):
            sim.request(1, "Multicast", f"{number:0>10000}")

    test()


def test_a_violation_in_a_test_is_minimized():
    @simulate(multicasts(Eager, 0, "always only_from_zero", nodes=5), seeds=1)
    def test(sim):
        for node in [0, 0, 3, 0]:
            sim.request(node, "Multicast", "b")
            sim.end(sim.partition([1]))

    with pytest.raises(SimulationFailure, match=r"^✘ always only_from_zero"):
        test()
    minimized = next(Path("runs").glob("*/*-minimized.ron")).read_text()
    assert (minimized.count("do: Multicast"), minimized.count("Partition")) == (1, 0)


class Collector(Node):
    """Keeps the earlier replies only on the stack of its coroutine."""

    value = 0

    @operation
    async def collect(self):
        self.output("collected", values=[await self.call(it, "get") for it in self.peers])

    @operation
    def change(self):
        self.value = 1

    def on_get(self, sender):
        return self.value

    @operation
    async def poll(self):
        tasks = [self.spawn(self.wait(it)) for it in (2, 1)]
        for task in tasks:
            with pytest.raises(TimeoutError):
                await task

    async def wait(self, timeout):
        await self.until(lambda: False, timeout=timeout)

    @operation
    async def persist(self):
        while True:
            try:
                await self.sleep(0.1)
            except BaseException:
                self.output("interrupted")

    @operation
    def roll(self):
        return cached_roll()


@functools.cache
def cached_roll():
    return random.randrange(6)


class NotZeroFirst(Safety):
    def on_collected(self, node, values):
        assert values[0] != 0


class NotOneFirst(Safety):
    def on_collected(self, node, values):
        assert values[0] != 1


@pytest.mark.parametrize("name", ["not_zero_first", "not_one_first"])
def test_exploration_sees_the_stack_of_a_coroutine(name):
    workload = [{"at": "1ms", "node": 0, "do": "Collect"}, {"at": "1ms", "node": 1, "do": "Change"}]
    with pytest.raises(SimulationFailure, match="the simulator confirmed it"):
        explore(Scenario(Collector, workload=workload, expect=[f"always {name}"]))


@simulate(Collector, seeds=3)
def test_tasks_can_time_out_before_they_are_awaited_and_cannot_survive_a_crash(sim):
    sim.call(0, "Poll")
    for _ in range(30):
        sim.request(0, "Persist")
        sim.end(sim.crash(0))
    assert all(it.kind != "interrupted" for it in sim.outputs)


def test_a_cached_function_cannot_be_random():
    with pytest.raises(SimulationFailure, match="`cached_roll` is cached"):
        run(Scenario(Collector, workload=[{"at": "1ms", "node": 0, "do": "Roll"}]))


@pytest.mark.parametrize(
    ("change", "code", "expected"),
    [
        ("COUNTS[0] += 1", 0, "messages: 6"),
        ("for COUNTS in [[0]]: pass", 0, "messages: 0"),
        ("Greeter.copies = 2", 1, "`Greeter` gives a different value"),
        ("(lambda: setattr(Greeter, 'copies', 2))()", 1, "`Greeter` gives a different value"),
    ],
)
def test_a_script_never_runs_an_outdated_definition(project, change, code, expected):
    project.write(
        "script.py",
        f"""
        from stormglass import Node
        from stormglass.testing import Scenario, run
        COUNTS = [1]
        class Greeter(Node):
            copies = 1
            def start(self):
                self.send(self.peers[: COUNTS[0]] * self.copies, "hello")
            def on_hello(self, sender):
                pass
        {change}
        print("messages:", run(Scenario(Greeter, expect=["messages >= 0"])).metrics["messages"])
        """,
    )
    project.run("python script.py", code, expected)
