"""Tells an endless loop from a slow machine, by counting the lines that a handler executes.

Counting is slow, so it starts only when a handler has exceeded a limit of the watchdog. Once a loop is known, every
step is counted, so that shrinking need not wait for the watchdog again.
"""

from __future__ import annotations

import signal
import sys
import traceback
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any

from ._guards import is_user_file
from ._step import Step

LINES_MAX = 2_000_000
# A handler that executes this many lines soon is not stuck in C.
_CONFIRMING_LINES = 10_000
# The last lines of the count show which loop is the endless one.
_LOCATING_LINES = 500_000
# The period, in seconds of CPU time, at which the exception is repeated if a handler catches it.
_REPETITION_PERIOD = 0.001

# The file and the line of each loop that has exceeded the count.
known: set[tuple[str, int | None]] = set()


class EndlessLoop(BaseException):
    """Ends a handler that has executed too many lines."""

    __module__ = "builtins"

    def __init__(self, frames: list[traceback.FrameSummary]) -> None:
        super().__init__(f"the handler did not return after {LINES_MAX:,} lines")
        self.frames = frames
        # Nothing in the report may depend on the point at which the loop was stopped.
        self.__suppress_context__ = True


class LineCounter:
    """Counts the lines of one step, from its creation until `stop`."""

    def __init__(
        self, step: Step, interrupted: FrameType | None = None, confirm: Callable[[], None] = lambda: None
    ) -> None:
        """`interrupted` is the frame that has exceeded a limit. Without one, only a known loop ends the step.

        `confirm` is called once the count has made progress.
        """
        self.step = step
        self.accepts_new_loop = interrupted is not None
        # The lowest line that each of the user's long-lived frames has executed lately, outermost first.
        self.first_lines: dict[FrameType, int] = {}
        self.is_repeating = False
        remaining = LINES_MAX
        confirming = LINES_MAX - _CONFIRMING_LINES

        def trace(frame: FrameType, event: str, _: object) -> Any:
            nonlocal remaining
            if event == "line":
                remaining -= 1
                if remaining <= _LOCATING_LINES:
                    self._locate(frame, remaining)
                elif remaining == confirming:
                    confirm()
            # A signal can start another count during this call, and that one must keep the frame.
            return frame.f_trace or trace

        for frame in _callers(interrupted):
            frame.f_trace = trace
        sys.settrace(trace)

    def stop(self) -> None:
        """Ends the count."""
        sys.settrace(None)
        if self.is_repeating:
            signal.setitimer(signal.ITIMER_VIRTUAL, 0)

    def _locate(self, frame: FrameType, remaining: int) -> None:
        if remaining == _LOCATING_LINES:
            own = [it for it in _callers(frame) if is_user_file(it.f_code.co_filename)]
            self.first_lines = dict.fromkeys(reversed(own), sys.maxsize)
        if frame.f_lineno < self.first_lines.get(frame, 0):
            self.first_lines[frame] = frame.f_lineno
        if remaining > 0:
            return
        sys.settrace(None)
        frames = self._find_loop(frame)
        place = (frames[-1].filename, frames[-1].lineno) if frames else ("", None)
        if self.accepts_new_loop or place in known:
            known.add(place)
            self._fail(EndlessLoop(frames))

    def _find_loop(self, innermost: FrameType) -> list[traceback.FrameSummary]:
        """Returns the stack down to the outermost loop that still repeats, or to a call that does not return."""
        running = set(_callers(innermost))
        lasting = [it for it in self.first_lines if it in running]
        for frame in lasting:
            if self.first_lines[frame] < sys.maxsize:
                header = traceback.FrameSummary(frame.f_code.co_filename, self.first_lines[frame], frame.f_code.co_name)
                return [*traceback.extract_stack(frame)[:-1], header]
        return list(traceback.extract_stack(lasting[-1])) if lasting else []

    def _fail(self, error: EndlessLoop) -> None:
        def repeat(_: int, frame: FrameType | None) -> None:
            if frame is not None and is_user_file(frame.f_code.co_filename):
                raise error

        self.step.error = error
        self.is_repeating = True
        signal.signal(signal.SIGVTALRM, repeat)
        signal.setitimer(signal.ITIMER_VIRTUAL, _REPETITION_PERIOD, _REPETITION_PERIOD)
        raise error


def _callers(frame: FrameType | None) -> Iterator[FrameType]:
    """Yields a frame and those that have called it."""
    while frame is not None:
        yield frame
        frame = frame.f_back
