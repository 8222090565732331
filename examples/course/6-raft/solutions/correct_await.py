"""Raft in sequential style, with one task for elections and one per follower. Clients ask all servers at once."""

import random
from contextlib import suppress

from stormglass import Component, Node, QuorumError, ReplicatedLog, operation


class Raft(ReplicatedLog):
    """An entry is a tuple of a term, an ID and a command."""

    async def start(self):
        self.term, self.voted_for = self.disk.get("vote", (0, None))
        self.entries = self.disk.get("entries", [(0, None, None)])
        self.leader, self.commit_index, self.committed = None, 0, set()
        self.submitted = 0
        while True:
            self.has_heard = False
            await self.sleep(random.uniform(0.3, 0.6))
            if not self.has_heard and self.leader != self.id:
                self.spawn(self.campaign())

    def summary(self):
        return "leader" if self.leader == self.id else "follower"

    def position(self):
        return self.entries[-1][0], len(self.entries)

    def set_vote(self, term, voted_for):
        if term > self.term:
            self.leader = None
        self.term, self.voted_for = self.disk["vote"] = term, voted_for

    async def campaign(self):
        self.set_vote(term := self.term + 1, self.id)
        with suppress(TimeoutError, QuorumError):
            await self.quorum(self.nodes, "vote", accept=bool, timeout=0.3, term=term, position=self.position())
            if self.term == term:
                self.leader, self.match_index = self.id, dict.fromkeys(self.peers, 0)
                self.report_leader(term, self.id)
                self.add_entry(None, None)
                for peer in self.peers:
                    self.spawn(self.replicate(peer, term))

    def on_vote(self, sender, term, position):
        if term > self.term:
            self.set_vote(term, None)
        is_granted = term == self.term and self.voted_for in (None, sender) and position >= self.position()
        if is_granted:
            self.set_vote(term, sender)
            self.has_heard = True
        return is_granted

    async def replicate(self, peer, term):
        known = len(self.entries) - 1
        while self.term == term:
            sent = (len(self.entries), self.commit_index)
            fields = {"term": term, "first": known, "entries": self.entries[known:], "commit": self.commit_index}
            with suppress(TimeoutError):
                peer_term, matches, length = await self.call(peer, "entries", timeout=0.1, **fields)
                if peer_term > self.term:
                    self.set_vote(peer_term, None)
                if self.term != term:
                    return
                if not matches:
                    known = max(0, min(known, length) - 1)
                    continue
                known = self.match_index[peer] = sent[0] - 1
                stored = sorted([len(self.entries) - 1, *self.match_index.values()])[(len(self.nodes) - 1) // 2]
                if self.entries[stored][0] == term:
                    self.commit(stored)
                await self.until(lambda sent=sent: (len(self.entries), self.commit_index) != sent, timeout=0.1)

    def on_entries(self, sender, term, first, entries, commit):
        """`entries` starts with the one at `first`, which this node must already have."""
        if term > self.term:
            self.set_vote(term, None)
        if term == self.term:
            self.leader, self.has_heard = sender, True
        matches = term == self.term and self.entries[first : first + 1] == entries[:1]
        if matches:
            if self.entries[first : first + len(entries)] != entries:
                self.entries = self.disk["entries"] = self.entries[:first] + entries
            self.commit(min(commit, first + len(entries) - 1))
        return self.term, matches, len(self.entries)

    def commit(self, index):
        while self.commit_index < index:
            self.commit_index += 1
            _, command_id, command = self.entries[self.commit_index]
            if command_id is not None:
                self.committed.add(command_id)
                self.report_commit(self.commit_index, command)

    async def append(self, command):
        self.submitted += 1
        command_id = (self.id, self.incarnation, self.submitted)
        while command_id not in self.committed:
            if self.leader is not None:
                self.send(self.leader, "submit", command_id=command_id, command=command)
            await self.sleep(0.1)

    def on_submit(self, sender, command_id, command):
        if self.leader == self.id and all(it[1] != command_id for it in self.entries):
            self.add_entry(command_id, command)

    def add_entry(self, command_id, command):
        self.entries = self.disk["entries"] = [*self.entries, (self.term, command_id, command)]


class Server(Node):
    """Only the leader accepts commands, and it sends the response to the client."""

    log = Component(Raft)

    def start(self):
        self.data, self.responses = {}, {}

    def on_execute(self, sender, command):
        if command[0] in self.responses:
            self.send(sender, "response", request=command[0], value=self.responses[command[0]])
        elif self.log.leader == self.id:
            self.spawn(self.log.append(command))

    def on_log_commit(self, index, command):
        request, action, key, value = command
        if request not in self.responses:
            old = self.data.get(key, "")
            self.data[key] = {"get": old, "put": value, "append": old + value}[action]
            self.responses[request] = old if action == "get" else "ok"
        if self.log.leader == self.id:
            self.on_execute(request[0], command)


class Client(Node):
    def start(self):
        self.commands = {}

    @operation(unique="value")
    def put(self, request, key, value):
        self.begin(request, "put", key, value)

    @operation(unique="value")
    def append(self, request, key, value):
        self.begin(request, "append", key, value)

    @operation
    def get(self, request, key):
        self.begin(request, "get", key, "")

    def begin(self, request, *arguments):
        self.commands[request] = (request, *arguments)
        self.transmit(request)

    def transmit(self, request):
        self.send(self.nodes_of(Server), "execute", command=self.commands[request])
        self.after(0.2, self.transmit, request)

    def on_response(self, sender, request, value):
        self.commands.pop(request, None)
        self.cancel(self.transmit, request)
        self.reply(request, value)
