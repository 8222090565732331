"""The failures of `simulate` tests, as a user of pytest sees them."""

import re

import pytest

NODE = """
from stormglass import Node, operation

class Counter(Node):
    def start(self):
        self.items = []

    def summary(self):
        return "full" if len(self.items) > 1 else "empty"

    @operation
    def add(self, item):
        print("adding", item)
        if item == "stop":
            breakpoint()
        self.items.append(item + "")
        self.send(self.peers, "note")
        return len(self.items)

    def on_note(self, sender):
        pass
"""
TEST = """
import pytest
from stormglass.testing import simulate

@pytest.mark.parametrize("node", [1])
@simulate("s.ron", seeds=3)
def test_counter(sim, node, tmp_path):
    BODY
"""


def run(project, body, code, *expected, options="", **streams):
    project.write("node.py", NODE)
    project.write("test_counter.py", TEST.replace("BODY", body.replace("; ", "\n    ")))
    project.scenario('expect: ["messages <= 6"], stop: (at: "30s")', 3)
    return project.run(f"pytest {options}", code, *expected, **streams)


def test_a_failed_assertion_has_its_seed_its_prints_and_two_commands(project):
    body = 'sim.run_for(2); assert sim.call(node, "Add", "a") + sim.seed != 3'
    report = run(
        project, body, 1, "failed with seed 2 at 2", "(test_counter.py:8)", "adding a", options="--junitxml j.xml"
    )
    assert "failed with seed 2" in (project.path / "j.xml").read_text()
    project.run(re.findall("replay     .*?(stormglass.* run .*)", report)[0], 0, "adding a")
    assert project.run(re.findall("rerun      (.*)", report)[0], 1).count("adding a") == 1


@pytest.mark.parametrize(
    ("body", "text"),
    [
        ('[sim.call(0, "Add", "a") for _ in range(4)]', "✘ messages <= 6"),
        ('sim.call(0, "Add", 1)', 'self.items.append(item + "")'),
        ('sim.call(0, "Ad", 1)', "did you mean `Add`"),
        ('sim.crash(0); sim.call(0, "Add", "a")', "the request got no response within 10s"),
        ("sim.run_for(31)", "increase `stop.at`"),
        ("try: sim.run_for(31); except BaseException: pass", "increase `stop.at`"),
        ('pytest.fail("given up")', "failed with seed 1"),
    ],
)
def test_failure(project, body, text):
    run(project, body, 1, text, "--stormglass-seed 1")


@pytest.mark.parametrize(
    "body",
    [
        'sim.call(0, "Add", "a"); assert [sim.messages_from(it) for it in sim.nodes] == [2, 0, 0]',
        'size = sim.state_size(0); sim.call(0, "Add", "a" * 900); assert 900 < sim.state_size(0) - size < 920',
        """sim.inject('Pause(node: 0, for: "1s")'); first, second = [sim.request(0, "Add", it) for it in "ab"]; """
        "assert not sim.has_response(first); assert (sim.response(second), sim.response(first)) == (2, 1)",
        """crash = sim.crash(0); lost = sim.request(0, "Add", "a"); sim.end(crash); sim.call(0, "Add", "a"); """
        "assert not sim.has_response(lost)",
        """sim.inject('Pause(node: 0, for: "1s")'); [sim.request(0, "Add", it) for it in "ab"]; """
        'sim.wait_until(lambda: sim.summary(0).phase == "full"); assert 1 <= sim.now < 1.001',
    ],
)
def test_observation(project, body):
    run(project, body, 0)


def test_debuggers(project):
    run(
        project, 'sim.call(2, "Add", "stop")', 0, "(Pdb) 42", options="--stormglass-seed 1", stdin="p self.id + 40\nc\n"
    )
    run(project, "local = 41; assert False", 1, "(Pdb) 42", options="--pdb", stdin="p local + 1\nc\n")
