"""Each built-in port accepts a correct node, and reports the bug of a wrong one."""

import json
import re
from pathlib import Path

import pytest

from stormglass.testing import simulate

NETWORK = 'network: (latency: Uniform(min: "1ms", max: "20ms")),'
CASES = {
    "Retransmit": (
        "no_duplication",
        """network: (loss: 0.3),
        workload: [(at: "0s", node: 0, do: Send(1, "a")), (at: "0s", node: 1, do: SendToAll("b"))],
        expect: ["always no_duplication", "always no_creation", "eventually reliable_delivery within 10s"]""",
    ),
    "Bracha": (
        "consistency",
        NETWORK
        + """links: Assumed(Authenticated), workload: [(at: "1ms", node: 0, do: Multicast("yes"))],
        faults: [Byzantine(node: 0, behavior: [Equivocate(values: ["yes", "no"], to: [3, 4])])],
        variants: {"honest": (faults: [])}, expect: ["always consistency", "count(delivered) <= 5"]""",
    ),
    "Heartbeats": (
        "strong_completeness",
        """faults: [Crash(node: 1, at: "1s")], stop: (at: "4s"),
        expect: ["eventually strong_completeness within 2s", "always strong_accuracy", "max(suspected) >= 1"]""",
    ),
    "Arbiter": (
        "uniform_agreement",
        """workload: [(at: "0s", node: 1, do: Propose("a")), (at: "2s", node: 2, do: Propose("b"))],
        faults: [Crash(node: 0, at: "1s", for: "100ms")], fault_model: CrashRecovery,
        expect: ["always uniform_agreement"]""",
    ),
    "Sequencer": (
        "log_agreement",
        NETWORK
        + """workload: [(at: "0s", node: All, do: Append("a"))],
        expect: ["always log_agreement", "always single_leader", "eventually no_lost_command within 1s"]""",
    ),
    "Primary": (
        "linearizability",
        NETWORK
        + """workload: [(clients: 1, count: 3, node: 1, do: Write("a")), (every: "50ms", count: 4, node: 2, do: Read)],
        expect: ["always linearizability", "eventually termination within 1s"]""",
    ),
    "Server": (
        "mutual_exclusion",
        """workload: [(every: "5ms", count: 5, node: All, do: Enter), (at: "3ms", node: All, do: Exit)],
        expect: ["always mutual_exclusion", "eventually eventual_grant within 1s"]""",
    ),
}


def write_case(project, name):
    project.write("ports.py", Path(__file__).with_name("ports.py").read_text())
    project.scenario(CASES[name][1], 5, f'"ports.py:{name}"')


@pytest.mark.parametrize("name", CASES)
def test_port(project, name):
    write_case(project, name)
    variant = "--variant honest" if name == "Bracha" else ""
    project.run(f"stormglass check s.ron --chaos none --seeds 20 --check-determinism {variant}", 0)
    project.run(
        "stormglass check s.ron --chaos none --seeds 50 --set protocol.bug=true", 1, f"violates {CASES[name][0]}"
    )


def test_equivocation_does_not_break_a_full_quorum(project):
    write_case(project, "Bracha")
    report = project.run("stormglass check s.ron --chaos none --seeds 20 --max-inconclusive 100", 3)
    assert "violates" not in report


def test_mutated_messages_keep_their_shape(project):
    write_case(project, "Bracha")
    fault = "faults=[Byzantine(node: 1, behavior: [Mutate])]"
    project.run(f"stormglass check s.ron --chaos none --seeds 100 --set '{fault}' --expect 'count(delivered) >= 4'", 0)
    assert json.loads(project.run(f"stormglass run s.ron -q --json --set '{fault}' --strict"))


@pytest.mark.parametrize(("relay", "code"), [("true", 0), ("false", 1)])
def test_exploration_agrees_with_the_rust_protocol(project, relay, code):
    project.run("stormglass new node relay")
    explore = "stormglass explore relay/relay.ron --crashes 1 --set"
    python = project.run(f"{explore} protocol.relay={relay}", code)
    rust = project.run(f"{explore} 'protocol=EagerMulticast(relay: {relay})'", code)
    result = r"\(\d+ quiescent\)" if code == 0 else r"counterexample has \d+ steps"
    assert re.findall(result, python)[0] == re.findall(result, rust)[0]


def test_processes_over_udp_are_checked_by_python_properties(project):
    project.write(
        "node.py",
        """
        from stormglass import Node, Safety, operation
        class Echo(Node):
            links = "Reliable"
            @operation
            def echo(self, request, value):
                self.send(1, "ping", request=request, value={1: (value, {2.5})})
            def on_ping(self, sender, request, value):
                self.send(sender, "pong", request=request, value=value)
            def on_pong(self, sender, request, value):
                self.reply(request, value)
        class Wrong(Safety):
            def on_response(self, request, value):
                assert value != {1: ("a", {2.5})}
        """,
    )
    project.scenario(
        """workload: [(at: "0s", node: 0, do: Echo("a"))],
        expect: ["always wrong", "eventually termination within 50s"],
        expect_violation: ["wrong"]"""
    )
    project.run("stormglass udp run s.ron", 0)
    project.run("stormglass udp replay latest --allow-programs", 0)
    project.run("stormglass udp run s.ron --processes", 0)


OUTPUTS = {
    "Retransmit": {"Arrival": {"from": 0, "msg": "a"}},
    "Heartbeats": {"Suspect": 1},
    "Arbiter": {"Decide": "a"},
    "Server": {"Entered": None, "Exited": None},
}


@pytest.mark.parametrize("name", OUTPUTS)
def test_outputs_have_their_documented_form(project, name):
    write_case(project, name)

    @simulate(project.path / "s.ron", seeds=1)
    def script(sim):
        for kind, value in OUTPUTS[name].items():
            sim.wait_for_output(lambda it, expected=(kind, value): (it.kind, it.value) == expected, within=3)

    script()


@pytest.mark.parametrize(
    ("hint", "argument", "result"),
    [
        (": int", '"k+1"', "returned 3"),
        (": float", '"k/4"', "returned 0.5"),
        (": int", "-9007199254740993", "returned -9007199254740993"),
        (": str", '"k"', 'returned "k"'),
        (": str = None", "None", "returned None"),
        ("", '"k-v"', 'returned "k-v"'),
        ("", '"1-2"', 'returned "1-2"'),
        ("", '"k"', None),
        ("", '"2 * k - 1"', None),
    ],
)
def test_a_parameter_is_never_mistaken_for_a_string(project, hint, argument, result):
    source = f"class Echo(Node):\n    @operation\n    def echo(self, x{hint}):\n        return x"
    project.write("node.py", f"from stormglass import Node, operation\n{source}")
    workload = f'workload: [(at: "0s", node: 0, do: Echo({argument}))]'
    project.scenario(f'params: {{"k": 2}}, {workload}, expect: ["eventually termination within 1s"]')
    if result is None:
        project.run("stormglass run s.ron", 2, "could be a string or an expression", "`x: int`")
    else:
        project.run("stormglass run s.ron", 0)
        project.run("stormglass trace latest", 0, result)


SERVICES = """
from stormglass import Rpc, Safety

class Services(Rpc):
    call_deadline = 1.0

    def start(self):
        self.versions, self.values, self.money = {}, {}, {"ann": 0, "bob": 0}

    async def submit(self, key, request):
        if self.id == 0:
            reply = self.on_request(0, key, request)
        else:
            reply = await self.call(0, "request", key=key, request=request)
        self.succeed(key, reply)

    def on_request(self, sender, key, request):
        reply = self.execute(*request)
        self.report_execution(key, request, reply)
        return reply

    def execute(self, name, key, *arguments):
        version = self.versions.get(key, 0)
        if name == "Get":
            return ("Value", self.values[key], version) if version else ("Absent",)
        if name == "CompareAndSet" and arguments[0] != version:
            return ("VersionMismatch", version)
        if name in ("Put", "CompareAndSet"):
            self.values[key], self.versions[key] = arguments[-1], version + 1
            return ("Stored", version + 1)
        if name in ("Withdraw", "Transfer") and self.money[key] < arguments[-1]:
            return ("InsufficientFunds", self.money[key])
        if name != "Balance":
            self.money[key] += arguments[-1] * (1 if name == "Deposit" else -1)
        if name == "Transfer":
            self.money[arguments[0]] += arguments[1]
        return ("Balance", self.money[key])

class SeesTheSameValues(Safety):
    def start(self):
        self.calls = {}

    def on_call(self, node, key, request):
        self.calls[key] = request

    def on_execution(self, node, key, request, reply):
        assert self.calls[key] == request
        self.calls[key] = reply

    def on_success(self, node, key, reply):
        assert self.calls.pop(key) == reply
"""


def test_every_procedure_reaches_the_checkers_of_rpc(project):
    project.write("node.py", SERVICES)
    procedures = ['Get("k")', 'Put("k", "v")', 'CompareAndSet(key: "k", version: 2, value: "w")', 'Balance("bob")']
    procedures += ['Deposit("ann", 5)', 'Withdraw("ann", 3)', 'Transfer("ann", "bob", 4)']
    workload = ", ".join(f'(every: "7ms", count: 3, node: All, do: Call({it}))' for it in procedures)
    safety = ["at_most_once_effect", "honest_outcome", "linearizability", "deadline_respected", "sees_the_same_values"]
    expect = [*(f"always {it}" for it in safety), "eventually exactly_once_effect within 1s", "success_ratio == 1"]
    project.scenario(f"{NETWORK} workload: [{workload}], expect: {json.dumps(expect)}")
    project.run("stormglass check s.ron --chaos none --seeds 20", 0)


def test_an_integer_is_a_lamport_timestamp(project):
    project.write(
        "node.py",
        """
        from stormglass import Clocked, Safety

        class Lamport(Clocked):
            time = 0

            def tick(self, seen=0):
                self.time = max(self.time, seen) + 1
                return self.time

            def local(self, label):
                self.report_local(label, self.tick())

            def transmit(self, to, payload):
                self.report_transmit(payload, self.tick())
                self.send(to, "data", payload=payload, at=self.time)

            def multicast(self, payload):
                pass

            def on_data(self, sender, payload, at):
                self.receive(sender, payload, self.tick(at), at)

        class Later(Safety):
            def on_receive(self, node, sender, payload, timestamp, sent_at):
                assert (node, sender, payload, timestamp, sent_at) == (1, 0, "a", 3, 1)
        """,
    )
    workload = '(at: "0s", node: 0, do: Send(1, "a")), (at: "0s", node: 1, do: Local("b")), '
    workload += '(at: "0s", node: 1, do: Local("c"))'
    project.scenario(f'workload: [{workload}], expect: ["always consistent_with_causality", "always later"]')
    project.run("stormglass run s.ron", 0)
    project.run("stormglass run s.ron --expect 'always characterizes_causality'", 1, "are concurrent")
