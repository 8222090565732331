#!/usr/bin/env python3
"""Runs commands at two sizes, and fails if ten times the size takes over 15 times the instructions or memory. Needs Valgrind.

Usage: growth.py STORMGLASS [CASE...]

The CPU time is only printed. Its ratio also depends on whether each size fits in the host's caches.
"""

import os
import random
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

from commands import count_instructions

MAX_FACTOR = 15
VERDICTS = (0, 1)
MULTICAST = 'node: 0, do: Multicast("m")'


def scenario(*fields: str) -> list[str]:
    Path("case.ron").write_text('(name: "case",\n' + ",\n".join(fields) + ")")
    return [os.path.abspath("case.ron")]


def assertions(scale: int) -> list[str]:
    listed = ",\n".join(f'"messages <= {1000 + index}"' for index in range(2500 * scale))
    return ["run", *scenario("nodes: 3, protocol: EagerMulticast", f"workload: [(at: 1ms, {MULTICAST})]", f"expect: [{listed}]")]


def partitions(scale: int) -> list[str]:
    count = 1000 * scale
    listed = ",\n".join(f"Partition(groups: [[0], [1, 2]], at: {300 * index}ms, for: 20ms)" for index in range(count))
    workload = f"workload: [(at: 1ms, every: 300ms, count: {count}, {MULTICAST})]"
    expect = 'expect: ["eventually validity within 15ms"]'
    return ["run", *scenario("nodes: 3, protocol: EagerMulticast", workload, expect, f"stop: (at: {count}s)", f"faults: [{listed}]")]


def sweep(scale: int) -> list[str]:
    file = scenario('params: {"n": 4}, nodes: "n", protocol: PushGossip', f"workload: [(at: 1ms, {MULTICAST})]")
    return ["sweep", *file, "-s", f"n=4..={3 + 100 * scale}", "--seeds", "1", "--list"]


def calls(scale: int) -> list[str]:
    workload = f"workload: [(at: 1ms, every: 1us, count: {125 * scale}, node: [1, 2, 3, 4], do: Call(Add))]"
    return ["run", *scenario("nodes: 5, protocol: RetryRpc, network: (latency: Uniform(1ms, 5ms))", workload, 'expect: ["always linearizability"]')]


def search(scale: int) -> list[str]:
    file = scenario(f"nodes: {1000 * scale}, protocol: PushGossip", f"workload: [(at: 1ms, {MULTICAST})]", 'expect: ["always no_duplication"]')
    return ["check", *file, "--seeds", "20", "-j", "1"]


def shrinking(scale: int) -> list[str]:
    failure = 'faults: [Crash(0, when: AfterSends(1))], expect: ["eventually agreement within 1s"]'
    return ["check", *scenario(f"nodes: {300 * scale}, protocol: BestEffortMulticast", f"workload: [(at: 1ms, {MULTICAST})]", failure), "-j", "1"]


def history(scale: int) -> list[str]:
    """Five clients of a register work in lockstep, and one operation in fifty times out."""
    rng = random.Random(1)
    processes = list(range(5))
    lines = []
    value = "nil"
    for _ in range(1000 * scale):
        writes = [str(rng.randrange(5)) if rng.random() < 0.5 else None for _ in processes]
        for process, written in zip(processes, writes):
            lines.append(f"{{:process {process}, :type :invoke, :f :{'write' if written else 'read'}, :value {written or 'nil'}}}")
        for client, written in enumerate(writes):
            value = written or value
            outcome = "info" if rng.random() < 0.02 else "ok"
            lines.append(f"{{:process {processes[client]}, :type :{outcome}, :f :{'write' if written else 'read'}, :value {value}}}")
            if outcome == "info":
                processes[client] += len(processes)
    Path("case.edn").write_text("\n".join(lines))
    return ["check-history", os.path.abspath("case.edn"), "--model", "register"]


def view(scale: int) -> list[str]:
    workload = f"workload: [(at: 1ms, every: 1ms, count: {800 * scale}, {MULTICAST})]"
    return ["view", *scenario("nodes: 5, protocol: EagerMulticast", workload), "-o", "case.html"]


def outputs(scale: int) -> list[str]:
    count = 50 * scale
    listed = ",\n".join(f'"every node outputs \'m {number}\'"' for number in range(2, count + 1))
    workload = f"workload: [(every: 1ms, count: {count}, {MULTICAST})]"
    return ["run", *scenario("nodes: 3, protocol: EagerMulticast", workload, f"expect: [{listed}]")]


def slowdowns(scale: int) -> list[str]:
    count = 100 * scale
    listed = ",\n".join(f"Slow(node: 1, processing: 1us, at: {10 * index}ms, for: {10 * count}ms)" for index in range(count))
    workload = f"workload: [(every: 10ms, count: {count}, {MULTICAST})]"
    return ["run", *scenario("nodes: 3, protocol: EagerMulticast", workload, f"faults: [{listed}]")]


def link_timers(scale: int) -> list[str]:
    network = 'network: (latency: Uniform(1ms, 5ms), uplink: "100kbit/s")'
    workload = f"workload: [(at: 1ms, {MULTICAST})]"
    return ["run", *scenario(f"nodes: {2500 * scale}, protocol: BestEffortMulticast, trace: Off", network, workload)]


def payload(scale: int) -> list[str]:
    workload = f'workload: [(at: 1ms, size: "{10 * scale}KiB", {MULTICAST})]'
    return ["view", *scenario("nodes: 3, protocol: EagerMulticast", workload), "-o", "case.html"]


Case = Callable[[int], list[str]]
CASES: list[Case] = [assertions, partitions, sweep, calls, search, shrinking, history, view, outputs, slowdowns, link_timers, payload]


def measure(stormglass: Path, case: Case, scale: int) -> tuple[int, float, float]:
    """Returns the instructions, the CPU seconds and the peak MiB of a case."""
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        arguments = case(scale)
        instructions = count_instructions(stormglass, arguments, VERDICTS)
        process = subprocess.Popen([str(stormglass), *arguments], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        _, status, usage = os.wait4(process.pid, 0)
    if os.waitstatus_to_exitcode(status) not in VERDICTS:
        sys.exit(f"error: `{case.__name__}` ended with the status {os.waitstatus_to_exitcode(status)}")
    return instructions, usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


def main() -> None:
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    stormglass = Path(sys.argv[1]).resolve()
    steep = []
    for case in [it for it in CASES if it.__name__ in sys.argv[2:] or not sys.argv[2:]]:
        small, large = (measure(stormglass, case, scale) for scale in (1, 10))
        instructions, time, memory = (after / before for before, after in zip(small, large))
        print(f"{case.__name__:11} {instructions:4.1f} times the instructions, {large[1]:5.2f} s ({time:4.1f} times), {large[2]:4.0f} MiB ({memory:4.1f} times)")
        if max(instructions, memory) > MAX_FACTOR:
            steep.append(case.__name__)
    if steep:
        sys.exit(f"error: more than {MAX_FACTOR} times the cost: {', '.join(steep)}")


if __name__ == "__main__":
    main()
