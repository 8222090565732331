#!/usr/bin/env python3
"""Checks that the cost of a run is linear in its length, its concurrency and its number of nodes. Needs Valgrind and `strip`.

Usage: scaling.py STORMGLASS [PROTOCOL...]

Every protocol runs the scenario from `stormglass new scenario`, which asserts the properties that the protocol guarantees. Its first
operation is repeated in three ways: spread over a long run, in a burst, and while its node is isolated. The fixed cost of a minimal
run is subtracted. The cost is the number of instructions, which does not depend on the machine's load.
"""

import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from commands import count_instructions

OPERATIONS = 2000
# The time between two operations in microseconds, and whether their node is isolated meanwhile.
PATTERNS = {"length": (50_000, False), "burst": (1, False), "outage": (1_000, True)}
MAX_FACTOR = 2.3
VERDICTS = (0, 1, 3)  # An outage can exceed the fault model, so a run may fail.
# Protocols or cases that are known to be superlinear, and the reason.
SUPERLINEAR = {
    "AntiEntropy, length": "a digest lists every message",
    "CausalPastMulticast": "a message carries its causal past",
    "Crdt": "a message carries the whole state",
    "ReplicatedService, burst": "calls time out in the backlog, and their retries add to it",
    "ReplicatedService, outage": "calls time out in the backlog, and their retries add to it",
    "RetryRpc, burst": "the calls beyond the table of keys are rejected and retried until earlier ones complete",
    "RetryRpc, outage": "each pending request is retried until the outage ends",
    "RumorMongering, burst": "each message scans the rumors that are hot at the same time",
    "RumorMongering, outage": "each message scans the rumors that are hot at the same time",
    "Saga, outage": "each pending request is retried until the outage ends",
    "StubbornLink, length": "every message is retransmitted forever",
    "Topics, outage": "each pending request is retried until the outage ends",
}

# In these scenarios, the number of events is linear in the parameter `n`. A latency of seconds keeps all operations pending at once.
SLOW = 'network: (latency: Uniform(min: "1s", max: "1100ms"))'
BURST = 'every: "100us", at: "2s", count: "n"'
MULTICAST = 'nodes: "n", workload: [(at: "1ms", node: 0, do: Multicast("x"))], expect: ["always no_duplication", "always no_creation", "eventually quiescent within 5s"]'
SIZE = 4000  # Large enough that both runs include the periodic measurements of memory.
SCENARIOS = {
    ("Services", "concurrency"): 'services: {"a": (queue: 1000000, on: {"g": [Io("5s")]})}, ' f'workload: [({BURST}, do: Call("a.g"))]',
    ("Services", "nested calls"): 'services: {"a": (queue: 1000000, on: {"g": [Call("b.g")]}, calls: {"b": [Retry(1), Timeout("9s")]}), '
    '"b": (queue: 1000000, on: {"g": [Io("5s")]})}, ' f'workload: [({BURST}, do: Call("a.g"))]',
    ("RetryRpc", "concurrency"): f"protocol: RetryRpc, nodes: 2, {SLOW}, workload: [({BURST}, node: 1, do: Call(Read))]",
    ("IsisMulticast", "concurrency"): f'protocol: IsisMulticast, links: Assumed(Reliable), nodes: 3, {SLOW}, '
    f'workload: [({BURST}, node: 1, do: Multicast("x"))]',
    ("Raft", "concurrency"): f'protocol: Raft(timeout: 5s, heartbeat_every: 1s), nodes: 3, {SLOW}, stop: (at: 30s), '
    'workload: [(every: 100us, at: 20s, count: "n", node: 0, do: Append("x"))]',
    ("Raft", "backlog"): 'protocol: Raft, nodes: 5, network: (latency: Uniform(1ms, 5ms)), stop: (at: "n * 200us + 5s"), '
    'workload: [(every: 200us, at: 1s, count: "n", node: 0, do: Append("x"))], faults: [Isolate(0, at: 900ms, for: "n * 200us")]',
    ("BestEffortMulticast", "nodes"): f"protocol: BestEffortMulticast, links: Reliable, {MULTICAST}",
    ("PushGossip", "nodes"): f"protocol: PushGossip(fanout: 3), {MULTICAST}",
    ("RetryRpc", "nodes"): 'protocol: RetryRpc, nodes: "n", workload: [(at: "1ms", node: All, do: Call(Read))]',
    ("RetryRpc", "clients that write"): 'protocol: RetryRpc, nodes: "n", workload: [(at: "1ms", node: All, do: Call(Add(1)))]',
    # A multicast is seven events, so the largest run checks 112,000.
    ("ClockedMulticast", "vector clocks"): 'protocol: ClockedMulticast(clock: Vector), nodes: 6, '
    'workload: [(every: 1ms, count: "ceil(n / 2)", node: [0, 1], do: Multicast("x"))], expect: ["always characterizes_causality"]',
}


def list_protocols(stormglass):
    """Returns the names of the protocols that need no external program."""
    listing = subprocess.run([stormglass, "list", "protocols"], capture_output=True, text=True, check=True).stdout
    return re.findall(r"^  ([A-Z][a-z]\w+) ", listing.split("Your own programs")[0], re.MULTILINE)


def pattern_options(scenario, pattern, operations):
    """Returns the options that repeat the scenario's first operation, or `None` if the protocol has no operations."""
    period_us, is_isolated = PATTERNS[pattern]
    length_us = operations * period_us
    job = re.search(r'node: (\w+|".*?"|\[.*?\]), do: (?!Subscribe).*?\)?(?=\)[,\]])', scenario.read_text())
    if not job and pattern != "length":
        return None
    # A message without subscribers would cost nothing.
    workload = ['(at: 1ms, node: 2, do: Subscribe("hello"))'] if "Topics" in scenario.name else []
    workload += [f"(at: 1s, every: {period_us}us, count: {operations}, {job[0]})"] if job else []
    options = ["--set", f"workload=[{', '.join(workload)}]", "--set", f"stop.at={length_us + 6_000_000}us"]
    if is_isolated:
        node = re.search(r'".*"|\d+|$', job[1])[0] or 0
        options += ["--set", f"faults=[Isolate({node}, at: 990ms, for: {length_us + 20_000}us)]", "--set", "stop.when=Never"]
    return options


def cases(stormglass, directory, protocols):
    """Yields the name and the scenario of each case, its base size, and a function that returns the options for a size."""
    for (protocol, dimension), fields in SCENARIOS.items():
        if protocol in protocols:
            scenario = Path(directory, f"{protocol}-{dimension}.ron")
            scenario.write_text(f'(name: "s", params: {{"n": 5}}, {fields})')
            yield f"{protocol}, {dimension}", scenario, SIZE, lambda n: ["-p", f"n={n}"]
    for protocol in protocols:
        command = [stormglass, "new", "scenario", protocol, "--protocol", protocol]
        subprocess.run(command, cwd=directory, capture_output=True, check=True)
        scenario = Path(directory, f"{protocol}.ron")
        # Only safety properties remain, because bounds and deadlines apply to a single operation without faults.
        scenario.write_text(re.sub(r'^ +"(?!always )[^"]*",', "", scenario.read_text(), flags=re.MULTILINE))
        for pattern in PATTERNS:
            if pattern_options(scenario, pattern, 1):
                yield f"{protocol}, {pattern}", scenario, OPERATIONS, partial(pattern_options, scenario, pattern)


def check_case(stormglass: Path, name: str, scenario: Path, size: int, options: Callable[[int], list[str]]) -> bool:
    """Prints how the cost of a case grows, and returns whether that is acceptable."""
    if reason := SUPERLINEAR.get(name) or SUPERLINEAR.get(name.split(",")[0]):
        print(f"{name:36} skipped: {reason}", flush=True)
        return True
    commands = [["run", scenario, "--trace", "off", *options(n)] for n in (5, size, 2 * size)]
    fixed, small, large = (count_instructions(stormglass, command, VERDICTS) for command in commands)
    factor = (large - fixed) / (small - fixed)
    print(f"{name:36} {(small - fixed) / 1e6:6.0f} million instructions, times {factor:.2f} for twice the size", flush=True)
    return factor <= MAX_FACTOR


def main():
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as directory, ThreadPoolExecutor(os.cpu_count()) as pool:
        # Reading the symbols would take a third of Valgrind's time in a short run.
        stormglass = Path(directory, "stormglass")
        subprocess.run(["strip", "-o", stormglass, sys.argv[1]], check=True)
        selected = cases(stormglass, directory, sys.argv[2:] or list_protocols(stormglass))
        results = {case[0]: pool.submit(check_case, stormglass, *case) for case in selected}
        try:
            failed = [name for name, is_acceptable in results.items() if not is_acceptable.result()]
        finally:
            pool.shutdown(cancel_futures=True)
    if failed:
        sys.exit(f"error: doubling the size multiplies the cost by more than {MAX_FACTOR}: {'; '.join(failed)}")


if __name__ == "__main__":
    main()
