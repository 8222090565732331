"""One multi-writer ABD register per key (Attiya, Bar-Noy and Dolev 1995), with replicas on disk.

Each request has two phases. The query phase finds the latest version on a majority. The update phase stores a version
on a majority: a newer one for a Put, and the same one for a Get. A version is a pair of a timestamp and a value.
"""

from dataclasses import dataclass, field
from typing import Optional

from stormglass import Node, operation

UNWRITTEN = ((0, ()), None)


@dataclass
class Progress:
    """The state of a request on its coordinator."""

    key: str
    value: Optional[str]  # None for a Get.
    phase: str = "query"
    version: tuple = UNWRITTEN
    responders: set = field(default_factory=set)


class ReplicatedStore(Node):
    """A replica of all keys that also coordinates the requests of its own clients."""

    retransmission_interval = 0.05

    def start(self):
        self.requests = {}

    # Replica

    def load(self, key):
        """Returns the local version of a key."""
        return self.disk.get(key, UNWRITTEN)

    def store(self, key, version):
        """Persists a version if it is newer than the local one."""
        if version[0] > self.load(key)[0]:
            self.disk[key] = version

    def on_query(self, sender, request, key):
        self.send(sender, "response", request=request, phase="query", version=self.load(key))

    def on_update(self, sender, request, key, version):
        self.store(key, version)
        self.send(sender, "response", request=request, phase="update")

    # Coordinator

    @operation(unique="value")
    def put(self, request, key, value):
        self.begin(request, key, value)

    @operation
    def get(self, request, key):
        self.begin(request, key, None)

    def begin(self, request, key, value):
        """Starts the query phase."""
        self.requests[request] = Progress(key, value, version=self.load(key), responders={self.id})
        self.transmit(request)

    def transmit(self, request):
        """Sends the message of the current phase to each peer that has not responded, until the phase ends."""
        progress = self.requests[request]
        missing = [peer for peer in self.peers if peer not in progress.responders]
        if progress.phase == "query":
            self.send(missing, "query", request=request, key=progress.key)
        else:
            self.send(missing, "update", request=request, key=progress.key, version=progress.version)
        self.after(self.retransmission_interval, self.transmit, request)

    def on_response(self, sender, request, phase, version=UNWRITTEN):
        progress = self.requests.get(request)
        if progress is None or progress.phase != phase:
            return
        if version[0] > progress.version[0]:
            progress.version = version
        if self.count_response(progress, sender) > len(self.nodes) // 2:
            if phase == "query":
                self.start_update(request, progress)
            else:
                self.finish(request, progress)

    def count_response(self, progress, sender):
        """Records a response, and returns the number of nodes that have responded in this phase."""
        progress.responders.add(sender)
        return len(progress.responders)

    def start_update(self, request, progress):
        """Starts the update phase."""
        if progress.value is not None:
            progress.version = (self.next_timestamp(request, progress.version[0]), progress.value)
        progress.phase = "update"
        progress.responders = {self.id}
        self.store(progress.key, progress.version)
        self.transmit(request)

    def next_timestamp(self, request, latest):
        """Returns a timestamp after `latest`. The request ID makes it unique, even across restarts."""
        return (latest[0] + 1, request)

    def finish(self, request, progress):
        """Replies to the client, and discards the state of the request."""
        del self.requests[request]
        self.cancel(self.transmit, request)
        self.reply(request, progress.version[1] if progress.value is None else "ok")
