#!/usr/bin/env python3
"""Checks that the cost of a run is linear in its length, its concurrency and its number of nodes. Needs Valgrind.

Usage: scaling.py STORMGLASS [PROTOCOL...]

For the length, each scenario comes from `stormglass new scenario`, so it asserts every property that the protocol
guarantees. Its first operation is repeated for the whole run. The fixed cost of a minimal run is subtracted.
"""

import re
import subprocess
import sys
import tempfile
from pathlib import Path

from commands import count_instructions

PROTOCOLS = """
    ReliableLink EagerMulticast UniformMajorityAck CausalMulticast IsisMulticast Bracha PushGossip
    HeartbeatDetector Swim QuorumRegister RicartAgrawala LeaseManager RetryRpc Services Queue PartitionedLog
    InSyncReplicas Topics TwoPhaseCommit Raft Pbft ReplicatedService
""".split()
OPERATIONS = 250
PERIOD_MS = 100
MAX_FACTOR = 2.3

# In these scenarios, the number of events is linear in the parameter `n`. A latency of seconds keeps all operations pending at once.
SLOW = 'network: (latency: Uniform(min: "1s", max: "1100ms"))'
BURST = 'every: "100us", from: "2s", count: "n"'
MULTICAST = 'nodes: "n", workload: [(at: "1ms", node: 0, do: Multicast("x"))], expect: ["always no_duplication", "always no_creation"]'
SIZE = 4000  # Large enough that both runs include the periodic measurements of memory.
SCENARIOS = {
    ("Services", "concurrency"): 'services: {"a": (queue: 1000000, on: {"g": [Io("5s")]})}, ' f'workload: [({BURST}, do: Call("a.g"))]',
    ("Services", "nested calls"): 'services: {"a": (queue: 1000000, on: {"g": [Call("b.g")]}, calls: {"b": [Retry(1), Timeout("9s")]}), '
    '"b": (queue: 1000000, on: {"g": [Io("5s")]})}, ' f'workload: [({BURST}, do: Call("a.g"))]',
    ("RetryRpc", "concurrency"): f"protocol: RetryRpc, nodes: 2, {SLOW}, workload: [({BURST}, node: 1, do: Call(Read))]",
    ("IsisMulticast", "concurrency"): f'protocol: IsisMulticast, links: Assumed(Reliable), nodes: 3, {SLOW}, '
    f'workload: [({BURST}, node: 1, do: Multicast("x"))]',
    ("BestEffortMulticast", "nodes"): f"protocol: BestEffortMulticast, links: Reliable, {MULTICAST}",
    ("PushGossip", "nodes"): f"protocol: PushGossip(fanout: 3), {MULTICAST}",
    ("RetryRpc", "nodes"): 'protocol: RetryRpc, nodes: "n", workload: [(at: "1ms", node: All, do: Call(Read))]',
}


def count_for_length(stormglass, scenario, operations):
    """Returns the number of instructions of a run with the given number of operations."""
    length_ms = operations * PERIOD_MS
    jobs = re.findall(r'(node: (?:\d+|\[.*?\]), do: .*?\)?)\)[,\]]', scenario.read_text())
    if "Topics" in scenario.name:  # A message without subscribers would cost nothing.
        subscriptions = ['(at: "1ms", node: 2, do: Subscribe("hello"))']
    else:
        subscriptions = []
    repeated = [f'(every: "{PERIOD_MS}ms", from: "1s", count: {operations}, {job})' for job in jobs[:1]]
    options = ["--set", f"workload=[{', '.join(subscriptions + repeated)}]", "--set", f'stop.at="{length_ms + 2000}ms"']
    return count_run(stormglass, scenario, options)


def count_run(stormglass, scenario, options):
    """Returns the number of instructions of a run that passes or is inconclusive."""
    return count_instructions(stormglass, ["run", scenario, "--trace", "off", *options], exit_codes=(0, 3))


def measure(stormglass, directory, is_selected):
    """Yields the name of each case, and its instructions at a minimal size, at a base size and at twice that size."""
    for (protocol, dimension), fields in SCENARIOS.items():
        if is_selected(protocol):
            scenario = Path(directory, "s.ron")
            scenario.write_text(f'(name: "s", params: {{"n": 5}}, {fields})')
            yield f"{protocol}, {dimension}", [count_run(stormglass, scenario, ["-p", f"n={n}"]) for n in (5, SIZE, 2 * SIZE)]
    for protocol in filter(is_selected, PROTOCOLS):
        command = [stormglass, "new", "scenario", protocol, "--protocol", protocol]
        subprocess.run(command, cwd=directory, capture_output=True, check=True)
        scenario = Path(directory, f"{protocol}.ron")
        # The bound on `messages` applies to a single operation.
        scenario.write_text(re.sub(r'"messages [^"]*",', "", scenario.read_text()))
        yield f"{protocol}, length", [count_for_length(stormglass, scenario, n) for n in (1, OPERATIONS, 2 * OPERATIONS)]


def main():
    known = {*PROTOCOLS, *(protocol for protocol, _ in SCENARIOS)}
    selected = set(sys.argv[2:]) or known
    if len(sys.argv) < 2 or not selected <= known:
        sys.exit(__doc__)
    stormglass, failed = Path(sys.argv[1]).resolve(), []
    with tempfile.TemporaryDirectory() as directory:
        for name, (fixed, small, large) in measure(stormglass, directory, lambda protocol: protocol in selected):
            factor = (large - fixed) / (small - fixed)
            print(f"{name:32} {(small - fixed) / 1e6:8.1f} million instructions, times {factor:.2f}", flush=True)
            if factor > MAX_FACTOR:
                failed.append(name)
    if failed:
        sys.exit(f"error: doubling the size multiplies the cost by more than {MAX_FACTOR}: {'; '.join(failed)}")


if __name__ == "__main__":
    main()
