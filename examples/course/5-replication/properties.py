"""The specification of the replicated key-value store."""

from stormglass import Linearizability


class Linearizable(Linearizability):
    """Each key behaves like a single variable, although every node has a copy."""

    def key(self, request):
        return request["key"]

    def apply(self, state, request):
        if request.operation == "Put":
            return request["value"], "ok"
        return state, state
