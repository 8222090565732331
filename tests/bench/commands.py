#!/usr/bin/env python3
"""Counts the instructions of common commands, and fails if a count is 5% above its baseline. Needs Valgrind.

Usage: commands.py STORMGLASS [--update]

The baselines in `commands.json` are for the `optimized` profile on x86-64. A new compiler can require `--update`.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
MAX_FACTOR = 1.05
SEEDS = [HERE / "nine-messages.ron", "--seeds", "2000", "-j", "1"]
# The protocols whose templates the commands use, as `PROTOCOL.ron`.
TEMPLATES = ["EagerMulticast", "RetryRpc", "Raft"]
# The arguments, and the number of runs or messages.
COMMANDS = {
    "check --chaos none, per run": (["check", *SEEDS, "--chaos", "none"], 2000),
    "check, per run": (["check", *SEEDS], 2000),
    "sweep, per run": (["sweep", *SEEDS], 2000),
    "eager, per message": (["run", "eager", "-p", "n=400", "--trace", "off"], 159_600),
    "raft, per message": (["run", HERE / "raft.ron"], 36_640),
    "rpc, per message": (["run", HERE / "rpc.ron"], 20_000),
    "checkout, per message": (["run", "checkout", "--trace", "off"], 35_682),
    "default links, per message": (["run", "eager", "-p", "n=200", "--set", "links=Reliable", "--set", "expect=[]", "--trace", "off"], 79_600),
    "default links, 5 nodes, per run": (["check", "EagerMulticast.ron", "--chaos", "none", "--seeds", "2000", "-j", "1"], 2000),
    "default links, 64 nodes, per run": (["check", "EagerMulticast.ron", "-p", "n=64", "--chaos", "none", "--seeds", "50", "-j", "1"], 50),
    "default links, 1024 nodes, per message": (["run", "EagerMulticast.ron", "-p", "n=1024"], 1024 * 1023),
    "check of eager, per run": (["check", "EagerMulticast.ron", "--seeds", "2000", "-j", "1"], 2000),
    "check of RetryRpc, per run": (["check", "RetryRpc.ron", "--seeds", "2000", "-j", "1"], 2000),
    "check of Raft, per run": (["check", "Raft.ron", "--seeds", "200", "-j", "1"], 200),
    "view, per event": (["view", "raft"], 3_249),
    # Run 28 fails. Without a limit, the number of later runs would depend on Valgrind's scheduler.
    "shrinking, per failure": (["check", "crash-the-sender", "--seeds", "28", "-j", "1"], 1),
    "Python search, per run": (["check", HERE / "python/eager.ron", "--chaos", "none", "--seeds", "500", "-j", "1"], 500),
}


def write_templates(stormglass: Path, directory: str) -> None:
    """Creates the scenario of each of `TEMPLATES`."""
    for protocol in TEMPLATES:
        subprocess.run([stormglass, "new", "scenario", f"{protocol}.ron", "--protocol", protocol], cwd=directory, capture_output=True, check=True)


def count_instructions(stormglass, arguments, exit_codes=(0,)):
    """Returns the number of instructions of a command, without the checksum of the executable."""
    with tempfile.TemporaryDirectory() as directory:
        write_templates(stormglass, directory)
        command = ["valgrind", "--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=counts", stormglass, *arguments]
        env = {**os.environ, "STORMGLASS_TEST_BUILD_ID": "bench"}
        result = subprocess.run(command, cwd=directory, env=env, capture_output=True, text=True, check=False)
        if result.returncode not in exit_codes:
            sys.exit(f"error: {arguments} failed\n{result.stdout}{result.stderr}")
        return int(re.search(r"^summary: (\d+)", Path(directory, "counts").read_text(), re.MULTILINE)[1])


def main():
    if len(sys.argv) < 2 or sys.argv[2:] not in ([], ["--update"]):
        sys.exit(__doc__)
    stormglass, file = Path(sys.argv[1]).resolve(), HERE / "commands.json"
    startup = count_instructions(stormglass, ["--version"])
    counts = {name: (count_instructions(stormglass, arguments, (1,) if "crash-the-sender" in arguments else (0,)) - startup) // units for name, (arguments, units) in COMMANDS.items()}
    if sys.argv[2:]:
        file.write_text(json.dumps(counts, indent=2) + "\n")
    baselines = json.loads(file.read_text())
    for name, count in counts.items():
        print(f"{name:40} {count:11,} instructions, {count / baselines[name] - 1:+.1%}")
    if slower := [name for name, count in counts.items() if count > MAX_FACTOR * baselines[name]]:
        sys.exit(f"error: more than {MAX_FACTOR} times the baseline: {'; '.join(slower)}")


if __name__ == "__main__":
    main()
