"""A Byzantine node as two copies of a Python class."""

PROPOSER = """
    from stormglass import Node, Safety, operation

    class Proposer(Node):
        links = "Authenticated"

        def start(self):
            self.acks = {}

        @operation
        def propose(self, value):
            self.acks[value] = 0
            self.send(self.peers, "proposal", value=value)

        def on_proposal(self, sender, value):
            self.output("seen", value=value)
            self.send(sender, "ack", value=value)

        def on_ack(self, sender, value):
            self.acks[value] += 1

    class OneValue(Safety):
        def on_seen(self, node, value):
            assert vars(self).setdefault("first", value) == value
"""
REQUESTS = 'workload: [(at: "1ms", node: 0, do: Propose("a")), (at: "1ms", node: 0, do: Propose("b"))]'


def write(project, twins, expect):
    project.write("node.py", PROPOSER)
    faults = f"faults: [Byzantine(node: 0, behavior: [{twins}])]"
    project.scenario(f'links: Assumed(Authenticated), {REQUESTS}, {faults}, expect: ["{expect}"]', nodes=4)


def test_reports_and_diagrams_name_the_copies(project):
    write(project, "Twins(first: [1, 2], second: 3)", "always one_value")
    names = ['proposal(value="b") from n0 (second twin)', "(first twin)"]
    project.run("stormglass run s.ron", 1, *names)
    project.run("stormglass export --to mermaid -o -", 0, 'n0->>n3: proposal(value="b") (second twin)')


def test_a_copy_that_fails_on_the_replies_to_the_other_one_crashes(project):
    write(project, "Twins()", "messages > 0")
    project.run("stormglass check s.ron --chaos none --seeds 10", 0)
    project.run("stormglass run s.ron", 0)
    project.run("stormglass trace", 0, "CRASH")
