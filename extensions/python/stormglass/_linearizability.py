"""The search for an order of the requests to one object that explains their responses.

It is the just-in-time algorithm of Lowe 2017, "Testing for linearizability", as a depth-first search. It keeps one
explanation, and backtracks when a further response contradicts it.
"""

from __future__ import annotations

import contextlib
import itertools
import sys
from collections import Counter
from collections.abc import Callable, Hashable, Iterator
from dataclasses import dataclass, fields, is_dataclass, replace
from typing import Any, NamedTuple

Apply = Callable[[Any, Any], tuple[Hashable, Any]]
"""Returns the next state and the response for a state and a request."""

_NEVER = sys.maxsize
# With more open requests, a search gives up early, because their responses will soon make it easier.
_CROWD_MIN = 9
_EARLY_LIMIT_DIVISOR = 20
_LEGAL_RESPONSES_MAX = 5
_CANDIDATES_MAX = 20


class Undecided(Exception):
    """Raised by a search that has reached its limit."""


@dataclass(eq=False)
class _Call:
    """A request and its response. The responses of an object are numbered from 0."""

    request: Any
    twins: int
    """A number that is equal for the requests with the same operation and arguments."""
    start: int
    """The number of the first response after the request."""
    end: int = _NEVER
    """The number of its own response."""
    response: Hashable = None


class _Configuration(NamedTuple):
    """One state that the object can be in, after it has explained a number of responses."""

    explained: int
    state: Hashable
    applied: frozenset[int] = frozenset()
    """The waiting calls that have changed the state."""
    observed: frozenset[int] = frozenset()
    """The other waiting calls that could have had their response without changing it."""


class History:
    """The requests to one object, and one explanation of their responses."""

    def __init__(self, initial: Hashable, limit: int) -> None:
        """`limit` is the number of dead ends that a search may find for one response."""
        self.initial, self.limit = initial, limit
        self.calls: list[_Call] = []
        # The index of each call without a response.
        self.waiting: dict[Any, int] = {}
        # For each response, its call followed by the others that were waiting.
        self.rounds: list[list[int]] = []
        self.path = [_Configuration(0, initial)]
        # The configurations that lead to no explanation. Further responses cannot change that.
        self.dead: set[_Configuration] = set()
        # Whether requests with the same operation and arguments are interchangeable.
        self.has_twins = True
        self.twin_numbers: dict[Hashable, int] = {}
        # The number of open requests at which a search that gave up is repeated.
        self.retry_count: int | None = None
        # The responses that the latest call had in the states that the latest search has reached.
        self.candidates: dict[Hashable, None] = {}

    def __getstate__(self) -> object:
        """Returns the requests, their responses and their precedence. `explore` must not compare the rest."""
        events: list[tuple[Any, ...]] = [((it.start, False), it.request, None) for it in self.calls]
        events += [((it.end, True), it.request, it.response) for it in self.calls if it.end != _NEVER]
        events.sort(key=lambda it: it[0])
        # The order of adjacent requests, or of adjacent responses, means nothing.
        runs = (run for _, run in itertools.groupby(events, key=lambda it: it[0][1]))
        return self.retry_count, [sorted((it[1:] for it in run), key=lambda it: it[0].id) for run in runs]

    @property
    def is_undecided(self) -> bool:
        """Whether the latest search gave up."""
        return self.retry_count is not None

    @property
    def overlap(self) -> int:
        """The largest number of concurrent requests."""
        return max(map(len, self.rounds))

    def invoke(self, request: Any, signature: Hashable) -> None:
        """Adds a request. `signature` identifies its operation and its arguments."""
        self.waiting[request] = len(self.calls)
        twins = self.twin_numbers.setdefault(signature, len(self.twin_numbers))
        self.calls.append(_Call(request, twins, len(self.rounds)))

    def respond(self, request: Any, response: Hashable) -> None:
        """Adds a response, and discards the part of the explanation that it could contradict."""
        index = self.waiting.pop(request)
        call = self.calls[index]
        call.end, call.response = len(self.rounds), response
        self.rounds.append([index, *self.waiting.values()])
        while len(self.path) > 1 and self.path[-2].explained >= call.start:
            self.path.pop()

    def is_violated(self, apply: Apply, open_count: int) -> bool:
        """Returns whether the responses certainly have no explanation. `open_count` requests can still get one.

        Raises:
            Undecided: The search has reached its limit, and no open request can make it easier.
        """
        if self.retry_count is not None and open_count > self.retry_count:
            return False
        self.retry_count = None
        limit = self.limit if open_count < _CROWD_MIN else self.limit // _EARLY_LIMIT_DIVISOR
        try:
            return not self._search(apply, limit)
        except Undecided:
            if open_count == 0:
                raise
            self.retry_count = open_count // 2
            return False

    def legal_responses(self, apply: Apply) -> list[Hashable]:
        """Returns some responses that the latest call could have had in place of its wrong one."""
        index = self.rounds[-1][0]

        def is_legal(response: Hashable) -> bool:
            other = History(self.initial, self.limit)
            other.rounds, other.calls, other.has_twins = self.rounds, list(self.calls), self.has_twins
            other.calls[index] = replace(self.calls[index], response=response)
            with contextlib.suppress(Undecided):
                return other._search(apply, self.limit // _EARLY_LIMIT_DIVISOR)
            return False

        candidates = itertools.islice(self.candidates, _CANDIDATES_MAX)
        return sorted(itertools.islice(filter(is_legal, candidates), _LEGAL_RESPONSES_MAX), key=repr)

    def _search(self, apply: Apply, limit: int) -> bool:
        """Completes the path, and returns whether that is possible."""
        path, dead = self.path, self.dead
        transitions: dict[tuple[Hashable, int], tuple[Hashable, Hashable]] = {}
        alternatives: dict[_Configuration, Iterator[_Configuration]] = {}
        dead_ends: Counter[int] = Counter()
        self.candidates = {}

        def transition(state: Hashable, index: int) -> tuple[Hashable, Hashable]:
            key = (state, self._kind(index))
            if key not in transitions:
                after, response = apply(state, self.calls[index].request)
                transitions[key] = require_hashable(after), freeze(response)
            if index == self.rounds[-1][0]:
                self.candidates[transitions[key][1]] = None
            return transitions[key]

        while path and path[-1].explained < len(self.rounds):
            last = path[-1]
            if last not in alternatives:
                alternatives[last] = self._successors(last, transition)
            if following := next((it for it in alternatives[last] if it not in dead), None):
                path.append(following)
                continue
            del alternatives[last]
            dead.add(path.pop())
            dead_ends[last.explained] += 1
            if path and dead_ends[last.explained] > limit:
                raise Undecided
        return bool(path)

    def _kind(self, index: int) -> int:
        """Returns a number that is equal for interchangeable calls."""
        return self.calls[index].twins if self.has_twins else index

    def _successors(
        self, configuration: _Configuration, transition: Callable[[Hashable, int], tuple[Hashable, Hashable]]
    ) -> Iterator[_Configuration]:
        explained, state, applied, observed = configuration
        target = self.rounds[explained][0]
        if target in applied:
            yield _Configuration(explained + 1, state, applied - {target}, observed)
            return
        # Among interchangeable calls, the one whose response is due first is at least as good as any other.
        moves: dict[int, tuple[int, Hashable]] = {}
        for index in sorted(self.rounds[explained], key=lambda it: self.calls[it].end):
            call = self.calls[index]
            if index in applied:
                continue
            after, response = transition(state, index)
            if call.end != _NEVER and response != call.response:
                continue
            if after != state:
                # An observed call needs no move, so it does not stand for the others.
                moves.setdefault(~index if index in observed else self._kind(index), (index, after))
            elif call.end != _NEVER:
                observed |= {index}
        if target in observed:
            yield _Configuration(explained + 1, state, applied, observed - {target})
        for index, after in moves.values():
            yield _Configuration(explained, after, applied | {index}, observed - {index})


def require_hashable(state: Hashable) -> Hashable:
    """Returns a state, unless it is mutable."""
    try:
        hash(state)
    except TypeError:
        raise TypeError(f"the state {state!r} must be immutable; use tuples and frozensets, or a `repr`") from None
    return state


def freeze(value: Any) -> Hashable:
    """Returns a hashable value that is equal for equal values."""
    if isinstance(value, dict):
        return frozenset((key, freeze(item)) for key, item in value.items())
    if is_dataclass(value):
        compared = {it.name: getattr(value, it.name) for it in fields(value) if it.compare}
        return (type(value).__name__, freeze(compared))
    if isinstance(value, (list, tuple)):
        return tuple(map(freeze, value))
    return frozenset(value) if isinstance(value, set) else value
