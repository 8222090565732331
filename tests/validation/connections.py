"""Compares the models of TCP and HTTP/2 with Linux, Node.js (nghttp2) and the Mathis formula.

Usage: unshare --map-root-user --net python3 connections.py STORMGLASS

The client and the server are in separate network namespaces. A relay between two TUN devices adds the delay, the loss and the
bottleneck, because not every kernel has netem. Prints a Markdown table, and exits with status 1 if a model is off by more than 25%.
"""

import fcntl
import heapq
import json
import math
import os
import random
import select
import statistics
import struct
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

ENDPOINTS = str(Path(__file__).with_suffix(".js"))
TOLERANCE, SEEDS, MSS = 0.25, 10, 1460
TUNSETIFF, IFF_TUN_NO_PI = 0x400454CA, 0x1001


@dataclass
class Experiment:
    """One transfer on a new connection. If `ping_at_ms` is set, the result is the latency of a small call at that time."""

    title: str
    rtt_ms: int
    download: int
    upload: int = 0
    mbit: int = 10
    queue_bytes: int = 65_536
    loss: float = 0
    http: int = 1
    ping_at_ms: int = 0
    repeats: int = 1


EXPERIMENTS = [
    Experiment("Slow start, 60 kB", 200, 60_000, mbit=100),
    # The fourth round queues 60 kB. With the default queue, the relay's jitter would decide whether Linux loses packets.
    Experiment("Slow start, 300 kB", 200, 300_000, mbit=100, queue_bytes=262_144),
    Experiment("Bottleneck, 5 MB", 2, 5_000_000),
    Experiment("Bottleneck, 5 MB", 40, 5_000_000),
    Experiment("0.5% loss, 8 MB", 20, 8_000_000, mbit=100, loss=0.005, repeats=3),
    Experiment("2% loss, 3 MB", 20, 3_000_000, mbit=100, loss=0.02, repeats=3),
    Experiment("HTTP/2 download, 2 MB", 10, 2_000_000, http=2),
    Experiment("HTTP/2 upload, 2 MB", 10, 0, upload=2_000_000, http=2),
    Experiment("HTTP/2 small call behind a download", 10, 3_000_000, mbit=2, http=2, ping_at_ms=1000, repeats=5),
]


def add_device(name, pid, address, peer):
    """Creates a TUN device in the namespace of a process, and returns its file descriptor."""
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH", name.encode(), IFF_TUN_NO_PI))
    subprocess.run(["ip", "link", "set", name, "netns", str(pid)], check=True)
    script = f"""ip address add {address} dev {name}; ip link set {name} up; ip route add {peer} dev {name} congctl reno
        cd /proc/sys/net/ipv4; echo 1 >tcp_no_metrics_save; echo reno >tcp_congestion_control"""
    subprocess.run(["nsenter", f"--net=/proc/{pid}/ns/net", "sh", "-ec", script], check=True)
    return device


def measure(it, devices, repeat):
    """Relays packets until the client exits, and returns its result in seconds."""
    ping_at = it.ping_at_ms and it.ping_at_ms + 27 * repeat
    client = subprocess.Popen(["node", ENDPOINTS, *map(str, [it.http, it.download, it.upload, ping_at])], stdout=subprocess.PIPE)
    rng, in_flight, busy_until, rate = random.Random(repeat), [], [0, 0], it.mbit * 125_000
    while client.poll() is None or in_flight:
        wait = max(0, in_flight[0][0] - time.monotonic()) if in_flight else 0.01
        for device in select.select(devices, [], [], wait)[0]:
            side, packet, now = devices.index(device), os.read(device, 2048), time.monotonic()
            if (busy_until[side] - now) * rate < it.queue_bytes and rng.random() >= it.loss:
                busy_until[side] = max(now, busy_until[side]) + len(packet) / rate
                heapq.heappush(in_flight, (busy_until[side] + it.rtt_ms / 2000, devices[1 - side], packet))
        while in_flight and in_flight[0][0] <= time.monotonic():
            os.write(*heapq.heappop(in_flight)[1:])
    return float(client.stdout.read())


def predict(it, seed):
    """Returns the simulated result in seconds."""
    mode = "Multiplexed" if it.http == 2 else "OneAtATime"
    ping = f'(at: "{it.ping_at_ms + 13 * seed}ms", do: Call("web.ping"))' if it.ping_at_ms else ""
    scenario = f"""Scenario(name: "transfer", seed: {seed}, trace: Off, expect: ["min(call_latency) > 0s"],
        network: (latency: Fixed("{it.rtt_ms * 500}us"), bandwidth: "{it.mbit}Mbit/s", queue: "{it.queue_bytes}B", loss: {it.loss}),
        services: {{
            "client": (calls: {{"web": [Timeout("1min"), Pool(size: 1, mode: {mode})]}}),
            "web": (on: {{"get": [Body("{it.download}B")], "ping": []}}),
        }},
        workload: [(at: "0s", do: Call(endpoint: "web.get", size: "{it.upload}B")), {ping}])"""
    with tempfile.TemporaryDirectory() as directory:
        output = subprocess.check_output([sys.argv[1], "run", "-", "--json", "--runs-dir", directory], input=scenario, text=True)
    return json.loads(output)["runs"][0]["metrics"]["call_latency_ns"]["min"] / 1e9


def main():
    server = subprocess.Popen(["unshare", "--net", "node", ENDPOINTS, "serve"], stdout=subprocess.PIPE)
    try:
        server.stdout.readline()
        devices = [add_device("client", os.getpid(), "10.0.0.1", "10.0.0.2"), add_device("server", server.pid, "10.0.0.2", "10.0.0.1")]
        print("| Experiment | RTT | Mbit/s | Reference | Time | Stormglass | Difference |\n| --- | --: | --: | --- | --: | --: | --: |")
        errors = []
        for it in EXPERIMENTS:
            references = {"Linux": statistics.mean(measure(it, devices, repeat) for repeat in range(it.repeats))}
            if it.loss:  # Mathis, Semke, Mahdavi and Ott 1997, equation 3
                references["Mathis"] = it.download / MSS * it.rtt_ms / 1000 / math.sqrt(1.5 / it.loss)
            predicted = statistics.mean(predict(it, seed) for seed in range(SEEDS if it.repeats > 1 else 1))
            for name, seconds in references.items():
                errors.append(predicted / seconds - 1)
                print(f"| {it.title} | {it.rtt_ms} ms | {it.mbit} | {name} | {seconds:.2f} s | {predicted:.2f} s | {errors[-1]:+.0%} |", flush=True)
        return max(map(abs, errors)) > TOLERANCE
    finally:
        server.kill()


if __name__ == "__main__":
    sys.exit(main())
