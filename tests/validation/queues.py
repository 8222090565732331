"""Compares the model of rates and queues with plain UDP and TCP sockets behind Linux rate limits.

Usage: unshare --map-root-user --net python3 queues.py STORMGLASS

Each host is a network namespace. The senders are attached to one router, and the receivers to another, and a token bucket (tc-tbf)
limits each uplink, each downlink and the edge between the routers. Prints a Markdown table, and exits with status 1 if the
simulated time of the last delivery is off by more than 20%.
"""

import ctypes
import json
import os
import selectors
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from dataclasses import dataclass
from pathlib import Path

TOLERANCE, REPEATS, PORT, CLONE_NEWNET = 0.2, 3, 9000, 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)


@dataclass
class Experiment:
    """Every sender sends `count` messages of `size` bytes to every receiver. Rates are in kbit/s, and `None` is unlimited."""

    title: str
    transport: str
    uplinks: list
    downlinks: list
    size: int
    count: int = 1
    edge: int | None = None

    @property
    def queue_bytes(self):
        """UDP does not retransmit, so its queues in the network must hold everything."""
        return 2_000_000 if self.transport == "UDP" else 65_536


EXPERIMENTS = [
    Experiment("Fan-out: 10 kB to 100 peers", "UDP", [10_000], [None] * 10, 10_000, count=10),
    Experiment("Fan-out: 10 kB to 100 peers", "TCP", [10_000], [None] * 10, 10_000, count=10),
    Experiment("1,000 messages of 20 B", "UDP", [400], [None], 20, count=1000),
    Experiment("Incast: 50 kB from 16 peers", "UDP", [100_000] * 16, [5_000], 50_000),
    Experiment("Incast: 200 kB from 8 peers", "TCP", [100_000] * 8, [5_000], 200_000),
    Experiment("Shared edge: four flows of 50 kB", "UDP", [None] * 2, [None] * 2, 50_000, edge=1_000),
    Experiment("Shared edge: four flows of 300 kB", "TCP", [None] * 2, [None] * 2, 300_000, edge=4_000),
    Experiment("Unequal senders: 2, 10 and 50 Mbit/s", "UDP", [2_000, 10_000, 50_000], [8_000], 30_000, count=10),
    Experiment("Unequal receivers: 2, 10 and 50 Mbit/s", "TCP", [20_000], [2_000, 10_000, 50_000], 500_000),
    Experiment("One datagram of 60 kB through three queues", "UDP", [500], [500], 60_000, edge=500),
    Experiment("One transfer of 2 MB through three queues", "TCP", [10_000], [10_000], 2_000_000, edge=8_000),
]


def new_namespace():
    if LIBC.unshare(CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "cannot create a network namespace")
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY)


def enter(namespace, script=None):
    """Moves this thread into a namespace, and runs a shell script there."""
    if LIBC.setns(namespace, CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "cannot enter a network namespace")
    if script:
        subprocess.run(["sh", "-ec", script], check=True)


def connect(subnet, near, far, rates, queues):
    """Joins two namespaces. `near` gets the address 10.0.SUBNET.1, and its default route leads to `far`."""
    device = f"veth{subnet}"
    enter(near, f"ip link add {device} type veth peer name {device} netns /proc/{os.getpid()}/fd/{far}")
    for end, namespace, rate, queue in zip([1, 2], [near, far], rates, queues):
        script = f"ip link set {device} address 02:00:00:00:{subnet:02x}:0{end} up; ip address add 10.0.{subnet}.{end}/24 dev {device}"
        script += f"; ip neighbor add 10.0.{subnet}.{3 - end} lladdr 02:00:00:00:{subnet:02x}:0{3 - end} dev {device}"
        if rate:
            script += f"; tc qdisc add dev {device} root tbf rate {rate}kbit burst 1600 limit {queue}"
        enter(namespace, script)
    enter(near, f"ip route add default via 10.0.{subnet}.2")


def build_network(it):
    """Returns the namespaces of the senders, and those of the receivers with their addresses."""
    routers = [new_namespace(), new_namespace()]
    for router in routers:
        enter(router, "echo 1 >/proc/sys/net/ipv4/ip_forward")
    connect(0, *routers, [it.edge, None], [it.queue_bytes] * 2)
    enter(routers[1], "ip route add default via 10.0.0.1")
    senders, receivers = [], []
    for subnet, rate in enumerate(it.uplinks, 1):
        senders.append(new_namespace())
        # A host's own queue has 1,000 packets, as in Linux by default. A full socket buffer blocks the sender before that.
        connect(subnet, senders[-1], routers[0], [rate, None], [1_514_000] * 2)
    for subnet, rate in enumerate(it.downlinks, 101):
        receivers.append((new_namespace(), (f"10.0.{subnet}.1", PORT)))
        connect(subnet, receivers[-1][0], routers[1], [None, rate], [it.queue_bytes] * 2)
    return senders, receivers


def measure(it):
    """Returns the time in seconds until the receivers have all bytes."""
    senders, receivers = build_network(it)
    kind = socket.SOCK_STREAM if it.transport == "TCP" else socket.SOCK_DGRAM
    selector, servers, threads = selectors.DefaultSelector(), [], []
    for namespace, address in receivers:
        enter(namespace)
        servers.append(socket.socket(type=kind))
        servers[-1].bind(address)
        if it.transport == "TCP":
            servers[-1].listen()
        else:
            servers[-1].setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 22)
            selector.register(servers[-1], selectors.EVENT_READ)
    for namespace in senders:
        enter(namespace)
        for server in servers:
            client = socket.socket(type=kind)
            if it.transport == "TCP":  # The default differs between kernels, and the models use Reno.
                client.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"reno")
            client.connect(server.getsockname())
            if it.transport == "TCP":
                selector.register(server.accept()[0], selectors.EVENT_READ)
            threads.append((client, threading.Thread(target=send, args=(client, it))))
    start = time.monotonic()
    for _, thread in threads:
        thread.start()
    missing = len(threads) * it.count * it.size
    while missing > 0:
        ready = selector.select(10)
        if not ready:
            raise RuntimeError(f"{it.title}: {missing} bytes did not arrive")
        missing -= sum(len(key.fileobj.recv(1 << 20)) for key, _ in ready)
    return time.monotonic() - start


def send(client, it):
    for _ in range(it.count):
        client.sendall(bytes(it.size))


def simulate(it, links):
    """Returns the time in seconds of the last delivery. Nodes 0 and 1 are the routers."""
    senders = range(2, 2 + len(it.uplinks))
    receivers = range(senders.stop, senders.stop + len(it.downlinks))
    edges = ["0 1", *(f"{node} 0" for node in senders), *(f"{node} 1" for node in receivers)]
    queue = f'queue: "{it.queue_bytes}B"'
    hosts = [f'(node: {node}, uplink: "{rate}kbit/s")' for node, rate in zip(senders, it.uplinks) if rate]
    hosts += [f'(node: {node}, downlink: "{rate}kbit/s", {queue})' for node, rate in zip(receivers, it.downlinks) if rate]
    between = f'(from: 0, to: 1, bandwidth: "{it.edge}kbit/s", {queue})' if it.edge else ""
    workload = [f'(at: "0s", node: {list(senders)}, size: "{it.size}B", every: "1ns", count: {it.count}, do: Send({to}, "m"))' for to in receivers]
    scenario = f"""Scenario(name: "queues", topology: File("edges.txt"), routing: ShortestPath, protocol: FairLossLink, links: {links},
        network: (latency: "20us", hosts: [{", ".join(hosts)}], between: [{between}]), workload: [{", ".join(workload)}],
        expect: ["indications == {len(senders) * len(receivers) * it.count}"])"""
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "edges.txt").write_text("\n".join(edges))
        Path(directory, "queues.ron").write_text(scenario)
        subprocess.run([STORMGLASS, "run", "queues.ron"], cwd=directory, check=True, stdout=subprocess.DEVNULL)
        trace = subprocess.check_output([STORMGLASS, "export", "latest", "--all", "--to", "jsonl", "-o", "-"], cwd=directory)
    events = map(json.loads, trace.splitlines())
    return max(event["t"] for event in events if event.get("kind") == "output") / 1e9


def main():
    print("| Experiment | Sockets | Linux | Links | Stormglass | Difference |\n| --- | --- | --: | --- | --: | --: |")
    errors = []
    for it in EXPERIMENTS:
        measured = statistics.median(measure(it) for _ in range(REPEATS))
        for links in ["FairLoss"] if it.transport == "UDP" else ["Reliable", "Tcp"]:
            simulated = simulate(it, links)
            errors.append(simulated / measured - 1)
            print(f"| {it.title} | {it.transport} | {measured:.2f} s | `{links}` | {simulated:.2f} s | {errors[-1]:+.0%} |", flush=True)
    return max(map(abs, errors)) > TOLERANCE


if __name__ == "__main__":
    STORMGLASS = str(Path(sys.argv[1]).resolve())
    sys.exit(main())
