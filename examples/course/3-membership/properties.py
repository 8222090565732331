"""Properties of group membership, over the outputs `view(members)`."""

from stormglass import Liveness, Pending, Safety

CONVERGENCE_TIME = 20


class ViewsConverge(Liveness):
    """The view of each running node becomes the set of running nodes."""

    def start(self):
        self.views = {}

    def on_view(self, node, members):
        self.views[node] = set(members)

    def on_crash(self, node):
        self.views.pop(node, None)

    def pending(self):
        up = set(self.up)
        for node in sorted(up):
            view = self.views.get(node, set())
            for member in sorted(up - view):
                yield Pending(node, f"node {node} does not list node {member}, which is running", ("add", member))
            for member in sorted(view - up):
                yield Pending(node, f"node {node} still lists node {member}, which is down", ("remove", member))


class NoFalseRemovals(Safety):
    """A node removes a member only if that member is down or has recently restarted."""

    timed = True

    def start(self):
        self.views = {}
        self.restarted_at = {}

    def on_crash(self, node):
        self.views.pop(node, None)

    def on_recover(self, node):
        self.restarted_at[node] = self.now

    def on_view(self, node, members):
        for member in sorted(self.views.get(node, set()) - set(members)):
            is_recent = member in self.restarted_at and self.now - self.restarted_at[member] <= CONVERGENCE_TIME
            assert member not in self.up or is_recent, f"node {node} removed node {member}, which is running"
        self.views[node] = set(members)
