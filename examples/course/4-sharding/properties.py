"""The specification of the sharded key-value store."""

from stormglass import Linearizability, Safety


class Linearizable(Linearizability):
    """Each key behaves like a single variable, whichever node stores it."""

    ignored = ("AddShard", "RemoveShard", "LocalKeys")

    def key(self, request):
        return request["key"]

    def apply(self, state, request):
        if request.operation == "Put":
            return request["value"], "ok"
        if request.operation == "Delete":
            return None, "ok"
        return state, state


class SingleCopy(Safety):
    """While no other request is in progress, no two nodes list the same key."""

    def start(self):
        self.holders = {}

    def on_response(self, request, value):
        if request.operation != "LocalKeys":
            self.holders.clear()
        elif all(other.operation == "LocalKeys" for other in self.open_requests):
            for key in value:
                holder = self.holders.setdefault(key, request.node)
                assert holder == request.node, f"nodes {holder} and {request.node} both store {key!r}"
