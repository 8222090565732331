"""Keyed and shared components, with the total-order broadcast of Cachin, Guerraoui and Rodrigues."""

import pytest

from stormglass import Component, Components, Consensus, FailureDetector, Multicast, Node, operation
from stormglass.testing import Scenario, SimulationFailure, check, explore, run, simulate, term

pytestmark = pytest.mark.usefixtures("project")


class Perfect(FailureDetector):
    links = "Reliable"

    def start(self):
        for peer in self.peers:
            self.spawn(self.watch(peer))

    async def watch(self, peer):
        try:
            while True:
                await self.call(peer, "ping", timeout=0.5)
                await self.sleep(0.5)
        except TimeoutError:
            self.suspect(peer)

    def on_ping(self, sender):
        pass


class BestEffort(Multicast):
    links = "Reliable"

    def multicast(self, payload):
        self.send(self.nodes, "data", payload=payload)

    def on_data(self, sender, payload):
        self.deliver(sender, payload)


class Lazy(Multicast):
    beb, fd = Component(BestEffort), Component(Perfect)

    def start(self):
        self.crashed, self.received = set(), {}

    def multicast(self, payload):
        self.beb.multicast((self.id, payload))

    def on_beb_deliver(self, sender, data):
        if data not in self.received:
            self.received[data] = sender
            self.deliver(*data)
            if sender in self.crashed:
                self.beb.multicast(data)

    def on_fd_suspect(self, node):
        self.crashed.add(node)
        for data in [it for it, sender in self.received.items() if sender == node]:
            self.beb.multicast(data)


class Hierarchical(Consensus):
    beb, fd = Component(BestEffort), Component(Perfect)

    async def start(self):
        self.proposal, self.proposer, self.done = None, -1, set()
        await self.until(lambda: self.proposal is not None and self.done >= set(range(self.id)))
        self.beb.multicast(self.proposal)
        self.decide(self.proposal)

    def propose(self, value):
        self.proposal = self.proposal or value

    def on_beb_deliver(self, sender, value):
        if self.proposer < sender < self.id:
            self.proposer, self.proposal = sender, value
        self.done.add(sender)

    def on_fd_suspect(self, node):
        self.done.add(node)


class TotalOrder(Multicast):
    fd = Component(Perfect)
    rb = Component(Lazy, fd=fd)
    consensus = Components(Hierarchical, fd=fd)

    def start(self):
        self.unordered, self.delivered, self.decided, self.round = set(), set(), {}, 0

    def multicast(self, payload):
        self.rb.multicast(payload)

    def on_rb_deliver(self, origin, payload):
        self.unordered.add((origin, payload))
        self.advance()

    def on_consensus_decide(self, number, batch):
        self.decided[number] = batch
        self.advance()

    def advance(self):
        while self.round in self.decided:
            for message in sorted(self.decided[self.round] - self.delivered):
                self.deliver(*message)
            self.delivered |= self.decided[self.round]
            self.round += 1
        if self.unordered - self.delivered:
            self.consensus[self.round].propose(self.unordered - self.delivered)


def total_order(**fields):
    return Scenario(
        TotalOrder,
        nodes=4,
        network={"latency": term.Uniform("1ms", "9ms")},
        links=term.Assumed(term.Reliable),
        workload=[{"every": "700ms", "count": 4, "node": term.All, "do": term.Multicast("m")}],
        expect=["always total_order", "eventually validity within 5s", "eventually agreement within 5s"],
        stop={"at": "4s"},
        **fields,
    )


def test_rounds_that_start_after_a_suspicion_learn_of_it():
    kinds = run(total_order(faults=[term.Crash(node=0, at="100ms")])).metrics["messages_by_kind"]
    assert sorted(kinds) == ["consensus_beb_data", "fd_ping", "fd_ping_reply", "rb_beb_data"]
    check(total_order(), seeds=10, chaos=["crashes"])


class Cell(Node):
    def start(self):
        self.output("started", value=self.disk.get("value"))

    async def store(self, value):
        await self.quorum(self.nodes, "store", count=len(self.nodes), value=value)

    def on_store(self, sender, value):
        self.after(0.1, self.write, value)

    def write(self, value):
        self.disk["value"] = value


class Row(Node):
    cells = Components(Cell)

    def on_cells_started(self, column, value):
        self.output("started", column=column, value=value)


class Grid(Node):
    rows = Components(Row)

    def start(self):
        self.started = {}
        self.restored = sorted(self.rows)

    def on_rows_started(self, row, column, value):
        self.started[row, column] = value

    @operation
    async def store(self, row, column, value):
        await self.rows[row].cells[column].store(value)


@simulate(Grid, seeds=10)
def test_each_key_has_its_own_messages_timers_and_disk(sim):
    expected = {(0, "z"): 7, **{(sim.choose(range(3)), sim.choose("abc")): 7 for _ in range(5)}}
    for row, column in sorted(expected):
        sim.call(0, "Store", row, column, 7)
    sim.run_for(1)
    assert sim.state(1).started == dict.fromkeys(expected)
    sim.end(sim.crash(1))
    state = sim.state(1)
    assert (state.started, state.restored) == (expected, sorted({row for row, _ in expected}))
    assert state.rows[0].cells["z"].disk == {"value": 7}


def test_a_trace_shows_the_keys(project):
    workload = [{"at": "1ms", "node": 0, "do": term.Store(1, "a", 7)}]
    scenario = Scenario(Grid, workload=workload, expect=["eventually termination within 1s"])
    run(scenario)
    project.run("stormglass trace latest", 0, 'rows_cells_store[1]["a"](value=7)')
    explore(scenario, timers=3)


class Misplaced(Node):
    beb = Component(BestEffort)
    rb = Component(Lazy, fd=beb)


def test_a_shared_component_needs_the_same_port():
    with pytest.raises(SimulationFailure, match="needs the port FailureDetector"):
        run(Misplaced)
