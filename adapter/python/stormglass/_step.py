"""The inputs and the effects of the handler that is running. `node.rs` and `property.rs` read the effects."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

EFFECTS_MAX = 200_000


class Step:
    """One call of a handler."""

    def __init__(self, clocks: tuple[int, int], pick: Callable[[int], int]) -> None:
        self.clocks = clocks
        self.pick = pick
        self.reads = [False, False]
        self.effects: list[Any] = []
        self.log: list[str] = []

    def emit(self, effect: Any) -> None:
        """Appends an effect."""
        if len(self.effects) > EFFECTS_MAX:
            raise RuntimeError(f"one handler has had more than {EFFECTS_MAX} effects; look for an endless loop")
        self.effects.append(effect)

    def read_clock(self, index: int) -> float:
        """Returns the wall clock (0) or the monotonic clock (1), in seconds."""
        self.reads[index] = True
        return self.clocks[index] / 1e9


current: Step | None = None

# The names that the program declares, by noun.
declared: dict[str, frozenset[str]] = {}


def running() -> Step:
    """Returns the current step.

    Raises:
        RuntimeError: No handler is running.
    """
    if current is None:
        raise RuntimeError("this is available only in a handler that the simulator has called")
    return current
