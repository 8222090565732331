"""Runs the `stormglass` command for a test or a notebook, and represents its results."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import struct
import subprocess
import sys
import sysconfig
import tempfile
import warnings
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any, ClassVar, TypeVar

from ._values import ENUM_VALUE, Namespace

_Result = TypeVar("_Result", bound="Result")
_COLLECTIONS: dict[str, Any] = {"List": list, "Tuple": tuple, "Set": set, "FrozenSet": frozenset}


class SimulationFailure(AssertionError):
    """A simulation has not passed. The message is the simulator's report."""

    result: Result | None = None
    """The result of `run`, `check`, `explore` or `sweep`, unless the scenario was invalid."""


class SimulationWarning(UserWarning):
    """A simulation has passed, but may not test what its author intended."""


class SimulationNote(UserWarning):
    """A detail that qualifies a pass, such as an extended deadline."""


def issue_notes(notes: list[dict[str, Any]]) -> None:
    """Issues the notes of a pass as Python warnings, which pytest lists in its summary."""
    for note in notes:
        text = note["text"]
        if "amount" in note:
            low, high = note["amount"]
            text += f" ({low} per run)" if low == high else f" ({low} to {high} per run)"
        if "runs" in note:
            text = f"in {note['runs']} {'run' if note['runs'] == 1 else 'runs'}, {text}"
        category = SimulationWarning if note["level"] == "warning" else SimulationNote
        warnings.warn_explicit(text, category, filename="stormglass", lineno=0)


class Result:
    """The result of a command. It prints as its report.

    Attributes:
        report: The text that the command prints.
        data: The document that it prints with `--json`.
    """

    _has_json: ClassVar[bool] = False

    def __init__(self, report: str, data: dict[str, Any]) -> None:
        self.report, self.data = report, data

    @classmethod
    def _parse(cls: type[_Result], output: str) -> _Result | None:
        if not cls._has_json:
            return cls(output, {"notes": []})
        data = json.loads(output or "{}")
        reports = [it["report"] for it in data.get("scenarios", [data]) if it.get("report")]
        return cls("".join(reports), data) if reports else None

    @property
    def notes(self) -> list[dict[str, Any]]:
        """The warnings and other notes, each with its "level", "kind" and "text"."""
        return list(self.data["notes"])

    def __repr__(self) -> str:
        return self.report.rstrip()


class RunResult(Result):
    """The result of one run."""

    _has_json = True

    @property
    def verdict(self) -> str:
        """The verdict, such as "pass" or "fail"."""
        return str(self.data["runs"][0]["verdict"])

    @property
    def notes(self) -> list[dict[str, Any]]:
        """The warnings and other notes, each with its "level", "kind" and "text"."""
        return [note for run in self.data["runs"] for note in run["notes"]]

    @property
    def metrics(self) -> dict[str, Any]:
        """The metrics by name, such as "messages". Times are in nanoseconds."""
        return dict(self.data["runs"][0]["metrics"])

    @property
    def fingerprint(self) -> str:
        """The hash of all events."""
        return str(self.data["runs"][0]["fingerprint"])


class CheckResult(Result):
    """The result of a search."""

    _has_json = True

    @property
    def verdict(self) -> str:
        """The verdict, such as "pass" or "fail"."""
        return str(self.data["verdict"])

    @property
    def notes(self) -> list[dict[str, Any]]:
        """The notes of all runs, each with its "level", "kind", "text" and number of "runs"."""
        return [note for scenario in self.data["scenarios"] for note in scenario["notes"]]

    @property
    def runs(self) -> int:
        """The number of runs."""
        return int(self.data["scenarios"][0]["runs"])

    @property
    def not_tried(self) -> list[str]:
        """The fault families that a search that passed has not tried."""
        return list(self.data["scenarios"][0]["not_tried"])

    @property
    def failures(self) -> list[dict[str, Any]]:
        """The distinct failures, each with its "property"."""
        return list(self.data["scenarios"][0]["failures"])


class Chart:
    """A chart, which a notebook displays.

    Attributes:
        svg: The picture.
    """

    def __init__(self, arguments: list[str]) -> None:
        # A metric that the sweep has not measured needs a rerun, of the caller's own program.
        self._command = ["plot", *arguments, "--allow-programs"]
        with tempfile.TemporaryDirectory() as directory:
            path = Path(directory, "chart.svg")
            self.save(path)
            self.svg = path.read_text(encoding="utf-8")

    def save(self, path: str | os.PathLike[str]) -> None:
        """Writes an SVG or a PNG file."""
        execute(Result, [*self._command, f"--output={os.fspath(path)}"])

    def _repr_svg_(self) -> str:
        return self.svg


class SweepResult(Result):
    """The result of a sweep. A notebook displays its default chart."""

    _has_json = True

    def __init__(self, report: str, data: dict[str, Any]) -> None:
        super().__init__(report, data)
        self._directory = Path(data["saved"]).absolute()
        lines = (self._directory / "runs.jsonl").read_text(encoding="utf-8").splitlines()
        labels = {it["name"]: it["label"] for it in data["columns"]}
        self.rows: list[dict[str, Any]] = [
            {labels.get(name, name): it for name, it in json.loads(line).items()} for line in lines
        ]
        """The parameters, the verdict and the metrics of each run, for `pandas.DataFrame(result.rows)`.

        A metric has the name that an assertion uses, such as "mean(hops)". Times are in nanoseconds.
        """

    def plot(self, y: str | None = None, *, x: str | None = None, by: str | None = None) -> Chart:
        """Plots a metric against a parameter, like `stormglass plot`, whose defaults it has.

        Raises:
            SimulationFailure: The sweep has no such metric or parameter.
        """
        flags = [f"{flag}={value}" for flag, value in {"-y": y, "-x": x, "--by": by}.items() if value is not None]
        return Chart([str(self._directory), *flags])

    def _repr_svg_(self) -> str | None:
        with contextlib.suppress(SimulationFailure):
            return self.plot().svg
        return None


def execute(cls: type[_Result], arguments: list[str]) -> _Result:
    """Runs a command, and returns its result if it has passed."""
    __tracebackhide__ = True
    flags = ["--json"] if cls._has_json else []
    with start([*arguments, *flags, "--for-test"], stdin=subprocess.DEVNULL, stderr=subprocess.PIPE) as process:
        output, notes = (it.decode(errors="replace") for it in process.communicate())
    result = cls._parse(output)
    if process.returncode != 0 or result is None:
        failure = SimulationFailure("\n".join([*([result.report] if result else []), notes]).strip())
        failure.result = result
        raise failure
    # These are warnings, and the prints of the nodes.
    sys.stderr.write(notes)
    issue_notes(result.notes)
    return result


@contextlib.contextmanager
def start(arguments: list[str], **streams: Any) -> Iterator[subprocess.Popen[bytes]]:
    """Starts the command, and kills it at the end of the block."""
    search_path = os.pathsep.join([sysconfig.get_path("scripts"), os.environ.get("PATH", "")])
    executable = os.environ.get("STORMGLASS") or shutil.which("stormglass", path=search_path)
    if executable is None:
        raise FileNotFoundError(
            "the command `stormglass` is not on the PATH; install it, or set STORMGLASS to its path"
        )
    environment = {"STORMGLASS_PYTHON": sys.executable, **os.environ}
    with subprocess.Popen([executable, *arguments], stdout=subprocess.PIPE, env=environment, **streams) as process:
        try:
            yield process
        finally:
            process.kill()


class LenientNamespace(Namespace):
    """The classes of a test, which need not import those of the nodes."""

    def build_unknown(self, name: str, fields: dict[str, Any]) -> Any:
        """Returns the contents of a collection, the fields of an object, or the name of a member of an enum."""
        fields.pop(ENUM_VALUE, None)
        return fields[""] if "" in fields else _UnknownRecord(**fields) if fields else name

    def from_json(self, value: Any) -> Any:
        """Converts the JSON representation of a `Value` in `value.rs`."""
        if value == "None":
            return None
        ((tag, contents),) = value.items()
        if tag in _COLLECTIONS:
            return _COLLECTIONS[tag](map(self.from_json, contents))
        if tag == "Dict":
            return {self.from_json(key): self.from_json(item) for key, item in contents}
        if tag == "Long":
            return int.from_bytes(contents["magnitude"], "little") * (-1 if contents["is_negative"] else 1)
        if tag == "Float":
            return struct.unpack("<d", struct.pack("<Q", contents))[0]
        if tag == "Record":
            return self.build(contents[0], {name: self.from_json(item) for name, item in contents[1]})
        return bytes(contents) if tag == "Bytes" else contents


class _UnknownRecord(SimpleNamespace):
    """The fields of a record whose class the test has not imported."""

    def __hash__(self) -> int:  # type: ignore[override]
        # A field can be a list.
        return hash(tuple(sorted(vars(self))))
