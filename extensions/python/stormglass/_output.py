"""Adds printed text to the log of the step that prints it.

The stream is buffered in C, so `print` runs no Python code. Whoever changes the current step must flush it first.
"""

from __future__ import annotations

import io
from collections.abc import Callable
from typing import Any

from . import _step

_LOG_LINES_MAX = 10_000


class _Sink(io.RawIOBase):
    """Splits the output into lines."""

    def __init__(self) -> None:
        self.partial_line: list[str] = []
        # The function that also receives the text.
        self.listener: Callable[[str], object] | None = None

    def writable(self) -> bool:
        return True

    def write(self, data: Any) -> int:
        step = _step.current
        if step is None or len(step.log) < _LOG_LINES_MAX:
            text = bytes(data).decode(errors="backslashreplace")
            if step is not None:
                self._append(step.log, text)
            if self.listener is not None and len(self.partial_line) < _LOG_LINES_MAX:
                self.listener(text)
        return len(data)

    def _append(self, log: list[str], text: str) -> None:
        self.partial_line.append(text)
        if "\n" in text:
            *lines, rest = "".join(self.partial_line).split("\n")
            log += lines[: _LOG_LINES_MAX - len(log)]
            self.partial_line = [rest] if rest else []


_sink: Any = _Sink()
stream = io.TextIOWrapper(_sink, encoding="utf-8", errors="backslashreplace", newline="\n")


def listen(listener: Callable[[str], object] | None) -> None:
    """Passes all further text to a function as soon as it is printed, or stops doing so."""
    stream.reconfigure(write_through=listener is not None)
    _sink.listener = listener


def flush() -> None:
    """Completes the log of the current step."""
    stream.flush()
    if _sink.partial_line:
        _sink.write(b"\n")
        _sink.partial_line.clear()
