"""Runs simulations from tests. It works with pytest, and with plain function calls."""

from __future__ import annotations

import contextlib
import functools
import inspect
import json
import os
import subprocess
import sys
import traceback
import zlib
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple, TypedDict, TypeVar, Union

from . import _values
from ._guards import user_modules
from ._results import (
    Chart,
    CheckResult,
    LenientNamespace,
    Result,
    RunResult,
    SimulationFailure,
    SimulationNote,
    SimulationWarning,
    SweepResult,
    execute,
    issue_notes,
    start,
)
from ._scenario import Scenario, Term, class_location, literal, setting, term
from .node import Node

if sys.version_info >= (3, 11):
    from typing import Unpack
else:
    from typing import TYPE_CHECKING

    if TYPE_CHECKING:
        from typing_extensions import Unpack

__all__ = [
    "Bounds",
    "Chart",
    "CheckResult",
    "Output",
    "Overrides",
    "Result",
    "RunResult",
    "Scenario",
    "Simulation",
    "SimulationFailure",
    "SimulationNote",
    "SimulationWarning",
    "Summary",
    "SweepResult",
    "check",
    "explore",
    "run",
    "simulate",
    "sweep",
    "term",
]

Source = Union[str, os.PathLike[str], Scenario, type[Node]]
"""A scenario file relative to the test, a `Scenario`, or a class for a `Scenario` with its defaults."""

_T = TypeVar("_T")


class Overrides(TypedDict, total=False):
    """Changes of a scenario."""

    node: str | type[Node]
    """The node class, or its file relative to the test."""
    variant: str
    """The name of a variant."""
    params: Mapping[str, Any]
    """Values of the scenario's parameters."""
    set: Mapping[str, Any]
    """Values of fields by path, as in `{"network.loss": 0.2, "stop.at": "5s"}`. A string is as for `--set`."""
    expect: Sequence[str]
    """Further assertions, such as "max(memory) <= 2KiB"."""


class Bounds(TypedDict, total=False):
    """The maximum numbers of events in one explored execution, and the budget of the exploration."""

    crashes: int
    restarts: int
    losses: int
    duplicates: int
    timers: int
    states: int
    """The number of states after which the exploration ends."""
    prove: bool
    """Whether only a proof passes."""


class _ExploreOptions(Bounds, Overrides):
    pass


@dataclass
class _Options:
    """The settings of the pytest plug-in."""

    node: str | None = None
    seed: int | None = None
    test_id: str | None = None
    uncaptured: Callable[[], contextlib.AbstractContextManager[Any]] = contextlib.nullcontext


_options = _Options()


class _Interrupted(BaseException):
    """The simulator has rejected an action, or a node has failed. The report has the reason."""


class Summary(NamedTuple):
    """A short description of a node's state."""

    phase: str
    detail: str
    items: Sequence[str] = ()


@dataclass(frozen=True)
class Output:
    """An output or a response of a node. `output["index"]` returns one of its fields."""

    time: float
    node: int
    kind: str
    """The name, such as "Committed" on a built-in port. A response of a Python operation has the kind "response"."""
    value: Any
    """A dictionary of the fields, the instance of the output's class, or the only value."""
    text: str = field(repr=False)
    """The text in traces."""

    def __getitem__(self, name: str) -> Any:
        """Returns a field."""
        return getattr(self.value, name) if _values.is_record_class(type(self.value)) else self.value[name]


class Simulation:
    """A paused run. Time passes only in its methods, and is in seconds.

    A request or a fault takes effect in the next nanosecond in which no other event is due. An invalid action fails the
    test, and so does running beyond the scenario's `stop.at`.

    Attributes:
        seed: The seed of this run.
        nodes: All nodes, including those that are down.
        outputs: All outputs and responses so far, oldest first.
        timeout: The default of `within`.
    """

    def __init__(self, server: _Server, begin: dict[str, Any], namespace: LenientNamespace) -> None:
        """Connects to a run whose nodes have started."""
        self.seed: int = begin["begin"]
        self.nodes = range(begin["nodes"])
        self.outputs: list[Output] = []
        self.timeout = 10.0
        self._server, self._is_python = server, begin["protocol"] == "Python"
        self._namespace = namespace
        self._unselected: list[Output] = []
        self._responses: dict[int, Output] = {}
        # Whether a condition has read a value that can change without an output.
        self._needs_polling = False
        self._act("run_until", 0)

    @property
    def now(self) -> float:
        """The virtual time."""
        self._needs_polling = True
        return self._now / 1e9

    @property
    def up(self) -> list[int]:
        """The nodes that are running."""
        return [node for node in self.nodes if self._statuses[node][0]]

    def summary(self, node: int) -> Summary:
        """Returns the summary of a node. Both fields are empty if the node is down or has no summary."""
        return Summary(**self._statuses[self.nodes.index(node)][1] or {"phase": "", "detail": ""})

    def state(self, node: int) -> Any:
        """Returns a copy of the attributes of a Python node, as in `state(0).log.term` or `state(0).disk["term"]`.

        An object that cannot leave a node is replaced by a text, such as "<Future>".

        Raises:
            ValueError: The node is down, or is not a Python node.
        """
        self._needs_polling = True
        encoded = self._act("export", self.nodes.index(node))
        if encoded is None:
            raise ValueError(f"node {node} is down, or is not a Python node")
        return self._namespace.decode(bytes.fromhex(encoded))

    def explore(self, **bounds: Unpack[Bounds]) -> Result:
        """Checks every continuation of the present state within bounds, like `stormglass explore RUN#EVENT`.

        The messages in flight and the pending timers can occur in any order. Partitions end, and crashed nodes stay
        down unless `restarts` allows otherwise. Each bound except `timers` defaults to 0. The test then continues from
        the present state.

        Raises:
            SimulationFailure: An execution violates a property, or the result is inconclusive.
        """
        __tracebackhide__ = True
        return _explore(["explore", self._act("checkpoint", None), "--allow-programs"], bounds)

    def messages_from(self, node: int) -> int:
        """Returns the number of messages that a node has sent to other nodes, including those of its links."""
        return int(self._measure(node)[0]["messages_sent"])

    def messages_to(self, node: int) -> int:
        """Returns the number of messages that a node has received from other nodes, including those of its links."""
        return int(self._measure(node)[0]["messages_received"])

    def bytes_from(self, node: int) -> int:
        """Returns the total size of the messages that a node has sent to other nodes, as in the metric `bytes`."""
        return int(self._measure(node)[0]["bytes_sent"])

    def state_size(self, node: int) -> int:
        """Returns the size of a node's attributes, timers, links and disk in bytes, as in the `memory` gauge.

        Raises:
            ValueError: The node is down, or its state is opaque.
        """
        size = self._measure(node)[1]
        if size is None:
            raise ValueError(f"node {node} is down, or its state cannot be measured")
        return int(size)

    def choose(self, items: Iterable[_T]) -> _T:
        """Returns one of the items. The choice depends only on the seed and on the number of earlier choices."""
        # The order of a set of strings differs between processes.
        ordered: list[_T] = sorted(items, key=repr) if isinstance(items, (set, frozenset)) else list(items)
        if not ordered:
            raise ValueError("`choose` needs at least one item")
        return ordered[int(self._act("choose", len(ordered)))]

    def run_for(self, duration: float) -> None:
        """Lets time pass."""
        __tracebackhide__ = True
        self._act("run_until", self._deadline(duration))

    def wait_until(self, condition: Callable[[], object], within: float | None = None) -> None:
        """Runs until a condition on this simulation holds, and fails the test after `within`."""
        __tracebackhide__ = True
        self.wait_for(lambda: True if condition() else None, within)

    def wait_for(self, select: Callable[[], _T | None], within: float | None = None) -> _T:
        """Runs until `select` returns a value other than `None`, and returns that value."""
        __tracebackhide__ = True
        return self._poll(select, within, lambda: "the condition did not hold")

    def wait_for_output(self, matches: Callable[[Output], object], within: float | None = None) -> Output:
        """Returns the first output that matches. Earlier outputs count too, unless they were returned or skipped."""
        __tracebackhide__ = True
        position = 0

        def select() -> Output | None:
            nonlocal position
            while position < len(self._unselected):
                if matches(self._unselected[position]):
                    return self._unselected.pop(position)
                position += 1
            return None

        def problem() -> str:
            latest = {it.kind: it for it in self._unselected}
            return "".join(["no matching output occurred", *(f"\nother output: {it}" for it in latest.values())])

        return self._poll(select, within, problem)

    def skip_outputs(self) -> None:
        """Makes `wait_for_output` ignore all outputs so far."""
        self._unselected.clear()

    def request(self, node: int, operation: str, /, *arguments: Any, **fields: Any) -> int:
        """Passes an operation to a node, as in `request(0, "Put", key="a", value=1)`. A node that is down misses it.

        An operation without arguments may also be in scenario syntax. Returns a handle for `response`.
        """
        __tracebackhide__ = True
        text = literal(Term(operation, arguments, fields), is_json=True) if arguments or fields else operation
        return int(self._act("request", (self.nodes.index(node), text)))

    def has_response(self, request: int) -> bool:
        """Returns whether a request has had its response."""
        return request in self._responses

    def response(self, request: int, within: float | None = None) -> Any:
        """Waits for the response to a request, and returns its value."""
        __tracebackhide__ = True
        return self._poll(lambda: self._responses.get(request), within, lambda: "the request got no response").value

    def call(self, node: int, operation: str, /, *arguments: Any, **fields: Any) -> Any:
        """Combines `request` and `response`."""
        __tracebackhide__ = True
        return self.response(self.request(node, operation, *arguments, **fields))

    def inject(self, fault: Term | str) -> int:
        """Starts a fault, such as `term.Pause(node=1, for_="2s")` or its text. Returns a handle for `end`."""
        __tracebackhide__ = True
        return int(self._act("inject", setting(fault)))

    def crash(self, node: int) -> int:
        """Crashes a node, which restarts from its disk when the fault ends."""
        __tracebackhide__ = True
        return self.inject(term.Crash(node=node))

    def partition(self, group: Iterable[int]) -> int:
        """Partitions some nodes from all others."""
        __tracebackhide__ = True
        inside = sorted(group)
        return self.inject(term.Partition(groups=[inside, [it for it in self.nodes if it not in inside]]))

    def end(self, fault: int) -> None:
        """Ends a fault. For example, a crashed node restarts and a partition heals."""
        __tracebackhide__ = True
        self._act("end", fault)

    def _measure(self, node: int) -> Any:
        self._needs_polling = True
        return self._act("measure", self.nodes.index(node))

    def _deadline(self, duration: float) -> int:
        if not 0 <= duration < 1e9:
            raise ValueError(f"{duration!r} is not a number of seconds")
        return self._now + round(float(duration) * 1e9)

    def _poll(self, select: Callable[[], _T | None], within: float | None, problem: Callable[[], str]) -> _T:
        __tracebackhide__ = True
        within = self.timeout if within is None else within
        deadline = self._deadline(within)
        while True:
            self._needs_polling, before = False, self._now
            selected = select()
            if selected is not None:
                return selected
            if self._now >= deadline:
                headline, *details = problem().split("\n")
                raise AssertionError("\n".join([f"{headline} within {within:g}s", *details]))
            # A condition that issues requests has let time pass.
            self._act("step" if self._needs_polling or self._now != before else "await_change", deadline)

    def _act(self, action: str, argument: Any) -> Any:
        __tracebackhide__ = True
        self._server.send({action: argument})
        reply = self._server.receive()
        self._now: int = reply["now"]
        self._statuses: list[Any] = reply["state"]
        for raw in reply["outputs"]:
            kind, value, text = (raw["indication"][name] for name in ("kind", "value", "text"))
            if self._is_python and kind == "Output":
                kind, value = value[0], {name: self._namespace.from_json(it) for name, it in value[1]}
                if _values.is_record_class(cls := self._namespace.find(kind)):
                    value = _values.build(cls, value)
                else:
                    value.pop(_values.ENUM_VALUE, None)
            elif self._is_python and kind == "Response":
                kind, value = "response", self._namespace.from_json(value[2])
            output = Output(raw["time"] / 1e9, raw["node"], kind, value, text)
            self.outputs.append(output)
            self._unselected.append(output)
            if raw["request"] is not None:
                self._responses[raw["request"]] = output
        if reply["error"] is not None:
            raise _Interrupted(reply["error"])
        return reply["result"]


class _Server:
    """The process `stormglass script`."""

    def __init__(self, process: subprocess.Popen[bytes]) -> None:
        assert process.stdin
        assert process.stdout
        self.process, self.input, self.output = process, process.stdin, process.stdout
        self.unread_text = ""

    def send(self, line: Any) -> None:
        self.input.write(json.dumps(line).encode() + b"\n")
        self.input.flush()

    def receive(self) -> dict[str, Any]:
        """Returns the next reply, and serves the terminal of the nodes until then."""
        while line := self.output.readline():
            reply: dict[str, Any] = json.loads(line)
            if "write" in reply:
                self.unread_text += reply["write"]
            elif "read_line" in reply:
                with _options.uncaptured():
                    self.show()
                    self.send(sys.stdin.readline())
            else:
                self.show()
                return reply
        raise RuntimeError("the simulator has ended unexpectedly; see its standard error")

    def show(self) -> None:
        if self.unread_text:
            print(self.unread_text, end="", flush=True)
            self.unread_text = ""


def simulate(
    scenario: Source, *, seeds: int | Iterable[int] = 20, **overrides: Unpack[Overrides]
) -> Callable[[Callable[..., object]], Callable[..., None]]:
    """Returns a decorator that runs a test once for each seed. The test has a parameter `sim`, a `Simulation`.

    The test's requests and faults are recorded as entries of the scenario. When the test returns, the run continues
    until no request or obligation is open, and the scenario's assertions are checked. The first failure ends the test
    and saves its recording.

    Args:
        scenario: A scenario file relative to the test, a `Scenario`, or a class of nodes.
        seeds: The seeds, or their number.
        overrides: Changes of the scenario.
    """
    listed = list(map(int, seeds if isinstance(seeds, Iterable) else range(1, seeds + 1)))

    def decorate(test: Callable[..., object]) -> Callable[..., None]:
        signature = inspect.signature(test)
        if "sim" not in signature.parameters or inspect.iscoroutinefunction(test) or inspect.isgeneratorfunction(test):
            raise TypeError(f"`{test.__name__}` must be an ordinary function with a parameter `sim`")

        @functools.wraps(test)
        def run_seeds(*arguments: Any, **fixtures: Any) -> None:
            __tracebackhide__ = True
            command = _command("script", scenario, inspect.getfile(inspect.unwrap(test)), overrides)
            if _options.test_id:
                command.append(f"--rerun=pytest {_options.test_id} --stormglass-seed")
            modules = [*user_modules(), sys.modules["__main__"]]
            namespace = LenientNamespace([sys.modules.get(test.__module__, modules[-1]), *modules], modules)
            with start(command, stdin=subprocess.PIPE) as process:
                server = _Server(process)
                server.send(listed if _options.seed is None else [_options.seed])
                _serve(server, namespace, lambda sim: test(*arguments, sim=sim, **fixtures))

        # pytest would otherwise look for a fixture named `sim`.
        others = [it for it in signature.parameters.values() if it.name != "sim"]
        vars(run_seeds)["__signature__"] = signature.replace(parameters=others)
        return run_seeds

    return decorate


def _serve(server: _Server, namespace: LenientNamespace, test: Callable[[Simulation], object]) -> None:
    __tracebackhide__ = True
    failure: BaseException | None = None
    while "begin" in (reply := server.receive()):
        failure = None
        try:
            test(Simulation(server, reply, namespace))
        except (Exception, _Interrupted) as error:
            failure = error
        except BaseException as error:
            # `pytest.fail` does not raise an `Exception`.
            if type(error).__name__ != "Failed":
                raise
            failure = error
        server.send({"finish": failure and _describe(failure)})
    server.process.wait()
    if reply["has_passed"]:
        issue_notes(reply["notes"])
        return
    report = reply["report"].rstrip()
    if failure is None or isinstance(failure, _Interrupted):
        raise SimulationFailure(report).with_traceback(failure.__traceback__ if failure else None)
    # The original exception keeps its frames, for `--pdb`.
    if sys.version_info >= (3, 11):
        failure.add_note(f"\n{report}")
        raise failure
    raise SimulationFailure(report).with_traceback(failure.__traceback__) from failure


def _describe(failure: BaseException) -> tuple[str, str | None]:
    """Returns the first line of an exception, and the last line of the test that it has passed."""
    frames = [it for it in traceback.extract_tb(failure.__traceback__) if it.filename != __file__]
    own = [it for it in frames if it.filename == frames[0].filename]
    message = str(failure) if isinstance(failure, _Interrupted) else str(failure).partition("\n")[0]
    location = f"{os.path.basename(own[-1].filename)}:{own[-1].lineno}" if own else None
    return (message or type(failure).__name__).encode(errors="backslashreplace").decode(), location


def run(scenario: Source, *, seed: int | None = None, **overrides: Unpack[Overrides]) -> RunResult:
    """Runs a scenario once, like `stormglass run`.

    Raises:
        SimulationFailure: The run has not passed. Its attribute `result` has the details.
    """
    __tracebackhide__ = True
    command = _command("run", scenario, sys._getframe(1).f_code.co_filename, overrides)
    return execute(RunResult, [*command, *_flags(seed=seed)])


def check(
    scenario: Source, *, seeds: int | None = None, chaos: bool | Sequence[str] = True, **overrides: Unpack[Overrides]
) -> CheckResult:
    """Searches for a failure and shrinks it, like `stormglass check`.

    Args:
        scenario: A scenario file relative to the test, a `Scenario`, or a class of nodes.
        seeds: The number of runs. By default, they take about 20 seconds of one core.
        chaos: Whether to inject random faults, or their families, such as `["crashes", "partitions"]`.
        overrides: Changes of the scenario.

    Raises:
        SimulationFailure: The search has found a failure, or is inconclusive.
    """
    __tracebackhide__ = True
    families = None if chaos is True else "none" if not chaos else chaos if isinstance(chaos, str) else ",".join(chaos)
    command = _command("check", scenario, sys._getframe(1).f_code.co_filename, overrides)
    command += _flags(seeds=seeds, chaos=families)
    return execute(CheckResult, [*command, f"--output={_failures_directory(command)}"])


def explore(scenario: Source, **options: Unpack[_ExploreOptions]) -> Result:
    """Checks every execution within bounds, like `stormglass explore`, whose defaults it has.

    It passes if it reaches its budget of `states` without a violation, unless `prove` is set.

    Raises:
        SimulationFailure: An execution violates a property, or the result is inconclusive.
    """
    __tracebackhide__ = True
    bounds: Any = {name: it for name, it in options.items() if name in Bounds.__annotations__}
    overrides: Any = {name: it for name, it in options.items() if name not in bounds}
    return _explore(_command("explore", scenario, sys._getframe(1).f_code.co_filename, overrides), bounds)


def _explore(command: list[str], bounds: Bounds) -> Result:
    __tracebackhide__ = True
    if unknown := bounds.keys() - Bounds.__annotations__.keys():
        raise TypeError(f"unknown argument `{min(unknown)}`; the bounds are {', '.join(Bounds.__annotations__)}")
    command += _flags(**{name: it for name, it in bounds.items() if name != "prove"})
    command += ["--prove"] if bounds.get("prove") else []
    return execute(Result, [*command, f"--output={_failures_directory(command)}"])


def sweep(
    scenario: Source,
    vary: Mapping[str, Iterable[Any]] | None = None,
    *,
    seeds: int | None = None,
    measure: Sequence[str] = (),
    **overrides: Unpack[Overrides],
) -> SweepResult:
    """Runs a scenario for each combination of values, like `stormglass sweep`.

    Args:
        scenario: A scenario file relative to the test, a `Scenario`, or a class of nodes.
        vary: The values of parameters or fields, as in `{"nodes": [4, 8, 16], "protocol.fanout": [1, 2]}`.
        seeds: The number of runs for each combination.
        measure: Further metrics, such as "max(memory)".
        overrides: Changes of the scenario.

    Raises:
        SimulationFailure: A run or an assertion about the sweep has not passed.
    """
    __tracebackhide__ = True
    command = _command("sweep", scenario, sys._getframe(1).f_code.co_filename, overrides)
    command += [f"--vary={name}={','.join(map(setting, values))}" for name, values in (vary or {}).items()]
    metrics = [measure] if isinstance(measure, str) else measure
    return execute(SweepResult, [*command, *_flags(seeds=seeds), *(f"--measure={it}" for it in metrics)])


def _flags(**values: object) -> list[str]:
    return [f"--{name}={value}" for name, value in values.items() if value is not None]


def _failures_directory(command: list[str]) -> str:
    """Returns a directory for each search, because a search first repeats the failures that it finds there."""
    return os.path.join("runs", "failures", f"{zlib.crc32(repr(command).encode()):08x}")


def _command(name: str, source: Source, test_file: str, overrides: Overrides) -> list[str]:
    """Returns the arguments of a command that select a scenario."""
    if unknown := overrides.keys() - Overrides.__annotations__.keys():
        raise TypeError(f"unknown argument `{min(unknown)}`; set a field of the scenario with `set={{path: value}}`")
    # The cells of a notebook are in a temporary directory.
    directory = Path(test_file).absolute().parent if "ipykernel" not in test_file else Path.cwd()
    source = Scenario(source) if isinstance(source, type) else source
    path = source._store(directory) if isinstance(source, Scenario) else directory / source
    shown = path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path
    command = [name, str(shown if path.exists() else source)]
    fields, node = dict(overrides.get("set", {})), _options.node or overrides.get("node")
    if node is not None:
        file = str(directory / node) if isinstance(node, str) else class_location(node)
        # A file from the command line replaces that of the test, but not the name of the class.
        _, has_class, cls = str(overrides.get("node")).rpartition(".py:")
        file += f":{cls}" if has_class and file.endswith(".py") else ""
        fields["protocol.node"] = literal(
            file if isinstance(source, Scenario) else file.removeprefix(os.path.join(path.parent, ""))
        )
    command += _flags(variant=overrides.get("variant"))
    for flag, values in [("--set", fields), ("--param", overrides.get("params", {}))]:
        command += [f"{flag}={key}={setting(it, key)}" for key, it in values.items()]
    expect = overrides.get("expect", ())
    return command + [f"--expect={it}" for it in ([expect] if isinstance(expect, str) else expect)]
