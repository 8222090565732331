"""Group membership. See README.md."""

from stormglass import Node


class Membership(Node):
    """One member, which reports each new view with `self.output("view", members=[...])`."""

    def start(self):
        """Joins the group. It is also called after each restart."""
        raise NotImplementedError

    def leave(self):
        """Leaves the group. The node stops after this call."""
