"""A model of a replicated log. It checks each step, and knows nothing about the format of your messages."""

from stormglass import Safety


class FollowsModel(Safety):
    """A leader has a newer term than before its restart, and a commit needs word from a majority."""

    def start(self):
        self.terms, self.terms_before_restart = {}, {}
        self.committed = set()
        # For each uncommitted command and each node, the nodes of which that node can know that they have the command.
        self.witnesses = {}

    def on_request(self, request):
        if request.operation == "Append" and request["command"] not in self.committed:
            known = self.witnesses.setdefault(request["command"], {})
            known[request.node] = known.get(request.node, set()) | {request.node}

    def on_send(self, node, to, message):
        # Any message may carry all that its sender knows, and may arrive at once.
        for known in self.witnesses.values():
            if node in known:
                known[to] = known.get(to, set()) | known[node] | {to}

    def on_commit(self, node, index, command):
        if command not in self.committed:
            self.committed.add(command)
            witnesses = sorted(self.witnesses.pop(command, {}).get(node, ()))
            assert len(witnesses) > len(self.nodes) // 2, f"node {node} committed {command!r} with only {witnesses}"

    def on_leader(self, node, term, leader):
        if leader == node:
            assert term > self.terms_before_restart.get(node, -1), f"node {node} leads term {term} again"
            self.terms[node] = term

    def on_recover(self, node):
        self.terms_before_restart[node] = self.terms.get(node, -1)
