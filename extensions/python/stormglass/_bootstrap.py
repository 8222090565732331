"""Serves a host over the standard streams. `pipes.rs` is the other side, and describes the frames.

The package is imported from the sources that the simulator sends, so that both sides have the same version.
"""

from __future__ import annotations

import faulthandler
import importlib
import marshal
import os
import signal
import sys
from importlib.machinery import ModuleSpec
from types import FrameType, ModuleType
from typing import IO

QUESTION = 1 << 31
COUNTING = (1 << 32) - 1


class Importer:
    """A finder and a loader for the modules of `stormglass`."""

    def __init__(self, modules: list[tuple[str, str]]) -> None:
        self.sources = {"stormglass" if name == "__init__" else f"stormglass.{name}": text for name, text in modules}

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if name not in self.sources:
            return None
        return ModuleSpec(name, self, is_package=name == "stormglass")  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        exec(compile(self.sources[module.__name__], f"<{module.__name__}>", "exec"), vars(module))


def serve(requests: IO[bytes]) -> None:
    """Takes over the standard streams, and answers requests until the simulator ends."""
    replies = os.fdopen(os.dup(1), "wb", buffering=0)
    read, write = requests.read, replies.write
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(2, 1)

    def receive() -> bytes:
        return read(int.from_bytes(read(4), "little")) or os._exit(0)

    def send(data: bytes, flag: int = 0) -> None:
        frame = (len(data) | flag).to_bytes(4, "little") + data
        try:
            while (count := write(frame)) < len(frame):
                frame = frame[count:]
        except OSError:
            os._exit(0)

    def ask(question: bytes) -> bytes:
        send(question, QUESTION)
        return receive()

    def report_stack(_: int, frame: FrameType | None) -> None:
        send(marshal.dumps(module.Fatal("", frame).reply(), 2))
        os._exit(1)

    def count_lines(number: int, frame: FrameType | None) -> None:
        if not host.count_lines(frame, lambda: send(b"", COUNTING)):
            report_stack(number, frame)

    def end_if_orphaned(*_: object) -> None:
        if os.getppid() != parent:
            os._exit(1)

    parent = os.getppid()
    sys.meta_path.insert(0, Importer(marshal.loads(receive())))
    module = importlib.import_module("stormglass._host")
    # The simulator handles requests to stop, and `watchdog.rs` sends the other signals.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    if hasattr(signal, "SIGUSR1"):
        signal.signal(signal.SIGHUP, signal.SIG_IGN)
        signal.signal(signal.SIGUSR1, report_stack)
        signal.signal(signal.SIGUSR2, count_lines)
        faulthandler.register(signal.SIGURG, replies, all_threads=False)
        # An endless loop never reads the pipe, so it would outlive a simulator that is killed.
        signal.signal(signal.SIGPROF, end_if_orphaned)
        signal.setitimer(signal.ITIMER_PROF, 1, 1)
    send(marshal.dumps(os.getpid(), 2))
    host = module.Host(ask)
    call = host.call
    while True:
        send(call(receive()))


if __name__ == "__main__":
    if sys.version_info < (3, 9):  # noqa: UP036
        sys.exit(f"Stormglass needs Python 3.9 or later, but {sys.executable} is older; set STORMGLASS_PYTHON")
    serve(globals()["requests"])
