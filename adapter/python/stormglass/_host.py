"""Hosts all nodes and properties of one simulator thread. `interpreter.rs` is the other side of the pipes."""

from __future__ import annotations

import inspect
import io
import json
import os
import signal
import sys
import threading
import traceback
import warnings
from collections.abc import Callable
from time import process_time, sleep
from types import FrameType
from typing import IO, Any

from . import _guards, _state, _step
from ._describe import LoadError, Program
from ._values import unpack, unpack_fields
from .node import Disk, Node, _Context
from .properties import _Cluster

_encode = json.JSONEncoder(separators=(",", ":"), check_circular=False).encode
_decode = json.JSONDecoder().raw_decode

# The numbers of printed lines in one step, and in the report of its exception.
_LOG_LINES_MAX = 10_000
_REPORTED_LINES = 10
# The number of frames at each end of a long traceback.
_REPORTED_FRAMES = 8

_SHARED_STATE = """a handler has changed `{}`, which all nodes and all runs share
    Real nodes share no memory. Create it in `start`, as in `self.seen = set()`, instead of in the module, in the class
    body or in a default argument. To cache a pure function, use `functools.cache`."""


class Fatal(BaseException):
    """An error after which the interpreter cannot be used."""


class Host:
    """The instances of one program."""

    def __init__(self, requests: IO[bytes], replies: IO[bytes]) -> None:
        self.requests, self.replies = requests, replies
        self.instances: dict[int, Any] = {}
        self.is_attended = False
        self.is_replaying = False
        self.partial_line = ""
        self.import_output = ""
        self.debugger: Any = None
        # Counts the starts and the ends of requests, so it is odd while one is in progress.
        self.activity = 1
        self.busy_timeout = 10.0

    def send(self, line: Any) -> None:
        """Writes one line to the simulator."""
        try:
            self.replies.write(_encode(line).encode() + b"\n")
            self.replies.flush()
        except OSError:
            os._exit(0)

    def receive(self) -> Any:
        """Reads one line, and exits if the simulator has ended."""
        line = self.requests.readline()
        if not line:
            os._exit(0)
        return _decode(line.decode())[0]

    def ask(self, line: Any) -> Any:
        """Sends a callback, and returns its result."""
        self.send(line)
        return self.receive()

    def serve(self) -> None:
        """Loads the program, and then handles requests."""
        source = self.receive()
        self.busy_timeout = source["busy_timeout"] / 1e9
        self.respond(lambda: self.load(source["node"], source["properties"]))
        while True:
            request = self.receive()
            self.activity += 1
            self.respond(self.execute, *request)

    def respond(self, work: Callable[..., Any], *arguments: Any) -> None:
        """Sends the result of a request, or its failure."""
        try:
            reply = {"Done": work(*arguments)}
        except (Fatal, LoadError) as error:
            reply = {"Failed": {"Fatal": _printable(str(error))}}
        except BaseException as error:
            reply = {"Failed": self.describe_exception(error)}
        _step.current, self.partial_line = None, ""
        self.activity += 1
        self.send(reply)

    def load(self, node: str, properties: str | None) -> dict[str, Any]:
        """Imports the user's code, and returns its declarations."""
        self.program = Program(node, properties)
        description = self.program.describe()
        if self.program.mentions_debugger:
            import pdb

            pdb.set_trace = self.set_trace
        self.shared_state = _guards.SharedState()
        return {"effects": [], "answer": _encode(description)}

    def execute(
        self, dropped: list[int], key: int, replayed: list[Any], new: Any, query: str | None, is_attended: bool
    ) -> dict[str, Any]:
        """Passes inputs to an instance, and then answers a query about its state."""
        for other in dropped:
            self.instances.pop(other, None)
        if self.debugger is not None and not is_attended:
            sys.settrace(None)
        self.is_attended, self.is_replaying = False, True
        reply: dict[str, Any] = {"effects": [self.step(key, *it).effects for it in replayed]}
        if new is not None:
            self.is_attended, self.is_replaying = is_attended, False
            if is_attended and self.import_output:
                self.send({"Write": self.import_output})
                self.import_output = ""
            step = self.step(key, *new)
            reply["effects"].append(step.effects)
            if step.log or True in step.reads:
                reply["log"], reply["reads"] = step.log, step.reads
        if query is not None:
            reply["answer"] = self.answer(self.instances[key], query)
        return reply

    def step(self, key: int, event: list[Any], wall: int, monotonic: int, picks: list[int] | None) -> _step.Step:
        """Calls one handler."""
        pick = self.pick if picks is None else lambda count: picks.pop(0)
        step = _step.current = _step.Step((wall, monotonic), pick)
        try:
            self.dispatch(key, *event)
        finally:
            if imported := self.shared_state.find_import():
                raise Fatal(f"a handler has imported `{imported}`; import your own modules at the top of the file")
            if changed := self.shared_state.find_change():
                raise Fatal(_SHARED_STATE.format(changed))
        if self.partial_line:
            self.write("\n")
        _step.current = None
        return step

    def pick(self, count: int) -> int:
        """Returns a random integer below `count`."""
        return int(self.ask({"Pick": count}))

    def dispatch(self, key: int, event: str, *details: Any) -> None:
        """Passes an event to an instance, which "boot" and "watch" create."""
        cls: Any = self.program.node
        if event == "message":
            sender, (kind, fields) = details
            _call(getattr(cls, f"on_{kind}"), self.instances[key], sender, **unpack_fields(fields))
        elif event == "timer":
            _call(getattr(cls, details[0]), self.instances[key], *map(unpack, details[1]))
        elif event == "request":
            self.instances[key]._handle_request(*details)
        elif event == "leave":
            cls.leave(self.instances[key])
        elif event == "boot":
            *identity, disk, attributes = details
            node = self.instances[key] = object.__new__(cls)
            node._context = _Context(*identity, Disk(disk))  # type: ignore[call-arg]
            vars(node).update(attributes)
            _call(cls.__init__, node)
            _call(cls.start, node)
        elif event == "watch":
            observer = self.instances[key] = object.__new__(self.program.properties[details[0]])
            observer._cluster = _Cluster(details[1])
            observer._handle(event)
        else:
            self.instances[key]._handle(event, *details)

    def answer(self, instance: Node, query: str) -> str:
        """Describes the state of an instance."""
        self.is_attended = False
        if query == "identity":
            constants, may_pop_sets = self.shared_state.constants, self.program.may_pop_sets
            return _printable(_state.identity(instance, constants, may_pop_sets=may_pop_sets))
        if query == "fields":
            return _printable(_state.fields(instance))
        try:
            summary = type(instance).summary(instance)
            phase, detail, items = (summary, "", ()) if isinstance(summary, str) else (*summary, ())[:3]
            items = [_printable(str(item)) for item in items]
        except Exception as error:
            phase, detail, items = "error", f"`summary` raised {error!r}", []
        return _encode([_printable(str(phase)), _printable(str(detail)), items])

    def write(self, text: str) -> None:
        """Adds printed text to the trace, and shows it if a user watches."""
        step, text = _step.current, _printable(text)
        if step is None:
            if self.activity == 1:
                self.import_output += text
        elif len(step.log) < _LOG_LINES_MAX:
            *lines, self.partial_line = (self.partial_line + text).split("\n")
            step.log += lines
            if self.is_attended:
                self.send({"Write": text})

    def set_trace(self, *_: Any, **__: Any) -> None:
        """Starts the debugger in the caller's frame, unless this execution is a search or a repetition."""
        if self.is_attended and os.environ.get("PYTHONBREAKPOINT") != "0":
            import pdb

            terminal: Any = _Stream(lambda text: self.send({"Write": text}), lambda: self.ask("ReadLine"))
            self.debugger = pdb.Pdb(stdin=terminal, stdout=terminal, skip=["stormglass.*"], nosigint=True)
            self.debugger.set_trace(sys._getframe(1))

    def describe_exception(self, error: BaseException) -> dict[str, Any]:
        """Returns the report of an exception, with the frames of the user's code."""
        if type(error).__name__ == "BdbQuit":
            return {"Fatal": "the debugger has ended the run"}
        step = _step.current
        *details, headline = "".join(traceback.format_exception_only(type(error), error)).rstrip().split("\n")
        if not isinstance(error, SyntaxError):
            headline, details = "\n    ".join([*details, headline]), []
        frames = getattr(error, "frames", None) or traceback.extract_tb(error.__traceback__)
        location, lines = _format_frames(frames)
        lines += details
        cause = error.__cause__ or (None if error.__suppress_context__ else error.__context__)
        if cause is not None:
            lines += [f"while handling {cause!r}:", *_format_frames(traceback.extract_tb(cause.__traceback__))[1]]
        lines += [f"printed: {line}" for line in (step.log if step else [])[-_REPORTED_LINES:]]
        message = _printable("\n    ".join([headline.replace("stormglass._guards.", ""), *lines]))
        if "in_property" in vars(error):
            message += f"\n    in the property {vars(error)['in_property']}"
        if self.is_replaying:
            return {"Fatal": f"a Python handler failed on inputs that it had handled before: {message}"}
        return {"Exception": {"message": message, "location": location}}

    def watch(self, thread: int) -> None:
        """Ends the process if one request takes too much CPU time. The load of the machine does not matter."""
        activity, start = 0, 0.0
        while True:
            sleep(min(0.25, self.busy_timeout))
            if self.activity != activity or activity % 2 == 0:
                activity, start = self.activity, process_time()
            elif process_time() - start > (self.busy_timeout if activity > 1 else max(self.busy_timeout, 60)):
                frame: FrameType = sys._current_frames()[thread]
                headline = f"Python was busy for more than {self.busy_timeout:g}s (`busy_timeout`)"
                lines = [f"{headline}; look for an endless loop", *_format_frames(traceback.extract_stack(frame))[1]]
                self.send({"Failed": {"Fatal": _printable("\n    ".join(lines))}})
                os._exit(1)


class _Stream(io.TextIOBase):
    """A text stream that calls functions."""

    encoding = "utf-8"

    def __init__(self, write: Callable[[str], None], read_line: Callable[[], str] = str) -> None:
        self._write, self._read_line = write, read_line

    def write(self, text: str) -> int:
        self._write(text)
        return len(text)

    def readline(self, size: int = -1) -> str:  # type: ignore[override]
        return self._read_line()


def _call(method: Any, /, *arguments: Any, **fields: Any) -> None:
    """Calls a handler. If the arguments do not fit, the error points to its definition."""
    try:
        result = method(*arguments, **fields)
    except TypeError as error:
        if error.__traceback__ and error.__traceback__.tb_next is None and inspect.isfunction(method):
            code = method.__code__
            vars(error)["frames"] = [traceback.FrameSummary(code.co_filename, code.co_firstlineno, code.co_name)]
            if code.co_name.startswith("on_"):
                error.args = (f"{error}; this message needs `({', '.join(['self', 'sender', *fields])})`",)
        raise
    if result is not None and inspect.isgenerator(result):
        raise TypeError(f"`{method.__name__}` must not use `yield`; a handler cannot wait")


def _format_frames(frames: list[traceback.FrameSummary]) -> tuple[str | None, list[str]]:
    """Returns the innermost location in the user's code, and the lines of a traceback without this package."""
    own = [index for index, frame in enumerate(frames) if _guards.is_user_file(frame.filename)]
    lines, location = [], None
    shown = [it for it in frames[own[0] if own else len(frames) :] if not it.filename.startswith("<")]
    last_own = frames[own[-1]] if own else None
    for index, frame in enumerate(shown):
        path = frame.filename.removeprefix(os.path.join(os.getcwd(), "")).replace(os.sep, "/")
        if frame is last_own:
            location = f"{path}:{frame.lineno}"
        if frame is last_own or index < _REPORTED_FRAMES or index >= len(shown) - _REPORTED_FRAMES:
            lines += [f'File "{path}", line {frame.lineno}, in {frame.name}', f"  {frame.line}"]
        elif lines[-1] != "...":
            lines.append("...")
    return location, lines


def _printable(text: str) -> str:
    """Escapes the unpaired surrogates, which UTF-8 cannot represent."""
    return text if text.isascii() else text.encode(errors="backslashreplace").decode()


def main(requests: IO[bytes]) -> None:
    """Takes over the standard streams, and serves the simulator."""
    host = Host(requests, os.fdopen(os.dup(1), "wb"))
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(2, 1)
    sys.stdout = sys.stderr = _Stream(host.write)
    sys.breakpointhook = host.set_trace
    # The simulator handles Ctrl-C. A warning that appeared only once would make the first run differ from the others.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    warnings.simplefilter("always")
    warnings.simplefilter("ignore", ResourceWarning)
    threading.Thread(target=host.watch, args=[threading.get_ident()], daemon=True).start()
    _guards.install()
    host.serve()
