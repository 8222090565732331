"""Compares the predictions of the `Services` protocol with HAProxy and Redis on this machine.

Each experiment applies an open-loop Poisson load to a real server, and simulates the corresponding scenario with several
seeds. Prints a Markdown table, and exits with status 1 if a result is unexpected. See docs/results.md.
"""

import argparse
import asyncio
import contextlib
import csv
import functools
import gc
import itertools
import json
import math
import os
import random
import re
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

SCENARIOS = Path(__file__).resolve().parents[2] / "scenarios/library/rpc"
HOST = "127.0.0.1"

# Parameters of both the real load and the scenarios. Those in `DURATIONS` are in seconds.
HAPROXY = {"duration": 100, "rate": 24, "fastest": 0.02, "slowest": 0.04, "slowdown": 3}
REDIS = {"duration": 100, "rate": 200, "keys": 10_000, "exponent": 0.9, "miss": 0.005}
DURATIONS = {"duration", "fastest", "slowest", "miss"}

# A measurement is one more sample from the distribution of the simulated runs if the model is correct. With 30 seeds, it
# is outside a prediction interval of 4 standard deviations with probability 0.0004 (Student's t distribution).
SEEDS = 30
DEVIATIONS = 4
# Minimum tolerance, because ratios that are constant in the model still depend on the last few requests.
RATIO_RESOLUTION = 0.002
# Additional latency that is allowed for process scheduling and timer granularity, which the scenarios omit.
OVERHEAD_MS = 5

# The value of each metric in one row of a sweep's `runs.jsonl`.
METRICS = {
    "success ratio": lambda run: run["success_ratio"],
    "attempts per request": lambda run: run["attempts_per_call"],
    "share of slow backend": lambda run: run["served(web.0)"] / run["requests"],
    "mean latency (ms)": lambda run: run["call_latency_ns_mean"] / 1e6,
    "p50 latency (ms)": lambda run: run["call_latency_ns_p50"] / 1e6,
    "p90 latency (ms)": lambda run: run["call_latency_ns_p90"] / 1e6,
    "hit ratio": lambda run: run["hit_ratio(cache)"],
}
SUCCESS, ATTEMPTS, SHARE, MEAN, P50, P90, HITS = METRICS


@dataclass
class Result:
    """The measured metrics of an experiment, and the arguments of `stormglass sweep` that predict them."""

    title: str
    measured: dict[str, float]
    arguments: list[str]
    # Whether the real system deliberately differs from the model, to show that the comparison can fail.
    is_control: bool = False


def find_program(name):
    """Returns the path of a program. Debian installs HAProxy in a directory that is only on the path of root."""
    return shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin") or sys.exit(f"error: {name} is not installed")


def sweep_arguments(scenario, variant, params, metrics):
    arguments = [str(SCENARIOS / f"{scenario}.ron")] + ([f"--variant={variant}"] if variant else [])
    arguments += [f"--param={name}={value}{'s' * (name in DURATIONS)}" for name, value in params.items()]
    return arguments + [f"--measure={metric}" for metric in metrics]


@contextlib.asynccontextmanager
async def run_server(command, control_socket, **options):
    """Starts a server and waits for its Unix socket. Stops the server on exit."""
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, **options) as process:
        try:
            async with asyncio.timeout(20):
                while not control_socket.exists():
                    if process.poll() is not None:
                        raise RuntimeError(f"{command[0]} exited with status {process.returncode}")
                    await asyncio.sleep(0.05)
            await asyncio.sleep(0.5)  # The socket file exists before the server listens on it.
            yield
        finally:
            process.kill()


async def poisson_load(params, rng, request):
    """Starts `request` at Poisson arrival times, regardless of earlier responses. Returns the results."""
    start, offset, tasks = time.monotonic(), 0, []
    while (offset := offset + rng.expovariate(params["rate"])) < params["duration"]:
        await asyncio.sleep(start + offset - time.monotonic())
        tasks.append(asyncio.create_task(request()))
    return await asyncio.wait_for(asyncio.gather(*tasks), 30)


class Backend:
    """An HTTP server that handles one request at a time. `health` is "healthy", "slow", "dead" or "hung"."""

    def __init__(self, health, rng):
        self.health, self.rng, self.requests, self.busy_until = health, rng, 0, 0

    async def start(self, stack):
        """Returns the port. A dead backend reserves its port without listening, so the kernel refuses connections."""
        listener = stack.enter_context(socket.socket())
        listener.bind((HOST, 0))
        if self.health != "dead":
            await stack.enter_async_context(await asyncio.start_server(self.handle, sock=listener))
        return listener.getsockname()[1]

    async def handle(self, reader, writer):
        with contextlib.closing(writer), contextlib.suppress(ConnectionError, asyncio.IncompleteReadError):
            while await reader.readuntil(b"\r\n\r\n"):
                self.requests += 1
                if self.health == "hung":
                    continue
                service_time = self.rng.uniform(HAPROXY["fastest"], HAPROXY["slowest"])
                service_time *= HAPROXY["slowdown"] if self.health == "slow" else 1
                # Absolute completion times keep a late timer from delaying the rest of the queue.
                now = time.monotonic()
                self.busy_until = max(self.busy_until, now) + service_time
                await asyncio.sleep(self.busy_until - now)
                writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")


async def http_get(address, idle_connections):
    """Returns the latency of a request in milliseconds, or `None` if the status is not 200."""
    start = time.monotonic()
    reader, writer = idle_connections.pop() if idle_connections else await asyncio.open_connection(*address)
    writer.write(b"GET / HTTP/1.1\r\nHost: web\r\n\r\n")
    header = await reader.readuntil(b"\r\n\r\n")
    if header.split()[1] != b"200":
        writer.close()
        return None
    idle_connections.append((reader, writer))
    return (time.monotonic() - start) * 1000


async def count_retries(control_socket):
    """Returns the number of retries in HAProxy's statistics. Either all of them or none must be redispatches."""
    reader, writer = await asyncio.open_unix_connection(control_socket)
    with contextlib.closing(writer):
        writer.write(b"show stat\n")
        rows = csv.DictReader((await reader.read()).decode().splitlines())
    # A redispatch counts only in `wredis` after a connection failure, but in both columns after a response timeout.
    return sum(max(int(row["wretr"]), int(row["wredis"])) for row in rows if row["svname"] == "BACKEND")


async def haproxy(variant, health, directives, metrics, replicas=3):
    """Measures HAProxy with additional `directives`. The first backend has the given `health`."""
    title = f"{health.capitalize()} backend, " + ", ".join(f"`{it}`" for it in directives)
    healths = [health] + ["healthy"] * (replicas - 1)
    backends = [Backend(it, random.Random(f"{variant} {index}")) for index, it in enumerate(healths)]
    async with contextlib.AsyncExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        config, control_socket = directory / "haproxy.cfg", directory / "socket"
        frontend = stack.enter_context(socket.create_server((HOST, 0)))
        lines = ["global", "nbthread 1", "maxconn 400", f"stats socket {control_socket}"]
        lines += ["defaults", "mode http", "http-reuse always", "balance roundrobin", "retries 0"]
        lines += ["timeout connect 5s", "timeout client 5m", "timeout server 15s"]
        lines += ["listen web", f"bind fd@{frontend.fileno()}", *directives]
        lines += [f"server web{index} {HOST}:{await it.start(stack)}" for index, it in enumerate(backends)]
        config.write_text("\n".join(lines) + "\n")
        command = [find_program("haproxy"), "-db", "-f", config]
        async with run_server(command, control_socket, pass_fds=[frontend.fileno()]):
            request = functools.partial(http_get, frontend.getsockname(), [])
            responses = await poisson_load(HAPROXY, random.Random(variant), request)
            retries = await count_retries(control_socket)
    latencies = sorted(it for it in responses if it is not None)
    measured = {
        SUCCESS: len(latencies) / len(responses),
        ATTEMPTS: 1 + retries / len(responses),
        SHARE: backends[0].requests / len(responses),
        MEAN: statistics.mean(latencies),
        P50: latencies[math.ceil(0.5 * len(latencies)) - 1],
        P90: latencies[math.ceil(0.9 * len(latencies)) - 1],
    }
    columns = ["success_ratio", "attempts_per_call", "call_latency", "served(web.0)"]
    arguments = sweep_arguments("haproxy", variant, HAPROXY, columns)
    return Result(title, {metric: measured[metric] for metric in metrics}, arguments)


def redis_command(connection, command):
    """Executes an inline command. Returns the reply as a string, or `None` for a missing key."""
    connection.write(f"{command}\r\n".encode())
    connection.flush()
    line = connection.readline().decode().rstrip()
    if not line or line.startswith("-"):
        raise RuntimeError(f"Redis failed: {line or 'connection closed'}")
    if line == "$-1":
        return None
    return connection.read(int(line[1:]) + 2).decode() if line.startswith("$") else line[1:]


async def redis(entries=None, policy="allkeys-lru", samples=5, ttl=None):
    """Measures a cache-aside client of Redis, with memory for approximately `entries` or with a `ttl` in seconds."""
    rng = random.Random(f"{entries} {policy} {samples}")
    keys = range(1, REDIS["keys"] + 1)
    weights = list(itertools.accumulate(key ** -REDIS["exponent"] for key in keys))
    # Large values keep the number of entries stable when the size of Redis's other allocations changes.
    value, entry_bytes = "x" * 4000, 4200

    async def lookup():
        [key] = rng.choices(keys, cum_weights=weights)
        is_hit = execute(f"GET {key}") is not None
        if not is_hit:
            await asyncio.sleep(REDIS["miss"])
            execute(f"SET {key} {value}" + (f" EX {ttl}" if ttl else ""))
        return is_hit

    async with contextlib.AsyncExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        path = directory / "socket"
        command = [find_program("redis-server"), "--port", "0", "--unixsocket", path, "--save", ""]
        command += ["--maxmemory-policy", policy, "--maxmemory-samples", str(samples)]
        await stack.enter_async_context(run_server(command, path, cwd=directory))
        # Redis responds immediately, so blocking calls do not delay the load, and they need less CPU time.
        client = stack.enter_context(socket.socket(socket.AF_UNIX))
        client.connect(str(path))
        execute = functools.partial(redis_command, stack.enter_context(client.makefile("rwb")))
        if entries:
            used = int(re.search(r"used_memory:(\d+)", execute("INFO memory"))[1])
            execute(f"CONFIG SET maxmemory {used + entries * entry_bytes}")
        hit_ratio = statistics.fmean(await poisson_load(REDIS, rng, lookup))
        size = int(execute("DBSIZE"))
    if ttl:
        title = f"`SET .. EX {ttl}`, no eviction"
        arguments = sweep_arguments("redis-lru", "ttl", REDIS, ["hit_ratio(cache)"])
        arguments.append(f'--set=services.api.on.get.Cached.ttl="{ttl}s"')
    else:
        title = f"`{policy}`, {size} entries" + f", `maxmemory-samples {samples}`" * (policy == "allkeys-lru")
        arguments = sweep_arguments("redis-lru", None, REDIS | {"entries": size}, ["hit_ratio(cache)"])
    return Result(title, {HITS: hit_ratio}, arguments, is_control=policy != "allkeys-lru")


async def measure_haproxy():
    redispatch = ["retries 2", "option redispatch 1"]
    timeout = ["timeout server 500ms", *redispatch]
    return await asyncio.gather(
        haproxy(None, "slow", ["balance roundrobin"], [SHARE, MEAN, P50, P90]),
        haproxy("leastconn", "slow", ["balance leastconn"], [SHARE, MEAN, P50, P90]),
        haproxy("dead", "dead", ["balance roundrobin"], [SUCCESS]),
        haproxy("dead-leastconn", "dead", ["balance leastconn"], [SUCCESS]),
        haproxy("dead-retries", "dead", ["retries 2"], [SUCCESS, ATTEMPTS]),
        haproxy("dead-redispatch", "dead", redispatch, [SUCCESS, ATTEMPTS, MEAN]),
        haproxy("hung", "hung", timeout, [SUCCESS, ATTEMPTS]),
        haproxy("hung-retry-on", "hung", [*timeout, "retry-on conn-failure response-timeout"], [SUCCESS, ATTEMPTS, MEAN, P90]),
        haproxy("maxconn", "healthy", ["default-server maxconn 1", "timeout queue 50ms"], [SUCCESS, MEAN], replicas=1),
    )


async def measure_redis():
    lru = [redis(entries, samples=samples) for entries in (500, 2000) for samples in (5, 10)]
    return await asyncio.gather(*lru, redis(ttl=5), redis(500, policy="allkeys-random"))


@functools.cache
def simulate(stormglass, *arguments):
    """Returns the rows of a sweep over `SEEDS` seeds. The scenario's assertions hold only for its default parameters."""
    with tempfile.TemporaryDirectory() as directory:
        command = [stormglass, "sweep", *arguments, "--set=expect=[]", f"--seeds={SEEDS}", f"--runs-dir={directory}"]
        output = subprocess.run([*command, "--json", "--quiet"], stdout=subprocess.PIPE, check=True).stdout
        rows = Path(json.loads(output)["saved"], "runs.jsonl").read_text()
    return [json.loads(row) for row in rows.splitlines()]


def compare(result, runs):
    """Prints a table row for each metric of a result. Returns the number of unexpected outcomes."""
    failures, title = 0, result.title
    for metric, measured in result.measured.items():
        samples = [METRICS[metric](run) for run in runs]
        predicted = statistics.mean(samples)
        tolerance = max(DEVIATIONS * statistics.stdev(samples) * math.sqrt(1 + 1 / len(samples)), RATIO_RESOLUTION)
        overhead, digits = (OVERHEAD_MS, 1) if metric in (MEAN, P50, P90) else (0, 3)
        low, high = predicted - tolerance, predicted + tolerance + overhead
        agrees = low <= measured <= high
        verdict = ("agrees" if agrees else "differs") + " (control)" * result.is_control
        if agrees == result.is_control:
            failures, verdict = failures + 1, f"**{verdict}**"
        values = f"{predicted:.{digits}f} | {measured:.{digits}f} | {low:.{digits}f} to {high:.{digits}f}"
        print(f"| {title} | {metric} | {values} | {verdict} |", flush=True)
        title = ""
    return failures


def main():
    suites = {"haproxy": measure_haproxy, "redis-server": measure_redis}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("stormglass", help="path of the stormglass binary")
    parser.add_argument("--only", choices=suites, help="run only the experiments with this program")
    options = parser.parse_args()
    stormglass = find_program(options.stormglass)
    programs = {name: find_program(name) for name in suites if options.only in (None, name)}
    gc.disable()  # Garbage collection pauses would distort the latencies.
    failures = 0
    for name, path in programs.items():
        print(subprocess.check_output([path, "-v"], text=True).splitlines()[0], flush=True)
        # The simulations start after the measurements, so that they do not compete for the CPU.
        results = asyncio.run(suites[name]())
        print("\n| Experiment | Metric | Predicted | Measured | Accepted range | Result |\n" + "| --- " * 6 + "|")
        failures += sum(compare(result, simulate(stormglass, *result.arguments)) for result in results)
        print()
    if failures:
        sys.exit(f"error: {failures} unexpected results, shown in bold")


if __name__ == "__main__":
    main()
