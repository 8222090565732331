"""The inputs and the effects of the handler that is running. `node.rs` and `property.rs` read the effects."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from ._runtime import Runtime

EFFECTS_MAX = 200_000


class Step:
    """The handling of one event."""

    __slots__ = ("clocks", "effects", "error", "log", "pick", "reads", "runtime")

    def __init__(self, clocks: tuple[int, int], pick: Callable[[int], int]) -> None:
        self.clocks = clocks
        self.pick = pick
        self.reads = (False, False)
        self.effects: list[Any] = []
        self.log: list[str] = []
        self.runtime: Runtime | None = None
        # An error that was found where no exception can be raised.
        self.error: BaseException | None = None

    def read_clock(self, index: int) -> int:
        """Returns the wall clock (0) or the monotonic clock (1), in nanoseconds."""
        self.reads = (self.reads[0] or index == 0, self.reads[1] or index == 1)
        return self.clocks[index]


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


def emit(effect: tuple[Any, ...]) -> None:
    """Appends an effect to the current step."""
    effects = (current or running()).effects
    if len(effects) > EFFECTS_MAX:
        raise RuntimeError(f"one handler has had more than {EFFECTS_MAX} effects; look for an endless loop")
    effects.append(effect)


def emit_before_sends(report: tuple[Any, ...]) -> None:
    """Inserts the report of an event before the messages that the step has just sent, so that no crash can hide it."""
    effects = running().effects
    position = len(effects)
    while position > 0 and effects[position - 1][0].startswith("send"):
        position -= 1
    effects.insert(position, report)


def printable(text: str) -> str:
    """Escapes the unpaired surrogates, which UTF-8 cannot represent."""
    return text if text.isascii() else text.encode(errors="backslashreplace").decode()
