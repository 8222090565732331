"""A search varies the mix of operations, and looks past the messages of a node to itself."""

import pytest

STACK = """
from stormglass import Node, operation

class Stack(Node):
    capacity = 12

    def start(self):
        self.height = 0

    @operation
    def push(self):
        self.height += 1
        return self.height <= self.capacity

    @operation
    def pop(self):
        self.height = max(0, self.height - 1)
        return True
"""
PROPERTY = """
from stormglass import Safety

class Fits(Safety):
    def on_response(self, request, value):
        assert value, "the stack is full"
"""


def test_a_search_omits_the_operation_that_undoes_another(project):
    project.write("node.py", STACK + PROPERTY)
    entries = [f"(every: 10ms, until: 100ms, node: 0, do: {operation})" for operation in ("Push", "Pop")]
    project.scenario(f'workload: [{", ".join(entries)}], expect: ["always fits"]', 1)
    project.run("stormglass check s.ron --seeds 300 --set protocol.capacity=100")
    project.run("stormglass check s.ron --seeds 300", 1, "omitted some entries of the workload")


BUFFER = """
from stormglass import Liveness, Node, operation

class Buffer(Node):
    @operation
    def put(self):
        return True

    @operation
    def flush(self):
        self.output("flushed")
        return True

class Flushed(Liveness):
    def on_request(self, request):
        if request.operation == "Put":
            self.require(request.node, "a write stays in the buffer")

    def on_flushed(self, node):
        self.meet(node)
"""


@pytest.mark.parametrize("flushes", ["at: 2s", "every: 50ms, count: 30", "every: 2s, count: 2"])
def test_progress_may_need_a_final_flush(project, flushes):
    project.write("node.py", BUFFER)
    workload = f"[(every: 100ms, count: 10, node: 0, do: Put), ({flushes}, node: 0, do: Flush)]"
    project.scenario(f'workload: {workload}, expect: ["eventually flushed within 10s"]', 1)
    project.run("stormglass check s.ron --seeds 300")


SPINNER = """
import random
from stormglass import Node, Safety, operation

class Spinner(Node):
    branches = 1

    @operation
    def spin(self):
        self.digits = 1
        self.send(self.id, "tick")

    def on_tick(self, sender):
        digit = random.choice([0, 1]) if self.branches == 2 else 0
        self.digits = (2 * self.digits + digit) % 1_000_003
        self.send(self.id, "tick")

    @operation
    def go(self):
        self.send(self.id, "count", left=10)

    def on_count(self, sender, left):
        if left > 0:
            self.send(self.id, "count", left=left - 1)
        else:
            self.send(1, "done")

    def on_done(self, sender):
        self.output("done")

class Unfinished(Safety):
    def on_done(self, node):
        assert False, "the count has ended"
"""


@pytest.mark.parametrize("branches", [1, 2])
def test_endless_messages_of_a_node_to_itself_hide_no_other_step(project, branches):
    project.write("node.py", SPINNER)
    workload = "workload: [(at: 0s, node: 2, do: Spin), (at: 0s, node: 0, do: Go)]"
    fields = f'links: Assumed(Reliable), {workload}, stop: (events: 2000), expect: ["always unfinished"]'
    project.scenario(fields, 3, f'node: "node.py", branches: {branches}')
    project.run("stormglass explore s.ron --states 20000", 1, "counterexample has 2 steps")
