"""Hosts all nodes and properties of one simulator thread, behind one function. `host.rs` is the other side."""

from __future__ import annotations

import gc
import io
import json
import linecache
import os
import sys
import traceback
import warnings
from collections.abc import Callable, Sequence
from marshal import dumps, loads
from types import FrameType
from typing import Any

from . import _guards, _loops, _output, _state, _step, _virtual
from ._copies import encode_node
from ._describe import LoadError, Program
from ._runtime import Runtime
from ._step import Step, printable
from ._tasks import SLEEP
from ._values import PACKED, encode
from .node import Node
from .properties import _Cluster

# The number of printed lines in the report of an exception.
_REPORTED_LINES = 10
# The number of frames at each end of a long traceback.
_REPORTED_FRAMES = 8

_SHARED_STATE = """a handler has changed `{}`, which all nodes and all runs share
    Real nodes share no memory. Create it in `start`, as in `self.seen = set()`, instead of in the module, in the class
    body or in a default argument. To cache a pure function, use `functools.cache`."""


class Fatal(BaseException):
    """An error after which the interpreter cannot be used. The report shows the stack of `frame`."""

    def __init__(self, message: str, frame: FrameType | None = None) -> None:
        super().__init__(message + (_format_stack(frame) if frame else ""))
        self.location = _format_frames(traceback.extract_stack(frame))[0] if frame else None

    def reply(self) -> tuple[Any, ...]:
        """Returns the reply that reports this error."""
        return ("failed", printable(str(self)), self.location, True)


class Host:
    """The instances of one program. Creating it changes the standard library, so an interpreter has only one."""

    def __init__(self, ask: Callable[[bytes], bytes]) -> None:
        """`ask` passes a question to the simulator during a request, and returns the answer."""
        self.ask: Callable[[Any], Any] = lambda question: loads(ask(dumps(question, 2)))
        self.instances: dict[int, Any] = {}
        self.is_attended = self.is_replaying = self.is_packed = False
        self.import_output: list[str] = []
        self.debugger: Any = None
        self.counter: _loops.LineCounter | None = None
        sys.stdout = sys.stderr = _output.stream
        sys.breakpointhook = self.set_trace
        # A warning that appeared only once would make the first run differ from the others.
        warnings.simplefilter("always")
        warnings.simplefilter("ignore", ResourceWarning)
        self.show_warning, vars(warnings)["showwarning"] = warnings.showwarning, self.on_warning
        _guards.install()
        _virtual.install()

    def call(self, request: bytes) -> bytes:
        """Returns the reply to a request, which describes any failure."""
        try:
            key, event, wall, monotonic, extras = loads(request)
            self.is_packed = PACKED in request
            if extras is not None:
                return dumps(self.execute(key, event and (event, wall, monotonic), *extras), 2)
            step = self.step(key, event, wall, monotonic)
            if step.log or True in step.reads:
                return dumps(("done", [], dumps(step.effects, 2), step.log, *step.reads, ""), 2)
            return dumps(step.effects, 2)
        except Fatal as error:
            reply = error.reply()
        except LoadError as error:
            reply = Fatal(str(error)).reply()
        except BaseException as error:
            reply = self.describe_exception(error)
        _output.listen(None)
        _step.current = None
        self.is_attended = self.is_replaying = False
        return dumps(reply, 2)

    def load(self, classes: list[str], properties: str | None) -> str:
        """Imports the user's code, and returns its declarations."""
        _output.listen(self.import_output.append)
        self.program = Program(classes, properties)
        description = self.program.describe()
        _virtual.adapt_imported_modules()
        if self.program.mentions_debugger:
            import pdb

            pdb.set_trace = self.set_trace
        self.shared_state = _guards.SharedState(part.cls for part in self.program.parts)
        _output.listen(None)
        gc.freeze()
        return json.dumps(description)

    def execute(
        self, key: int, new: Any, dropped: Sequence[int], replayed: Sequence[Any], query: str, is_attended: bool
    ) -> tuple[Any, ...]:
        """Passes inputs to an instance, and then answers a query about its state."""
        if query == "describe":
            return ("done", [], b"", [], False, False, self.load(**json.loads(new[0][1])))
        for other in dropped:
            self.drop(other)
        self.is_replaying = True
        earlier = [dumps(self.step(key, *it).effects, 2) for it in replayed]
        self.is_replaying = False
        step = Step((0, 0), self.ask)
        if new is not None:
            step = self.attended_step(key, new) if is_attended else self.step(key, *new)
        answer = self.answer(self.instances[key], query) if query else ""
        _output.flush()
        return ("done", earlier, dumps(step.effects, 2), step.log, *step.reads, answer)

    def attended_step(self, key: int, new: Any) -> Step:
        """Handles an event while a user watches."""
        if self.import_output:
            self.ask("".join(self.import_output))
            self.import_output.clear()
        self.is_attended = True
        _output.listen(self.ask)
        step = self.step(key, *new)
        _output.listen(None)
        self.is_attended = False
        return step

    def drop(self, key: int) -> None:
        """Deletes an instance. Whatever it does on the way has no effect."""
        instance = self.instances.pop(key, None)
        if type(instance) is Runtime:
            _step.current = Step((0, 0), lambda _: 0)
            instance.close()
            _output.flush()
            _step.current = None

    def step(self, key: int, event: Sequence[Any], wall: int, monotonic: int, picks: Any = None) -> Step:
        """Handles one event. `picks` has the random choices if the step is a repetition."""
        if self.debugger is not None and not self.is_attended:
            sys.settrace(None)
        step = _step.current = Step((wall, monotonic), self.ask if picks is None else _repeating(picks))
        try:
            instance = self.instances.get(key) or self.create(key, *event)
            if type(instance) is not Runtime:
                instance._handle(*(self.program.namespace.unpack(event) if self.is_packed else event))
            else:
                step.runtime = instance
                if _loops.known and picks is None and self.debugger is None:
                    self.counter = _loops.LineCounter(step)
                if self.is_packed and event[0] != "boot":
                    event = instance.namespace.unpack(event)
                _EVENTS[event[0]](instance, *event[1:])
                if instance.ready or instance.conditions or instance.copies or instance.unawaited:
                    instance.finish_step()
        finally:
            if self.counter is not None:
                self.counter.stop()
                self.counter = None
            _output.flush()
            if not self.shared_state.is_unchanged():
                self.check_shared_state()
        if step.error is not None:
            raise step.error
        _step.current = None
        return step

    def count_lines(self, frame: FrameType | None, confirm: Callable[[], None]) -> bool:
        """Starts to look for an endless loop in the running handler. Returns whether a count could decide the run."""
        step = _step.current
        if step is None:
            # The request may just have ended.
            return True
        if step.runtime is None or self.is_replaying:
            return False
        if self.counter is not None and self.counter.is_repeating:
            # The count of a known loop has just ended the step.
            return True
        if step.error is None:
            step.error = Fatal("", frame)
        self.counter = _loops.LineCounter(step, frame, confirm)
        return True

    def create(self, key: int, event: str, *details: Any) -> Any:
        """Creates the node or the property whose first event this is."""
        if event == "watch":
            cls, routes = self.program.properties[details[0]]
            observer = self.instances[key] = object.__new__(cls)
            observer._cluster, observer._routes = _Cluster(details[1]), routes
            return observer
        if event == "inspect":
            name, count, sizes, *_ = details
            inspector = self.instances[key] = object.__new__(self.program.invariants[name])
            inspector._groups = [(plan.parts[""].cls, nodes) for plan, nodes in self.program.groups(count, sizes)]
            inspector._namespace = self.program.namespace
            return inspector
        node, count, sizes, neighbors, incarnation, *_ = details
        runtime = self.instances[key] = Runtime(node, incarnation, self.program.groups(count, sizes))
        runtime.neighbors = neighbors
        return runtime

    def check_shared_state(self) -> None:
        """Fails if a handler has changed something that all nodes share."""
        if imported := self.shared_state.find_import():
            raise Fatal(f"a handler has imported `{imported}`; import your own modules at the top of the file")
        if changed := self.shared_state.find_change():
            raise Fatal(_SHARED_STATE.format(changed))

    def answer(self, instance: Any, query: str) -> str:
        """Describes the state of an instance."""
        root = instance.root if type(instance) is Runtime else instance
        if query == "identity":
            return printable(_state.identity(root, self.shared_state.constants))
        if query == "fields":
            return printable(_state.fields(root))
        if query == "attributes":
            return encode(_state.as_value(root)).hex()
        if query == "copy":
            return encode_node(root)
        if query == "tasks":
            return json.dumps(_describe_tasks(instance))
        # A node without a summary shows that of a component.
        instance = next((it for it in instance.top_down() if type(it).summary is not Node.summary), root)
        try:
            summary = type(instance).summary(instance)
            phase, detail, items = (summary, "", ()) if isinstance(summary, str) else (*summary, ())[:3]
            items = [printable(str(item)) for item in items]
        except Exception as error:
            phase, detail, items = "error", f"`summary` raised {error!r}", []
        return json.dumps([printable(str(phase)), printable(str(detail)), items])

    def set_trace(self, *_: Any, **__: Any) -> None:
        """Starts the debugger in the caller's frame, unless this execution is a search or a repetition."""
        if self.is_attended and os.environ.get("PYTHONBREAKPOINT") != "0":
            import pdb

            terminal: Any = _Stream(lambda text: self.ask(printable(text)), lambda: self.ask(None))
            self.debugger = pdb.Pdb(stdin=terminal, stdout=terminal, skip=["stormglass.*"], nosigint=True)
            self.debugger.set_trace(sys._getframe(1))

    def describe_exception(self, error: BaseException) -> tuple[Any, ...]:
        """Returns the report of an exception, with the frames of the user's code."""
        if type(error).__name__ == "BdbQuit":
            return ("failed", "the debugger has ended the run", None, True)
        step = _step.current
        *details, headline = "".join(traceback.format_exception_only(type(error), error)).rstrip().split("\n")
        if not isinstance(error, SyntaxError):
            headline, details = "\\n".join([*details, headline]), []
        frames = vars(error).get("frames", traceback.extract_tb(error.__traceback__))
        if "event loop" in headline and _virtual.ASYNCIO_ADVICE not in headline and "asyncio" in sys.modules:
            headline += f"; {_virtual.ASYNCIO_ADVICE}"
        location, lines = _format_frames(frames)
        lines += details
        if isinstance(error, SyntaxError) and _guards.is_user_file(error.filename):
            location = f"{_relative(error.filename or '')}:{error.lineno}"
        cause = error.__cause__ or (None if error.__suppress_context__ else error.__context__)
        if cause is not None:
            lines += [f"while handling {cause!r}:", *_format_frames(traceback.extract_tb(cause.__traceback__))[1]]
        if step is not None and not isinstance(error, _loops.EndlessLoop):
            lines += [f"printed: {line}" for line in step.log[-_REPORTED_LINES:]]
        message = printable("\n    ".join([headline.replace("stormglass._virtual.", ""), *lines]))
        if "in_property" in vars(error):
            message += f"\n    in the property {vars(error)['in_property']}"
        if self.is_replaying:
            message = f"a Python handler failed on inputs that it had handled before: {message}"
        return ("failed", message, location, self.is_replaying)

    def on_warning(self, message: Any, category: type[Warning], filename: str, line: int, *rest: Any) -> None:
        """Shows a warning. The call of an `async` method that never runs is an error."""
        if category is RuntimeWarning and "never awaited" in str(message) and _step.current is not None:
            error = _step.current.error = RuntimeError(f"{message}; await it, or pass it to `self.spawn`")
            vars(error)["frames"] = [traceback.FrameSummary(filename, line, "a handler")]
        else:
            self.show_warning(message, category, filename, line, *rest)


_EVENTS: dict[str, Callable[..., None]] = {
    # Unpacking this event has already rebuilt the values of its disk.
    "decode": lambda *_: None,
    "message": Runtime.on_message,
    "timer": Runtime.on_timer,
    "request": Runtime.on_request,
    "port_request": Runtime.on_port_request,
    "leave": Runtime.on_leave,
    "boot": lambda runtime, *details: runtime.on_boot(*details[-2:]),
}


def _describe_tasks(runtime: Runtime) -> list[str]:
    """Returns the line at which each task waits. The tasks that sleep come last, because they continue anyway."""
    waits = {it.future: it for it in runtime.waits.values()}
    found = []
    for task in runtime.tasks.values():
        frame, wait = task.calls()[-1].cr_frame, task.awaited and waits.get(task.awaited)
        path, line = frame.f_code.co_filename, frame.f_lineno
        text = f"{_relative(path)}:{line} in {frame.f_code.co_name}: `{linecache.getline(path, line).strip()}`"
        if wait and wait.missing:
            text += f" (no reply from {', '.join(f'n{it}' for it in wait.missing)})"
        found.append((bool(wait and SLEEP in wait.timers), printable(text)))
    return [text for _, text in sorted(found, key=lambda it: it[0])]


def _repeating(picks: Sequence[int]) -> Callable[[int], int]:
    remaining = list(reversed(picks))
    return lambda _: remaining.pop()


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


def _format_stack(frame: FrameType | None) -> str:
    """Returns the frames of the user's code, as further lines of an error."""
    return printable("".join(f"\n    {line}" for line in _format_frames(traceback.extract_stack(frame))[1]))


def _relative(path: str) -> str:
    return path.removeprefix(os.path.join(os.getcwd(), "")).replace(os.sep, "/")


def _format_frames(frames: list[traceback.FrameSummary]) -> tuple[str | None, list[str]]:
    """Returns the innermost location in the user's code, and the lines of a traceback without this package."""
    own = [index for index, frame in enumerate(frames) if _guards.is_user_file(frame.filename)]
    lines, location = [], None
    shown = [it for it in frames[own[0] if own else len(frames) :] if not it.filename.startswith("<")]
    last_own = frames[own[-1]] if own else None
    for index, frame in enumerate(shown):
        path = _relative(frame.filename)
        if frame is last_own:
            location = f"{path}:{frame.lineno}"
        if frame is last_own or index < _REPORTED_FRAMES or index >= len(shown) - _REPORTED_FRAMES:
            lines += [f'File "{path}", line {frame.lineno}, in {frame.name}', f"  {frame.line}"]
        elif lines[-1] != "...":
            lines.append("...")
    return location, lines
