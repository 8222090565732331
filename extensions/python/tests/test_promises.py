"""Roles, obligations of the system, invariants and liveness on state."""

import random

import pytest

from stormglass import Node

SERVICE = """
from stormglass import Eventually, Invariant, Node, Safety, SystemLiveness, operation

class Server(Node, exactly=3, faulty=1):
    lease = 0.1
    persists = True

    def start(self):
        self.jobs = set(self.disk.get("jobs", ()))
        self.until = self.now + self.lease if self.id == 0 else 0
        if self.id == 1:
            self.after(0.2, self.take_lease)

    def take_lease(self):
        self.until = self.now + 1

    def on_job(self, sender, job):
        self.jobs.add(job)
        if self.persists:
            self.disk["jobs"] = sorted(self.jobs)
        self.send(self.nodes_of(Worker), "work", job=job)

class Client(Node, takes_requests=True):
    @operation(unique="job")
    def submit(self, job):
        self.send(self.nodes_of(Server), "job", job=job)

class Worker(Node, at_least=1, correct=1):
    def on_work(self, sender, job):
        self.output("done", job=job)

class JobEnds(SystemLiveness):
    def on_response(self, request, value):
        self.require(request["job"])

    def on_done(self, node, job):
        self.meet(job)

class Durable(Invariant):
    def holds(self):
        for node, state in self.states(Server).items():
            assert state.jobs == set(self.disk(node).get("jobs", ())), f"node {node} lacks a job on its disk"

class OneLease(Invariant):
    timed = True

    def holds(self):
        return sum(state.until > self.monotonic(node) for node, state in self.states("Server").items()) <= 1

class HasJob(Eventually):
    def holds(self, state, node):
        return node not in self.nodes_of(Server) or bool(state.jobs)

class OnlyClientsSubmit(Safety):
    def on_send(self, node, to, message):
        assert message.kind != "job" or node == 3
"""

ALL = [
    "always durable",
    "always one_lease",
    "always only_clients_submit",
    "eventually has_job within 1s",
    "eventually job_ends within 1s",
]


def write(project, expect, fields="", workers=2, source=SERVICE):
    project.write("node.py", source)
    assertions = ", ".join(f'"{assertion}"' for assertion in expect)
    workload = 'workload: [(at: "1ms", node: "client", do: Submit(job: "a"))]'
    protocol = f'node: "node.py:Server", groups: {{"Client": 1, "Worker": {workers}}}'
    project.scenario(f"{workload}, expect: [{assertions}], {fields}", 4 + workers, protocol)


@pytest.mark.parametrize(
    ("assertion", "change", "report"),
    [
        ("always durable", "protocol.persists=false", "lacks a job on its disk"),
        ("always one_lease", "protocol.lease=0.3", "`holds` returned False"),
        ("eventually has_job within 1s", "faults=[OneWay(from: 3, to: 2, at: 0s)]", "did not become and stay true"),
        ("eventually job_ends within 1s", "faults=[Crash(node: [3, 4, 5], at: 1100us)]", "the system did not get 'a'"),
    ],
)
def test_a_promise_holds_until_it_is_broken(project, assertion, change, report):
    write(project, [assertion])
    project.run("stormglass run s.ron", 0, "PASS")
    project.run(f"stormglass run s.ron --set '{change}'", 1, report)


def test_asserting_a_promise_changes_no_trace(project):
    rng = random.Random(1)
    for seed in range(4):
        fault = f"Crash(node: {rng.randrange(6)}, when: AfterEffects({rng.randint(1, 4)}), for: 5ms)"
        traces = []
        for expect in ([], ALL):
            write(project, expect, f"seed: {seed}, faults: [{fault}]")
            traces.append(project.fingerprint("s.ron"))
        assert traces[0] == traces[1]


def test_clocks_are_skipped_where_no_one_has_them(project):
    write(project, ["always one_lease", "always only_clients_submit"], workers=1)
    for command in ("explore s.ron --crashes 0 --losses 0", "udp run s.ron", "udp run s.ron --processes"):
        report = project.run(f"stormglass {command}", None)
        assert any("one_lease" in line and "skipped" in line for line in report.splitlines()), report
        assert any("only_clients_submit" in line and "skipped" not in line for line in report.splitlines()), report
    write(project, ["always one_lease"], workers=1)
    for mode in ("", "--processes"):
        project.run(f"stormglass udp run s.ron {mode}", 3, "every assertion was skipped")


def test_an_invariant_must_declare_that_it_reads_clocks(project):
    write(project, ["always one_lease"], source=SERVICE.replace("timed = True", "pass"))
    assert "PASS" not in project.run("stormglass run s.ron", None, "must declare `timed = True`")


def test_a_predicate_must_return_its_result(project):
    source = SERVICE.replace("return node not in", "assert node not in")
    write(project, ["eventually has_job within 1s"], source=source)
    project.run("stormglass run s.ron", 3, "return True or False", "HasJob at node")


VALUES = """
import collections, dataclasses, decimal, itertools
from stormglass import Component, Invariant, Node

@dataclasses.dataclass
class Box:
    item: object

def make(node):
    return {value}

class Inner(Node):
    def start(self):
        self.value = make(self.id)

class Outer(Node):
    inner = Component(Inner)

    def start(self):
        self.unread = lambda: 0

class Exact(Invariant):
    def holds(self):
        return all(state.inner.value == make(state.id) for state in self.states().values())
"""


def test_a_copy_of_an_attribute_is_exact_or_an_error(project):
    rng = random.Random(1)
    leaves = [("node", 0), ("(node, 'a')", 0), ("{node}", 0), ("decimal.Decimal(node)", 3), ("itertools.count()", 3)]
    containers = ["{}", "[{}]", "{{'k': {}}}", "Box({})", "collections.deque([{}])"]
    project.scenario('expect: ["always exact"]')
    for leaf, code in leaves * 2:
        value = rng.choice(containers).format(rng.choice(containers).format(leaf))
        project.write("node.py", VALUES.format(value=value))
        project.run("stormglass run s.ron", code, "cannot read `value` of `Inner`" if code else "PASS")


@pytest.mark.parametrize(
    ("change", "code", "report"),
    [
        (("return all(", "return ("), 3, "return True or False"),
        (("self.states()", "self.states(Inner)"), 3, "no node has the class 'Inner'"),
        (("    def holds", "    def on_crash(self, node): pass\n    def holds"), 2, "would never run"),
    ],
)
def test_an_invariant_that_checks_nothing_is_an_error(project, change, code, report):
    project.scenario('expect: ["always exact"]')
    project.write("node.py", VALUES.format(value="node").replace(*change))
    project.run("stormglass run s.ron", code, report)


def test_a_subclass_inherits_the_keywords_that_it_omits():
    class Client(Node, at_least=2, faulty=1, takes_requests=True):
        pass

    class Liar(Client, exactly=1):
        pass

    assert Liar.__stormglass_role__ == (1, None, 1, None, True)
    with pytest.raises(TypeError, match=r"fautly.*known: exactly"):
        type("Typo", (Node,), {}, fautly=1)


def test_an_invariant_cannot_change_a_node(project):
    source = SERVICE.replace(
        "            assert state.jobs ==", "            state.jobs.clear()\n            assert state.jobs <="
    )
    write(project, ["always durable", "eventually has_job within 1s"], source=source)
    project.run("stormglass run s.ron", 0, "PASS")


def test_a_cluster_must_fit_the_roles(project):
    write(project, [], workers=1, source=SERVICE.replace("at_least=1", "at_least=2"))
    project.run("stormglass run s.ron", 2, "the role `worker` needs at least 2 nodes")
    write(project, [])
    project.run("stormglass run s.ron --set nodes=7", 2, "the roles need exactly 6 nodes")


def test_a_search_keeps_a_worker(project):
    write(project, ["eventually job_ends within 1s"], "fault_model: CrashStop", workers=1)
    source = SERVICE.replace("takes_requests=True", "takes_requests=True, faulty=0")
    project.write("node.py", source)
    project.run("stormglass check s.ron --seeds 150 --chaos crashes", 0, "PASS")
    project.write("node.py", source.replace("correct=1", "correct=0"))
    project.run("stormglass check s.ron --seeds 150 --chaos crashes", 1, "job_ends")


LIAR = """
from stormglass import Node, Safety, operation

class Honest(Node):
    @operation
    def announce(self):
        self.send(self.nodes, "value", value=1)

    def on_value(self, sender, value):
        self.output("got", value=value)

class Liar(Honest):
    def start(self):
        self.output("got", value=3)
        self.send(0, "value", value=2)

class Below(Safety):
    def on_got(self, node, value):
        assert value < LIMIT, f"node {node} got {value}"
"""


def test_an_own_attacker_is_faulty_and_keeps_its_mark(project):
    fields = 'workload: [(at: "1ms", node: 1, do: Announce)], faults: [Byzantine(node: 3, behavior: Own)]'
    project.scenario(
        f'{fields}, fault_model: Byzantine, expect: ["always below"]', 4, 'node: "node.py:Honest", groups: {"Liar": 1}'
    )
    project.write("node.py", LIAR + "LIMIT = 3")
    project.run("stormglass run s.ron", 0, "PASS")
    project.run("stormglass run s.ron --set faults=[]", 1, "node 3 got 3")
    project.run("stormglass run s.ron --set 'faults=[Byzantine(node: 3)]'", 2, "behavior")
    project.write("node.py", LIAR + "LIMIT = 2")
    project.run("stormglass check s.ron --seeds 20", 1, "node 0 got 2", "behavior: [Own()]")
