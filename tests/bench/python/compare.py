#!/usr/bin/env python3
"""Compares the runs per CPU-second of Python nodes on Stormglass and on anysystem. Needs Linux.

Usage: compare.py STORMGLASS STORMGLASS_BENCH
"""

import contextlib
import ctypes
import os
import resource
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
PR_SET_CHILD_SUBREAPER = 36
ROUNDS = 5
# The class, the number of multicasts of 20 messages each, and the number of runs.
CASES = [("Eager", 1, 4000), ("Timed", 1, 2000), ("Eager", 20, 200)]


def cpu_seconds(command, directory):
    """Returns the CPU time of a command and of its interpreters, which end after it."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(list(map(str, command)), cwd=directory, stdout=subprocess.DEVNULL, check=True)
    with contextlib.suppress(ChildProcessError):
        while True:
            os.wait()
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def main():
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    stormglass, bench = (Path(it).resolve() for it in sys.argv[1:])
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    os.environ["STORMGLASS_PYTHON"] = sys.executable
    print("| Class | Messages per run | Stormglass | anysystem | Ratio |\n| --- | --: | --: | --: | --: |")
    for name, multicasts, runs in CASES:
        node = f'--set=protocol.node="eager.py:{name}"'
        ours = [stormglass, "check", HERE / "eager.ron", "--chaos=none", "-q", "-j1", f"--seeds={runs}", f"-pm={multicasts}", node]
        theirs = [bench, "python-peer", HERE / "peer.py", name, runs, multicasts]
        with tempfile.TemporaryDirectory() as directory:
            rates = [[runs / cpu_seconds(command, directory) for command in (ours, theirs)] for _ in range(ROUNDS)]
        ours, theirs = (statistics.median(column) for column in zip(*rates))
        print(f"| `{name}` | {20 * multicasts} | {ours:,.0f} | {theirs:,.0f} | {ours / theirs:.2f} |")


if __name__ == "__main__":
    main()
