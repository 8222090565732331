"""A search varies the mix of operations."""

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
