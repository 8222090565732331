#!/usr/bin/env python3
"""Checks that the cost of a run is linear in its length, for one protocol of each family. Needs Valgrind.

Usage: scaling.py STORMGLASS [PROTOCOL...]

Each scenario comes from `stormglass new scenario`, so it asserts every property that the protocol guarantees. Its first
operation is repeated for the whole run. The instructions of a run with one operation are subtracted as the fixed cost.
"""

import re
import subprocess
import sys
import tempfile
from pathlib import Path

PROTOCOLS = """
    ReliableLink EagerMulticast UniformMajorityAck CausalMulticast IsisMulticast Bracha PushGossip
    HeartbeatDetector Swim QuorumRegister RicartAgrawala LeaseManager RetryRpc Services Queue PartitionedLog
    InSyncReplicas Topics TwoPhaseCommit Raft Pbft ReplicatedService
""".split()
OPERATIONS = 250
PERIOD_MS = 100
MAX_FACTOR = 2.3


def count_instructions(stormglass, scenario, operations):
    """Returns the number of instructions of a run with the given number of operations."""
    length_ms = operations * PERIOD_MS
    jobs = re.findall(r'(node: (?:\d+|\[.*?\]), do: .*?\)?)\)[,\]]', scenario.read_text())
    if "Topics" in scenario.name:  # A message without subscribers would cost nothing.
        subscriptions = ['(at: "1ms", node: 2, do: Subscribe("hello"))']
    else:
        subscriptions = []
    repeated = [f'(every: "{PERIOD_MS}ms", from: "1s", count: {operations}, {job})' for job in jobs[:1]]
    counts = scenario.with_suffix(".out")
    command = ["valgrind", "--tool=cachegrind", "--cache-sim=no", f"--cachegrind-out-file={counts}"]
    command += [stormglass, "run", scenario, "--trace", "off", "--runs-dir", scenario.parent]
    command += ["--set", f"workload=[{', '.join(subscriptions + repeated)}]", "--set", f'stop.at="{length_ms + 2000}ms"']
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    if not re.search(r"^(PASS|INCONCLUSIVE)", result.stdout, re.MULTILINE):
        sys.exit(f"error: {scenario.stem} failed\n{result.stdout}{result.stderr}")
    return int(re.search(r"^summary: (\d+)", counts.read_text(), re.MULTILINE)[1])


def main():
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    stormglass, failed = Path(sys.argv[1]).resolve(), []
    with tempfile.TemporaryDirectory() as directory:
        for protocol in sys.argv[2:] or PROTOCOLS:
            command = [stormglass, "new", "scenario", protocol, "--protocol", protocol]
            subprocess.run(command, cwd=directory, capture_output=True, check=True)
            scenario = Path(directory, f"{protocol}.ron")
            # The bound on `messages` applies to a single operation.
            scenario.write_text(re.sub(r'"messages [^"]*",', "", scenario.read_text()))
            fixed, short, long = (count_instructions(stormglass, scenario, n) for n in (1, OPERATIONS, 2 * OPERATIONS))
            factor = (long - fixed) / (short - fixed)
            print(f"{protocol:20} {(short - fixed) / 1e6:8.1f} million instructions, times {factor:.2f}", flush=True)
            if factor > MAX_FACTOR:
                failed.append(protocol)
    if failed:
        sys.exit(f"error: doubling the run multiplies the cost by more than {MAX_FACTOR}: {', '.join(failed)}")


if __name__ == "__main__":
    main()
