"""`check -s` gives each submission one row, whatever the others do."""

import json
from xml.etree import ElementTree

import pytest

NODE = """
from lab import KIND
from stormglass import Multicast

class Submission(Multicast):
    links = "Reliable"

    def multicast(self, payload):
        self.send(self.nodes, KIND, payload=payload)

    def on_data(self, sender, payload):
        STATEMENT
"""
DELIVER = "self.deliver(sender, payload)"
# Each file has its statement, its verdict in the table and in JSON, and the cause.
SUBMISSIONS = {
    "class/typo.py": ("if:", "INVALID", "usage", "class/typo.py:11: SyntaxError"),
    "class/o'neil (1).py": (DELIVER, "PASS", "pass", ""),
    "class/twice.py": (f"{DELIVER}; {DELIVER}", "FAIL", "fail", "no_duplication"),
    "class/a b.py": ("[][sender]", "FAIL", "panicked", "exception"),
    "class/a-b.py": (f"{DELIVER}; {DELIVER}", "FAIL", "fail", "no_duplication"),
    "class/raises.py": ("{}[sender]", "FAIL", "panicked", "exception"),
    "class/exits.py": ("pass\nraise SystemExit", "INVALID", "usage", "SystemExit"),
    "class/missing.py": (None, "INVALID", "usage", "there is no Python file"),
}


@pytest.fixture
def command(project):
    project.write("lab.py", 'KIND = "data"')
    for name, (statement, *_) in SUBMISSIONS.items():
        if statement:
            project.write(name, NODE.replace("STATEMENT", statement))
    project.scenario('workload: [(at: "1ms", node: 0, do: Multicast("a"))], expect: ["always no_duplication"]', 3)
    values = json.dumps(list(SUBMISSIONS)).replace('"', '\\"')
    return f'stormglass check s.ron --seeds 5 -s "protocol.node={values}"'


def test_the_table_has_a_row_for_each_value(project, command):
    # The second search starts with the saved failures of the first.
    for _ in range(2):
        rows = project.run(command, 2).splitlines()[-len(SUBMISSIONS) :]
        for row, (name, (_, verdict, _, cause)) in zip(rows, SUBMISSIONS.items()):
            assert row.strip().startswith(name)
            assert row.strip().removeprefix(name).split()[0] == verdict
            assert cause in row
            if verdict == "FAIL":
                saved = row.split()[-1]
                project.run(f"stormglass run {saved} --allow-programs", 5 if cause == "exception" else 1)


def test_json_and_junit_have_the_same_rows(project, command):
    output = project.run(f"{command} --json --junit report.xml", 2)
    document, _ = json.JSONDecoder().raw_decode(output[output.index('{\n  "schema"') :])
    rows = [(it["values"][0]["value"], it["verdict"]) for it in document["scenarios"]]
    assert rows == [(name, it[2]) for name, it in SUBMISSIONS.items()]
    cases = ElementTree.parse(project.path / "report.xml").iter("testcase")
    assert [it.get("name") for it in cases] == [it["name"] for it in document["scenarios"]]


@pytest.mark.parametrize("arguments", ["s.ron", "absent.ron", "s.ron -s protocol.node=[]"])
def test_json_has_the_schema_of_check_after_an_error(project, command, arguments):
    project.run(f"stormglass check {arguments} --json", 2, '"schema": "stormglass.check/1"', '"verdict": "usage"')


def test_a_built_in_scenario_finds_a_class_in_the_current_directory(project, command):
    node = 'protocol=Python("class/twice.py")'
    project.run(f"stormglass run best-effort --set '{node}'", 1, "no_duplication")
