"""The verdicts of Python properties, and their reports."""

import os

import pytest

NODE = """
from stormglass import *

class Member(Node):
    delay = 0.5

    def start(self):
        self.after(self.delay, self.greet)

    @operation
    def identify(self, request):
        self.reply(request, request)

    def greet(self):
        self.output("hello", side=self.random.choice("ab"))

class Greets(Liveness):
    def start(self):
        for node in self.nodes:
            self.require(node, f"node {node} is silent")

    def on_hello(self, node, side):
        self.meet(node)

class HearsFromZero(Liveness):
    volatile = False

    def start(self):
        self.require(1, "node 1 is silent", ("hello", 0), source=0, volatile=self.volatile)

    def on_hello(self, node, side):
        self.meet(node, ("hello", 0))

class Volatile(HearsFromZero):
    volatile = True

class Withdraws(Greets):
    def on_hello(self, node, side):
        self.withdraw(node)

class GivesUp(Greets):
    def on_hello(self, node, side):
        raise Inconclusive("no idea")

class NeverMet(Greets):
    def on_hello(self, node, side):
        self.meet(node, "another key")

class OnlyLists(Liveness):
    def on_hello(self, node, side):
        self.meet(node)

    def pending(self):
        return []

class Constant(Linearizability):
    def apply(self, state, request):
        return state, "constant"

class SameSide(Safety):
    def start(self):
        self.sides = set()

    def on_hello(self, node, side):
        self.sides.add(side)
        assert len(self.sides) == 1

class Misspelled(Safety):
    def on_helo(self, node, side):
        assert False

class Returns(Safety):
    def on_hello(self, node, side):
        return side == "c"

class Broken(Safety):
    def on_hello(self, node, side):
        {}[side]

class NoOwner(Liveness):
    def start(self):
        self.require(2, "waiting")

class SameId(Safety):
    def on_response(self, request, value):
        assert request.id == value

class Mutable(Linearizability):
    def start(self):
        pass

    def apply(self, state, request):
        return [], None

class Timed(Safety):
    timed = True

    def on_hello(self, node, side):
        assert self.now < 1, "too late"
"""
IDENTIFY = """--set 'workload=[(at: "2s", node: 1, do: Identify)]'"""


@pytest.mark.parametrize(
    ("arguments", "code", "text"),
    [
        ("run --expect 'eventually greets within 500ms'", 0, "2 obligations"),
        ("run --expect 'eventually greets within 499ms'", 1, "is silent (until 500ms)"),
        ("run --expect 'eventually greets within 1s' --set protocol.delay=9 --set stop.at=2s", 1, "node 0 is silent"),
        ("run --expect 'eventually greets within 3s' --set protocol.delay=9 --set stop.at=2s", 1, "is silent"),
        ("run --expect 'eventually greets within 9s' --set protocol.delay=9 --set stop.at=2s", 0, "2 obligations"),
        (
            """run --expect 'eventually greets within 1s' --set 'faults=[Pause(node: 0, at: "0.1s", for: "5s")]'""",
            0,
            "",
        ),
        ("""run --expect 'eventually greets within 1s' --set 'faults=[Crash(node: 0, at: "0.1s")]'""", 0, ""),
        ("check --chaos none --expect 'always same_side'", 1, "`assert len(self.sides) == 1` failed"),
        ("check --chaos none --expect 'for nodes [0]: always same_side' --seeds 1..=20", 0, ""),
        ("explore --expect 'always same_side'", 1, "the simulator confirmed it"),
        ("explore --expect 'eventually greets within 1s' --crashes 1", 0, "SEARCHED"),
        ("explore --expect 'eventually greets within 1s' --crashes 1 --prove", 0, "PROVEN"),
        ("explore --expect 'eventually greets within 1s' --timers 1 --prove", 3, "INCONCLUSIVE"),
        ("run --expect 'always returns'", 3, "reports a violation with `assert`"),
        ("explore --expect 'always misspelled'", 2, "`on_helo` matches no output (known: hello)"),
        ("run --expect 'always misspelled'", 3, "`on_helo` matches no output"),
        ("run --expect 'always broken'", 3, "{}[side]"),
        ("explore --expect 'always broken'", 2, "{}[side]"),
        ("run --expect 'always timed'", 0, ""),
        ("run --expect 'always timed' --set protocol.delay=1", 1, "too late"),
        ("run --expect 'eventually no_owner within 1s'", 3, "an obligation needs a node, but got 2"),
        ("run --expect 'eventually only_lists within 1s'", 3, "not exercised"),
        ("explore --expect 'eventually only_lists within 1s'", 3, "INCONCLUSIVE"),
        ("explore --expect 'eventually never_met within 1s'", 1, "is silent"),
        ("run --expect 'eventually withdraws within 1s'", 0, "does not apply"),
        ("run --expect 'eventually withdraws within 499ms'", 1, "is silent"),
        ("run --expect 'eventually gives_up within 1s'", 3, "no idea"),
        ("run --expect 'eventually gives_up within 499ms'", 1, "is silent"),
        ("run --expect 'for nodes [1]: eventually greets within 499ms'", 1, "node 1 is silent"),
        *[
            (f"""run --expect 'eventually {name} within 1s' --set 'faults=[Crash(node: 0, {crash})]'""", 0, text)
            for name, crash, text in [
                ("hears_from_zero", 'at: "0.1s"', "does not apply: the source crashed"),
                ("hears_from_zero", 'at: "0.1s", for: "0.1s"', "1 obligation"),
                ("volatile", 'at: "0.1s", for: "0.1s"', "does not apply: the source lost its state"),
            ]
        ],
        (f"run --expect 'for nodes [1]: always constant' {IDENTIFY}", 1, "instead of 'constant'"),
        (f"run --expect 'for nodes [0]: always constant' {IDENTIFY}", 3, "a violation outside the scope"),
        (f"run --expect 'always mutable' {IDENTIFY}", 3, "in the property Mutable"),
        (f"run --expect 'always mutable' {IDENTIFY}", 3, "the state [] must be immutable"),
        *[
            (f"run --expect 'always same_id' {IDENTIFY} --set 'faults=[{faults}]'", 0, "")
            for faults in [
                'Join(node: 1, at: "1s")',
                'Join(node: 0, at: "0s"), Join(node: 1, at: "0s")',
                'Leave(node: 1, at: "0s"), Join(node: 1, at: "1s")',
                'Crash(node: 1, at: "0s", for: "1s")',
            ]
        ],
        ("explore --expect 'always timed'", 2, "timing property"),
    ],
)
def test_verdict(project, arguments, code, text):
    project.write("node.py", NODE)
    project.scenario("")
    project.run(f"stormglass {arguments} s.ron", code, text)


@pytest.mark.skipif(os.name != "posix", reason="only POSIX reports the CPU time of child processes")
def test_cost_is_linear_in_the_open_obligations(project):
    project.write(
        "node.py",
        """
        from stormglass import *

        class Waiter(Node):
            @operation
            def wait(self, request):
                self.after(1, self.reply, request, None)
        """,
    )

    def cpu_time(count, interval):
        workload = f'workload: [(every: "{interval}", count: {count}, node: 0, do: Wait)], stop: (at: "9000s")'
        project.scenario(f'{workload}, expect: ["eventually termination within 2s"]', 1)
        before = os.times()
        project.run("stormglass run s.ron", 0, f"{count} obligations")
        after = os.times()
        return after.children_user + after.children_system - before.children_user - before.children_system

    # Both runs have the same events, with either all obligations open together or one at a time.
    assert cpu_time(2000, "1us") < 3 * cpu_time(2000, "2s")


def test_hidden_state_is_never_proven_correct(project):
    project.write(
        "node.py",
        """
        from stormglass import *

        class Popper(Node):
            def start(self):
                self.items = {self.random.choice([1, 3])}
                self.items.pop()
                self.after(1, self.again)

            def again(self):
                self.items |= {2, 5}
                self.output("popped", item=self.items.pop())

        class PopsTwo(Safety):
            def on_popped(self, node, item):
                assert item == 2
        """,
    )
    project.scenario('seed: 1, expect: ["always pops_two"]', 1)
    project.run("stormglass explore s.ron", 0, "SEARCHED", "equal attributes")
    project.run("stormglass explore s.ron --prove", 1)


def test_a_budget_ends_an_exploration_at_the_same_state_and_names_the_attribute(project):
    project.write(
        "node.py",
        """
        from stormglass import *

        class Chatty(Multicast):
            def start(self):
                self.seen, self.history = set(), []

            def multicast(self, payload):
                self.send(self.nodes, "data", origin=self.id, payload=payload)

            def on_data(self, sender, origin, payload):
                self.history.append((sender, origin))
                if origin not in self.seen:
                    self.seen.add(origin)
                    self.deliver(origin, payload)
                    self.send(self.peers, "data", origin=origin, payload=payload)
        """,
    )
    project.scenario('workload: [(at: "0s", node: All, do: Multicast("a"))], expect: ["always no_duplication"]', 3)
    command = "stormglass explore -q s.ron --states 20000"
    assert project.run(command, 0, "SEARCHED", "reached the budget", "`history` has the most") == project.run(command)
    project.run(f"{command} --prove", 3, "INCONCLUSIVE")


def test_a_property_observes_each_message_once_per_receiver(project):
    project.write(
        "node.py",
        """
        from stormglass import Node, Safety, operation

        class Sender(Node):
            omits_clock = False

            @operation
            async def go(self):
                self.send(self.peers, "data", clock=1)
                self.send(self.nodes, "data", **({} if self.omits_clock else {"clock": 2}))
                await self.call(2, "data", clock=3)

            def on_data(self, sender, clock=None):
                return clock if clock == 3 else None

        class InOrder(Safety):
            def start(self):
                clocks = {1: [1, 2], 2: [0, 1, 2], 3: [2]}
                self.expected = [(0, to, "data", {"clock": it}) for it, nodes in clocks.items() for to in nodes]
                self.expected.append((2, 0, "data_reply", {"value": 3}))

            def on_send(self, node, to, message):
                assert (node, to, message.kind, message) == self.expected.pop(0), f"{node} sent {message}"
        """,
    )
    project.scenario('workload: [(at: "1ms", node: 0, do: Go)], expect: ["always in_order"]', 3)
    project.run("stormglass run s.ron", 0, "4 outputs")
    project.run("stormglass run s.ron --set protocol.omits_clock=true", 1, "0 sent {}")


@pytest.mark.parametrize("amount", ["1", "self.id"])
def test_a_counter_with_many_concurrent_clients(project, amount):
    project.write(
        "node.py",
        f"""
        from stormglass import Linearizability, Node, operation

        class Server(Node):
            loses = -1

            def start(self):
                self.value = self.count = 0

            @operation
            async def add(self):
                return await self.call(0, "add", amount={amount})

            def on_add(self, sender, amount):
                self.count += 1
                result = self.value + amount
                self.value = self.value if self.count == self.loses else result
                return result

        class Counter(Linearizability):
            initial = 0

            def apply(self, state, request):
                return (state + {amount.replace("self.id", "request.node")},) * 2
        """,
    )
    fields = """network: (latency: Uniform(min: "1ms", max: "9ms")), expect: ["always counter"],
        workload: [(at: "1ms", node: 1..=64, do: Add)]"""
    project.scenario(fields, 65)
    project.run("stormglass run s.ron", 0)
    project.run("stormglass run s.ron --set protocol.loses=30", 1)
