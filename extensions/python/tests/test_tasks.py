"""Exceptions, quorums and cancellation in tasks, and the reports that name them."""

import contextlib
import itertools

import pytest

from stormglass import CancelledError, Node, QuorumError, Safety, operation
from stormglass.testing import Scenario, SimulationFailure, check, explore, run, simulate, term

pytestmark = pytest.mark.usefixtures("project")
NETWORK = {"latency": term.Uniform("1ms", "9ms")}


def requesting(cls, operation, *expect, **fields):
    return Scenario(cls, workload=[{"at": "1ms", "node": 0, "do": operation}], expect=expect, **fields)


class Voter(Node):
    def on_vote(self, sender, supporters):
        return self.id in supporters

    @operation
    async def elect(self, supporters, count):
        try:
            return sorted(await self.quorum(self.nodes, "vote", supporters=supporters, count=count, accept=bool))
        except QuorumError as error:
            return sum(not it for it in error.replies.values())


@simulate(Scenario(Voter, nodes=4, network=NETWORK), seeds=2)
def test_a_quorum_fails_as_soon_as_it_is_impossible(sim):
    for size, count in itertools.product(range(5), range(1, 5)):
        for supporters in itertools.combinations(range(4), size):
            result = sim.call(0, "Elect", supporters, count)
            assert result == 5 - count if size < count else len(set(result) & set(supporters)) == count


class Worker(Node):
    def start(self):
        self.events, self.waiter = [], None

    async def work(self, wait):
        try:
            self.events.append("started")
            await {
                "sleep": lambda: self.sleep(1),
                "until": lambda: self.until(lambda: False, timeout=1),
                "call": lambda: self.call(1, "ignore", retry=0.1, timeout=1),
                "task": lambda: self.spawn(self.work("sleep")),
            }[wait]()
            self.events.append("continued")
        except Exception:
            self.events.append("swallowed")
        finally:
            self.events.append("ended")

    async def on_ignore(self, sender):
        await self.until(lambda: False)

    @operation
    async def interrupt(self, wait, delay):
        task = self.spawn(self.work(wait))
        if delay:
            await self.sleep(delay)
        assert task.cancel()
        with pytest.raises(CancelledError):
            await task
        assert (task.done(), task.cancel()) == (True, False)

    @operation
    async def resign(self):
        async def lead():
            self.task.cancel()
            await self.work("sleep")

        self.task = self.spawn(lead())

    async def fail(self, how):
        await self.sleep(0.1)
        try:
            await self.until(lambda: False, timeout=1) if how == "timeout" else {}[how]
        finally:
            # This task runs before the waiter receives the exception.
            self.spawn(self.cancel_waiter())

    async def cancel_waiter(self):
        if self.waiter:
            self.waiter.cancel()

    @operation
    async def neglect(self, how, then):
        task = self.spawn(self.fail(how))
        if then == "sleep":
            await self.sleep(1000)
        elif then == "call":
            with contextlib.suppress(TimeoutError):
                await self.call(1, "ignore", timeout=2)
        elif then == "cancel":
            self.waiter = self.spawn(self.join(task))

    async def join(self, task):
        await task

    @operation
    async def await_canceled(self):
        future = self.sleep(1)
        future.cancel()
        await future


@simulate(Worker, seeds=1)
def test_canceling_a_task_ends_its_wait(sim):
    for wait, delay in itertools.product(["sleep", "until", "call", "task"], [0, 0.25]):
        before = len(sim.state(0).events)
        sim.call(0, "Interrupt", wait, delay)
        messages = sim.messages_from(0)
        sim.run_for(1.5)
        depth = (1 + (wait == "task")) * (delay > 0)
        assert sim.state(0).events[before:] == ["started"] * depth + ["ended"] * depth
        assert sim.messages_from(0) == messages
    sim.call(1, "Resign")
    sim.run_for(1.5)
    assert (sim.state(1).events, sim.state(1).task) == (["started", "ended"], "<Future>")


@pytest.mark.parametrize("then", ["return", "sleep", "call", "cancel"])
@pytest.mark.parametrize(("how", "error"), [("timeout", "TimeoutError"), ("key", "KeyError")])
def test_an_uncaught_exception_in_a_task_is_reported_with_its_line(how, error, then):
    with pytest.raises(SimulationFailure, match=rf"(?s)^✘.*{error}.*line \d+, in fail") as failure:
        check(requesting(Worker, term.Neglect(how, then)), seeds=1, chaos=False)
    assert "panic" not in str(failure.value).lower()


def test_awaiting_a_canceled_future_is_not_silent():
    with pytest.raises(SimulationFailure, match="CancelledError: the awaited future was canceled"):
        run(requesting(Worker, term.AwaitCanceled))


class Stuck(Worker):
    @operation
    async def ask(self):
        await self.call(1, "ignore")


def test_a_liveness_report_lists_the_waiting_tasks():
    with pytest.raises(SimulationFailure) as failure:
        run(requesting(Stuck, term.Ask, "eventually termination within 1s"))
    report = " ".join(str(failure.value).split())
    assert 'in ask: `await self.call(1, "ignore")` (no reply from n1)' in report
    assert report.index("a task of n0 waits") < report.index("a task of n1 waits") < report.index("in on_ignore")


class Twins(Node):
    """Has two calls in flight that differ only in their numbers."""

    count = 0

    @operation
    async def both(self):
        first, second = (self.call(1, "next", retry=9) for _ in range(2))
        self.output("numbers", first=await first, second=await second)

    def on_next(self, sender):
        self.count += 1
        return self.count


class InOrder(Safety):
    def on_numbers(self, node, first, second):
        assert first < second


@pytest.mark.parametrize("search", [explore, check])
def test_a_failure_starts_with_the_violation_and_has_no_internal_fields(search):
    with pytest.raises(SimulationFailure, match=r"^✘ always in_order") as failure:
        search(requesting(Twins, term.Both, "always in_order", network=NETWORK))
    report = str(failure.value)
    assert report.count("request Both") == 1
    assert not any(it in report for it in ("steps: [", "#call", "#reply", "#retry"))
