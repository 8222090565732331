#!/usr/bin/env python3
"""Prints the runs per CPU-second of a default `check` of some templates.

Usage: searches.py STORMGLASS...

Several programs take turns, so that background load affects them alike. The figures are medians.
"""

import json
import resource
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from commands import TEMPLATES, write_templates

ROUNDS = 3


def cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def search(stormglass: Path, protocol: str) -> tuple[int, float]:
    """Returns the number of runs of a default search, and its CPU time."""
    with tempfile.TemporaryDirectory() as directory:
        write_templates(stormglass, directory)
        start = cpu_seconds()
        command = [str(stormglass), "check", f"{protocol}.ron", "--json"]
        result = subprocess.run(command, cwd=directory, capture_output=True, check=True)
        return json.loads(result.stdout)["scenarios"][0]["runs"], cpu_seconds() - start


def main() -> None:
    programs = [Path(it).resolve() for it in sys.argv[1:]]
    if not programs:
        sys.exit(__doc__)
    for protocol in TEMPLATES:
        rounds = [[search(it, protocol) for it in programs] for _ in range(ROUNDS)]
        for program, samples in zip(programs, zip(*rounds)):
            runs = samples[0][0]
            seconds = statistics.median(seconds for _, seconds in samples)
            print(f"{protocol:15} {runs:7,} runs in {seconds:4.1f} s: {runs / seconds:7,.0f} per CPU-second  {program}")


if __name__ == "__main__":
    main()
