"""Tests the locations and the advice in the errors for common mistakes."""

import pytest

NODE = """
import dataclasses, datetime, functools, itertools, logging, os, queue, random, threading, time, uuid, warnings
from stormglass import Node, operation

TABLE, COUNTER, GENERATOR, total = {"rows": [[1]]}, itertools.count(), random.Random(1), 0

@dataclasses.dataclass
class Entry:
    term: int = 0

class Slotted:
    __slots__ = ("value",)

ENTRY, SLOTTED, QUEUE = Entry(), Slotted(), queue.Queue()

@functools.cache
def cached_list(key):
    return [key]

cached_list("early")

@functools.cache
def square(x):
    return x * x

def remember(x, seen=[]):
    seen.append(x)

class Student(Node):
    shared = set()

    @operation
    def go(self):
        global total
        STATEMENT

    def on_data(self, sender, text):
        pass
"""
LINE = NODE.splitlines().index("        STATEMENT")


def run(project, statement, code, *expected, command="run", **options):
    project.write("node.py", NODE.replace("STATEMENT", statement))
    project.scenario('workload: [(at: "1ms", node: 0, do: Go)], expect: ["eventually termination within 1s"]')
    return project.run(f"stormglass {command} s.ron", code, *expected, **options)


def test_samples_can_be_negative_and_fractional(project):
    statement = "[self.sample('x', it) for it in (-2.5, 0.1 + 0.2, 8)]; self.random.sample('a b', 1)"
    expect = ["min(x) == -2.5", "p50(x) == 0.1 + 0.2", "max(x) == 8", "mean(x) > 1.93", "mean(x) < 1.94"]
    run(project, statement, 0, "6 of 6", command="run " + " ".join(f"--expect '{it}'" for it in expect))


@pytest.mark.parametrize(
    ("statement", "advice"),
    [
        ("{}['text']", "KeyError: 'text'"),
        ("self.send(1, 'data', text=[object()])", "type object cannot leave a node"),
        ("self.send(1, 'dat', text=1)", "define `def on_dat("),
        ("self.send(2, 'data', text=1)", "2 is not a node"),
        ("self.send('n1', 'data', text=1)", "'n1' is not a node"),
        ("x = []; x.append(x); self.output('x', x=x)", "contains itself"),
        ("self.after(1, lambda: 1)", "not a call, a string or a lambda"),
        ("self.after(-1, self.go)", "not a duration"),
        ("self.peers = []", "provided by Stormglass"),
        ("self.mark('a' * self.id)", "list the name in the class attribute `marks`"),
        ("self.sample('a' * self.id, 1)", "list the name in the class attribute `samples`"),
        ("self.sample('hops', float('nan'))", "expected a number between"),
        ("self.sample('hops', '1')", "expected a number between"),
        ("self.go()", "RecursionError"),
        ("raise SystemExit(0)", "SystemExit"),
        ("import json; json.dumps({1: {2}})", "not JSON serializable"),
        ("time.sleep(1)", "use `await self.sleep(..)`"),
        ("threading.Thread().start()", "use timers or `self.spawn`"),
        ("self.send(1, Entry())", "define `def on_entry(self, sender, message)`"),
        ("self.send(1, 'data', text=dataclasses.make_dataclass('Local', [])())", "at the top of a file"),
        ("self.output('a' * (1 + self.id))", "list the kind in the class attribute `outputs`"),
        ("self.quorum(self.peers, 'data', count=2)", "1 nodes have no quorum of 2"),
        ("self.spawn(self.go)", "needs the call of an `async` method"),
    ],
)
def test_exception_shows_the_line(project, statement, advice):
    run(project, statement, 5, advice, f'File "node.py", line {LINE}, in go', f"at node.py:{LINE}")


@pytest.mark.parametrize(
    ("statement", "name"),
    [
        ("self.shared.add(1)", "Student.shared"),
        ("Student.count = 1", "Student.count"),
        ("total += 1", "node.total"),
        ("TABLE['rows'][0].append(2)", "node.TABLE"),
        ("ENTRY.term += 1", "node.ENTRY.term"),
        ("SLOTTED.value = 1", "node.SLOTTED"),
        ("QUEUE.put(1)", "node.QUEUE.unfinished_tasks"),
        ("cached_list('early').pop()", "a cached result of cached_list"),
        ("cached_list('late').pop()", "a cached result of cached_list"),
        ("next(COUNTER)", "node.COUNTER"),
        ("GENERATOR.random()", "node.GENERATOR"),
        ("remember(1)", "a default argument of node.remember"),
    ],
)
def test_shared_state_has_no_verdict(project, statement, name):
    run(project, statement, 3, f"has changed `{name}`", "Create it in `start`")


@pytest.mark.parametrize(("command", "code"), [("check --chaos none", 3), ("explore", 2)])
def test_searches_do_not_pass_with_a_rare_error(project, command, code):
    run(project, "total += self.random.randrange(50) == 7", code, "has changed `node.total`", command=command)


def test_harmless_code_passes(project):
    statement = "square(3); random.Random(2).random(); warnings.warn('w'); import copy; self.e = copy.deepcopy(ENTRY)"
    run(project, statement, 0, command="check --chaos none --check-determinism --seeds 5")


def test_harmless_uses_of_guarded_functions_pass(project):
    run(project, "cached_list(self.id)[0]; time.strftime('%H', time.gmtime(self.now)); QUEUE.qsize()", 0)


def test_a_late_import_would_escape_the_hash_of_the_code(project):
    project.write("helper.py", "")
    run(project, "import helper", 3, "has imported `helper`")


@pytest.mark.parametrize(
    ("started", "canceled", "code"),
    [
        ("2", "4 / 2", 0),
        ("{'a': 1, 'b': [True]}", "{'b': [1], 'a': 1}", 0),
        ("{1}", "frozenset([1.0])", 0),
        ("2", "2.5", 5),
        ("[1]", "(1,)", 5),
    ],
)
def test_equal_arguments_name_one_timer(project, started, canceled, code):
    run(project, f"self.after(1, self.on_data, {started}); self.cancel(self.on_data, {canceled})", code)


def test_wrong_fields_point_to_the_handler(project):
    run(project, "self.send(1, 'data', txt=1)", 5, "needs `(self, sender, txt)`", "def on_data(self, sender, text):")


def test_prints_and_logs_appear_once(project):
    output = run(project, "print('a', 1); logging.warning('b')", 0)
    assert (output.count("a 1\n"), output.count("WARNING:root:b\n")) == (1, 1)
    project.run("stormglass trace latest", 0, "a 1", "WARNING:root:b")
    assert "a 1" not in project.run("stormglass check s.ron --chaos none --seeds 3")
    run(project, "print('the body is', 7); 1 / 0", 5, "printed: the body is 7")


@pytest.mark.parametrize("statement", ["breakpoint()", "import pdb; pdb.set_trace()"])
def test_debugger(project, statement):
    run(project, f"{statement}\n        pass", 0, "(Pdb) 42", stdin="p self.id + 42\nc\n")
    project.run("stormglass run s.ron", 3, "the debugger has ended the run", stdin="q\n")
    assert "Pdb" not in project.run("stormglass check s.ron --chaos none --seeds 3")


@pytest.mark.parametrize(
    ("statement", "advice"),
    [("sum(itertools.repeat(1))", "endless loop"), ("queue.Queue().get()", "must not wait for a lock")],
)
def test_limits_hold_in_c_code(project, statement, advice):
    run(project, statement, 3, advice, command="run --set protocol.busy_timeout=300ms")


def test_memory_limit(project):
    statement = "self.log = [bytes([it % 256]) * 500_000 for it in range(1500) if sum(range(20_000))]"
    run(project, statement, 3, "use more than 50 MiB", command="run --set stop.memory=50MiB")


def test_determinism_checks_call_every_handler(project):
    # The state is outside the user's modules, so only a repetition reveals it.
    statement = "os.environ['IDS'] = os.getenv('IDS', '') + 'a'; self.send(1, 'data', text=os.environ['IDS'])"
    project.write("node.py", NODE.replace("STATEMENT", statement))
    project.scenario('workload: [(at: "1ms", node: 0, do: Go)], expect: ["messages == 1"]')
    project.run("stormglass check s.ron --chaos none --seeds 5 --check-determinism", 6, "NONDETERMINISM")


def test_a_finished_sweep_runs_again(project):
    for count in (1, 2):
        project.write("count", str(count))
        project.write(
            "node.py", NODE.replace("STATEMENT", "self.send([1] * int(open('count').read()), 'data', text=1)")
        )
        project.scenario('workload: [(at: "1ms", node: 0, do: Go)], expect: ["messages == 1"]')
        project.run("stormglass sweep s.ron -s nodes=2,3", count - 1)


def test_exit_of_the_interpreter(project):
    run(project, "os._exit(7)", 3, "the Python interpreter has ended")


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("x = (", "SyntaxError"),
        ("import missing", "No module named 'missing'"),
        ("x = 1", "defines no class"),
        ("class A(Node): pass\nclass B(A): pass", "node.py:A, node.py:B"),
        ("class A(Multicast): pass", "must define `multicast`"),
        ("class A(Node):\n    def on_x(self, sender): yield", "must not use `yield`"),
        ("class A(Node):\n    x = Component(int)", "needs a class that derives"),
        ("class A(Node):\n    x = Component(FailureDetector, rate=1)", "which `FailureDetector` lacks"),
        ("class A(Node):\n    x = Component(FailureDetector)\n    def on_x_crash(self): pass", "`on_x_suspect`"),
        ("class B(Node): links = 'Fifo'\nclass A(Node): links, x = 'Logged', Component(B)", "both Fifo and Logged"),
        ("class A(Node):\n    links = 'Perfect'", "must be one of"),
        ("class A(Node):\n    gauges = ['messages']", "that name is taken"),
    ],
)
def test_code_that_cannot_be_loaded(project, source, message):
    project.write("node.py", f"from stormglass import *\n{source}")
    project.scenario("")
    project.run("stormglass run s.ron", 2, message, "1 error")


@pytest.mark.parametrize(
    ("option", "message"),
    [
        ("--expect 'count(lost) == 0'", "has no label `lost`"),
        ("--expect 'messages(Data) == 0'", "not a message kind"),
        ("--expect 'always termnation'", "did you mean `termination`"),
        ("--set workload.0.do=Run", "Go"),
        ("--set 'workload.0.do=Go(x: 1)'", "no field `x`"),
        ("--set protocol.fanout=1", "no field `fanout`"),
    ],
)
def test_unknown_names_are_rejected(project, option, message):
    run(project, "pass", 2, message, command=f"run {option}")


def test_received_scenarios_import_nothing(project):
    project.write("node.py", "open('imported', 'w').close()" + NODE.replace("STATEMENT", "pass"))
    project.scenario('workload: [(at: "1ms", node: 0, do: Go)], expect: ["requests == 0"]')
    project.run("stormglass run s.ron", 1)
    marker = project.path / "imported"
    marker.unlink()
    project.run("stormglass validate s.ron", 0, "--allow-programs")
    project.run("stormglass view latest", 0, "--allow-programs")
    project.run("stormglass trace latest")
    for command in ["run runs/latest/scenario.resolved.ron", "check --shrink latest", "explore 'latest#1'"]:
        project.run(f"stormglass {command}", 2, "--allow-programs")
    assert not marker.exists()
    project.run("stormglass check --shrink latest --allow-programs", 0)
    assert marker.exists()


def test_results_of_other_code_are_not_reused(project):
    for count in (1, 2):
        run(project, f"self.send([1] * {count}, 'data', text=1)", 0)
        project.run(f"stormglass sweep s.ron -s nodes=2,3 --expect 'messages == {count}'", 0)


def test_a_failure_of_one_solution_is_replayed_with_another(project):
    project.write("wrong.py", NODE.replace("STATEMENT", "self.send(1, 'data', text=1)"))
    run(project, "pass", 1, command="check --seeds 1 --set 'protocol.node=\"wrong.py\"' --expect 'messages == 0'")
    project.run("stormglass check s.ron --chaos none --seeds 1", 0, "known  ")
