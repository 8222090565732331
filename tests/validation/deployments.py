"""Deploys `udp node` on several hosts under real faults, and checks the results of `udp collect`.

Usage: unshare --map-root-user --net python3 deployments.py STORMGLASS [TRIAL...]

Each host is a network namespace behind one router. Exits with status 1 if a trial fails. The default is all trials but `soak`.

  faults   Compares the verdicts under outages, SIGSTOP, a late start and a kill of all nodes with those of a simulation
  loss     Checks that random loss on five hosts never lets a late delivery pass
  mtu      Checks that datagrams which are too long are reported, and excuse nothing
  hosts    Unplugs most hosts of a subnet, and checks that the others meet their deadlines; also starts hosts by their names
  syncs    Counts the syncs of an RPC server for 100 waiting calls
  commits  Kills an RPC server and a node of a logged multicast at each stage of a commit
  kills    Kills Raft nodes 200 times under load, and checks from their output that no committed command is lost
  soak     Multicasts for 30 minutes, and checks the memory of the nodes and the cost of `udp collect`
"""

import ctypes
import json
import os
import random
import re
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from contextlib import contextmanager
from pathlib import Path

NODES, CLONE_NEWNET = range(3), 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)
STORMGLASS = str(Path(sys.argv[1]).resolve()) if len(sys.argv) > 1 else sys.exit(__doc__)

OUTPUT_CHAIN = "nft add table ip t; nft add chain ip t output '{ type filter hook output priority 0; }'"
MULTICASTS = """
    workload: [(every: {every}, at: 125ms, until: {until}s, node: All, do: Multicast("m"))],
    expect: ["eventually agreement within 2s", "eventually validity within 2s", "always no_duplication", "always no_creation"]"""
RAFT = """protocol: Raft,
    workload: [(every: 50ms, at: 525ms, until: {until}s, node: All, do: Append("c"))],
    expect: ["eventually no_lost_command within 2s", "eventually log_convergence within 2s", "always log_agreement",
        "always election_safety", "always committed_by_majority"]"""
# The fields of each scenario, and its verdict.
PROTOCOLS = {
    # The power fails between two multicasts. Crash-stop nodes would lose one that is in progress.
    "multicast": ("protocol: EagerMulticast," + MULTICASTS.format(every="200ms", until=7), "pass"),
    "rpc": (
        """protocol: RetryRpc(timeout: 100ms, retries: 50, backoff: Exponential(max: 200ms)),
        workload: [(clients: 2, think: 20ms, until: 7s, node: [1, 2], do: Call(Add(1)))],
        expect: ["always at_most_once_effect", "always linearizability", "eventually every_call_answered within 2s"]""",
        "pass",
    ),
    "raft": (RAFT.format(until=7), "pass"),
    "planted bug": ('protocol: Python("late.py"), links: Reliable,' + MULTICASTS.format(every="200ms", until=7), "fail"),
}
# A namespace cannot lower `net.core.wmem_max` to its usual value, so this library limits the requests instead.
BUFFER_LIMIT = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <sys/socket.h>
int setsockopt(int socket, int level, int name, const void *value, socklen_t length) {
    static const int usual = 212992;
    __typeof__(setsockopt) *next = dlsym(RTLD_NEXT, "setsockopt");
    return next(socket, level, name, level == SOL_SOCKET && name == SO_SNDBUF ? &usual : value, length);
}
"""
LATE_NODE = '''
from stormglass import Multicast


class Late(Multicast):
    """Misses a deadline of two seconds, but loses no message."""

    delay = 2.5
    heartbeat = 0.0

    def start(self):
        if self.heartbeat:
            self.every(self.heartbeat, self.beat)

    def beat(self):
        self.send(self.peers, "beat")

    def on_beat(self, sender):
        pass

    def multicast(self, payload):
        self.send(self.nodes, "data", payload=payload)

    def on_data(self, sender, payload):
        self.after(self.delay if self.id == 1 else 0.001, self.hand_over, sender, payload)

    def hand_over(self, sender, payload):
        self.deliver(sender, payload)
'''
LOGGED_NODE = '''
from stormglass import Multicast


class Logged(Multicast):
    """Logs each message when it delivers it, and never delivers it again. Node 0 must not crash."""

    def start(self):
        self.unconfirmed = set()
        self.every(0.1, self.repeat)

    def multicast(self, payload):
        self.unconfirmed |= {(node, payload) for node in self.nodes}

    def repeat(self):
        for node, payload in sorted(self.unconfirmed):
            self.send(node, "data", payload=payload)

    def on_data(self, sender, payload):
        if payload not in self.disk:
            self.disk[payload] = True
            self.deliver(sender, payload)
        self.send(sender, "confirm", payload=payload)

    def on_confirm(self, sender, payload):
        self.unconfirmed.discard((sender, payload))
'''


def enter(namespace, script=None):
    """Moves this thread into a namespace, and runs a shell script there."""
    if LIBC.setns(namespace, CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "cannot enter a network namespace")
    if script:
        subprocess.run(["sh", "-ec", script], check=True)


def new_namespace():
    if LIBC.unshare(CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "cannot create a network namespace")
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY)


class Cluster:
    """Hosts behind a router, and a directory with a scenario and keys."""

    def __init__(self, directory, mtu, nodes, is_subnet):
        self.directory = Path(directory)
        self.processes = {}
        self.time_zero = None
        self.router = new_namespace()
        self.hosts = [new_namespace() for _ in range(nodes)]
        enter(self.router, "echo 1 >/proc/sys/net/ipv4/ip_forward; nft add table ip t")
        self.firewall("add chain ip t forward '{ type filter hook forward priority 0; }'")
        if is_subnet:
            enter(self.router, "ip link add bridge0 up type bridge")
        for node, host in enumerate(self.hosts):
            peer = f"peer name eth mtu {mtu} netns /proc/{os.getpid()}/fd/{host}"
            enter(self.router, f"ip link add r{node} mtu {mtu} up type veth {peer}; ip addr add 10.0.{node}.1/24 dev r{node}")
            enter(host, f"ip addr add 10.0.{node}.2/24 dev eth; ip link set eth up; ip route add default via 10.0.{node}.1")
            if is_subnet:
                enter(self.router, f"ip link set r{node} master bridge0")
                enter(host, "ip route add 10.0.0.0/16 dev eth; ip link set lo up")
        self.run("udp", "keygen", "keys", "-n", str(nodes))
        peers = self.directory / "keys/peers.ron"
        peers.write_text(re.sub(r"127\.0\.0\.1:4100(\d)", r"10.0.\1.2:7000", peers.read_text()))

    def firewall(self, command):
        enter(self.router, f"nft {command}")

    def start(self, node, *options, launcher=()):
        enter(self.hosts[node])
        keys = ["--peers", "keys/peers.ron", "--key", f"keys/node-{node}.key"]
        command = [*launcher, STORMGLASS, "udp", "node", "scenario.ron", "--real-network", "--json", "--id", str(node), *keys, *options]
        with open(self.directory / f"{node}.out", "a") as out, open(self.directory / f"{node}.log", "a") as log:
            self.processes[node] = subprocess.Popen(command, cwd=self.directory, stdin=subprocess.DEVNULL, stdout=out, stderr=log)

    def start_all(self):
        for node in range(len(self.hosts)):
            self.start(node, "--fresh")
        self.wait_for_start()

    def wait_for_start(self):
        """Waits until node 0 has created its recording, shortly before time zero."""
        while not (self.directory / "runs/node/n0-0.recording").exists():
            assert self.processes[0].poll() is None, (self.directory / "0.log").read_text()
            time.sleep(0.01)
        self.time_zero = time.monotonic() + 0.1

    def wait_until(self, seconds):
        time.sleep(max(0, self.time_zero + seconds - time.monotonic()))

    def kill(self, nodes):
        for node in nodes:
            self.processes[node].kill()
        for node in nodes:
            self.processes[node].wait()

    def run(self, *arguments):
        """Runs a command, and returns its output and its resource usage."""
        process = subprocess.Popen([STORMGLASS, *arguments], cwd=self.directory, stdout=subprocess.PIPE, text=True)
        output = process.stdout.read()
        return output, os.wait4(process.pid, 0)[2]

    def report(self, *arguments):
        """Runs a command, and returns its JSON report, with the text under `text` and the resource usage under `usage`."""
        output, usage = self.run(*arguments, "--json", "--quiet")
        return {**json.loads(output)["runs"][0], "text": self.run(*arguments, "--quiet")[0], "usage": usage}

    def collect(self):
        """Waits for the nodes to finish, and checks the run."""
        for node, process in self.processes.items():
            assert process.wait() in (0, 128 + signal.SIGTERM), (self.directory / f"{node}.log").read_text()
        return self.report("udp", "collect", "runs/node", "--allow-programs")


@contextmanager
def deploy(fields, seconds, mtu=1500, nodes=len(NODES), is_subnet=False):
    with tempfile.TemporaryDirectory() as directory:
        scenario = f'Scenario(name: "deployed", nodes: {nodes}, {fields}, stop: (at: {seconds}s))'
        Path(directory, "scenario.ron").write_text(scenario)
        Path(directory, "late.py").write_text(LATE_NODE)
        Path(directory, "logged.py").write_text(LOGGED_NODE)
        cluster = Cluster(directory, mtu, nodes, is_subnet)
        try:
            yield cluster
        finally:
            cluster.kill(cluster.processes)


def partition(cluster):
    cluster.start_all()
    cluster.wait_until(1)
    cluster.firewall("add rule ip t forward iifname r2 drop")
    cluster.firewall("add rule ip t forward oifname r2 drop")
    cluster.wait_until(4)
    cluster.firewall("flush chain ip t forward")


def local_outage(cluster, begin, end):
    cluster.start_all()
    cluster.wait_until(1)
    enter(cluster.hosts[2], begin)
    cluster.wait_until(4)
    enter(cluster.hosts[2], end)


def interface_down(cluster):
    local_outage(cluster, "ip link set eth down", "ip link set eth up; ip route add default via 10.0.2.1")


def route_gone(cluster):
    local_outage(cluster, "ip route del default", "ip route add default via 10.0.2.1")


def own_firewall(cluster):
    local_outage(cluster, f"{OUTPUT_CHAIN}; nft add rule ip t output drop", "nft delete table ip t")


def suspension(cluster):
    cluster.start_all()
    cluster.wait_until(1)
    cluster.processes[2].send_signal(signal.SIGSTOP)
    cluster.wait_until(4)
    cluster.processes[2].send_signal(signal.SIGCONT)


def late_start(cluster):
    cluster.start(1, "--fresh")
    cluster.start(0, "--fresh", "--start-time", "0s")
    cluster.wait_for_start()
    cluster.wait_until(3)
    cluster.start(2, "--fresh")


def power_failure(cluster):
    cluster.start_all()
    cluster.wait_until(2)
    cluster.kill(NODES)
    cluster.wait_until(3)
    for node in NODES:
        cluster.start(node)


# Each real fault, its equivalent in a simulation, and the kind of note that must name it.
FAULTS = [
    (partition, "Isolate(node: 2, at: 1s, until: 4s)", "outage"),
    (interface_down, "Isolate(node: 2, at: 1s, until: 4s)", "outage"),
    (route_gone, "OneWay(from: 2, to: [0, 1], at: 1s, until: 4s)", "outage"),
    (own_firewall, "OneWay(from: 2, to: [0, 1], at: 1s, until: 4s)", "outage"),
    (suspension, "Pause(node: 2, at: 1s, until: 4s)", "suspended"),
    (late_start, "Pause(node: 2, at: 0s, until: 3s)", "late_start"),
    (power_failure, "Crash(node: All, at: 2s, until: 4s)", "lifecycle"),
]


def has_note(report, kind):
    return any(note["kind"] == kind for note in report["notes"])


def check_fault(protocol, inject, simulated_fault, note):
    fields, expected = PROTOCOLS[protocol]
    with deploy(fields, seconds=11) as cluster:
        inject(cluster)
        real = cluster.collect()
        simulated = cluster.report("run", "scenario.ron", "--set", f"faults=[{simulated_fault}]")
    print(f"| {protocol} | {inject.__name__} | {real['verdict']} | {simulated['verdict']} |", flush=True)
    if real["verdict"] == simulated["verdict"] == expected and has_note(real, note):
        return True
    print(real["text"], simulated["text"], sep="\n")
    return False


def faults():
    print("| Protocol | Fault | Real | Simulated |\n| --- | --- | --- | --- |", flush=True)
    with ProcessPoolExecutor(2) as pool:
        trials = [pool.submit(check_fault, protocol, *fault) for protocol in PROTOCOLS for fault in FAULTS]
    return all([trial.result() for trial in trials])


def check_loss(heartbeat, is_local, percent):
    fields = f"""protocol: Python("late.py", delay: 2.0, heartbeat: {heartbeat}), expect: ["eventually validity within 1s"],
        workload: [(at: 4s, node: 1, do: Multicast("m"))], links: Reliable"""
    with deploy(fields, seconds=9, nodes=5) as cluster:
        cluster.start_all()
        rule = f"numgen random mod 100 lt {percent} drop"
        if is_local:
            for host in cluster.hosts:
                enter(host, f"{OUTPUT_CHAIN}; nft add rule ip t output {rule}")
        else:
            cluster.firewall(f"add rule ip t forward {rule}")
        verdict = cluster.collect()["verdict"]
    print(f"heartbeats every {heartbeat} s, {percent}% loss in the {'hosts' if is_local else 'router'}: {verdict}", flush=True)
    return verdict != "pass"


def loss():
    cases = [(0.1, False, 20), (1.0, False, 20), (0.1, True, 20), (1.0, True, 20), (0.1, True, 60)]
    with ProcessPoolExecutor(2) as pool:
        trials = [pool.submit(check_loss, *case) for case in cases]
    return all([trial.result() for trial in trials])


def check_unplugged(nodes: int, survivors: int) -> bool:
    """Datagrams that wait for ARP must not delay those for the other hosts."""
    fields = """protocol: BestEffortMulticast, expect: ["eventually validity within 500ms"],
        workload: [(at: 2s, every: 10ms, until: 9s, node: 0, do: Multicast("x"))]"""
    with deploy(fields, seconds=12, nodes=nodes, is_subnet=True) as cluster:
        (cluster.directory / "limit.c").write_text(BUFFER_LIMIT)
        subprocess.run(["cc", "-shared", "-fPIC", "-o", "limit.so", "limit.c"], cwd=cluster.directory, check=True)
        for node in range(nodes):
            cluster.start(node, "--fresh", launcher=["env", f"LD_PRELOAD={cluster.directory}/limit.so"])
        cluster.wait_for_start()
        cluster.wait_until(0.7)
        unplugged = range(survivors, nodes)
        cluster.kill(unplugged)
        for node in unplugged:
            del cluster.processes[node]
            enter(cluster.router, f"ip link set r{node} down")
        for node in range(survivors):
            enter(cluster.hosts[node], "ip neigh flush dev eth")
        report = cluster.collect()
    print(f"| {survivors} of {nodes} hosts | {report['verdict']} |", flush=True)
    return report["verdict"] == "pass" and not has_note(report, "outage")


def check_own_names() -> bool:
    """Debian resolves the name of each host to 127.0.1.1 on that host."""
    fields = """protocol: BestEffortMulticast, expect: ["eventually validity within 1s"],
        workload: [(at: 10ms, node: All, do: Multicast("x"))]"""
    with deploy(fields, seconds=2, is_subnet=True) as cluster:
        peers = cluster.directory / "keys/peers.ron"
        peers.write_text(re.sub(r"10\.0\.(\d)\.2", r"host\1", peers.read_text()))
        for node in NODES:
            lines = [f"{'127.0.1.1' if other == node else f'10.0.{other}.2'} host{other}\n" for other in NODES]
            (cluster.directory / f"hosts{node}").write_text("".join(lines))
            script = f'mount --bind hosts{node} /etc/hosts && exec timeout 30 "$@"'
            cluster.start(node, "--fresh", launcher=["unshare", "--mount", "sh", "-c", script, "sh"])
        report = cluster.collect()
    print(f"| own names on loopback | {report['verdict']} |", flush=True)
    return report["verdict"] == "pass"


def hosts() -> bool:
    return all([check_unplugged(5, 2), check_unplugged(9, 3), check_own_names()])


def syncs():
    fields = """protocol: RetryRpc(timeout: 60s), expect: ["eventually every_call_answered within 5s"],
        workload: [(at: 1s, every: 1ms, count: 100, node: 1, do: Call(Add(1)))]"""
    with deploy(fields, seconds=5) as cluster:
        cluster.start_all()
        server, log = cluster.processes[0], cluster.directory / "syncs"
        tracer = subprocess.Popen(["strace", "-qq", "-o", log, "-e", "fsync,fdatasync", "-p", str(server.pid)])
        cluster.wait_until(0.5)
        server.send_signal(signal.SIGSTOP)
        cluster.wait_until(2)
        server.send_signal(signal.SIGCONT)
        cluster.wait_until(4)
        tracer.terminate()
        count = log.read_text().count("sync(")
        verdict = cluster.collect()["verdict"]
    print(f"100 waiting calls took {count} syncs: {verdict}")
    return verdict == "pass" and 0 < count <= 10


def check_commits(fields, victim):
    with deploy(fields, seconds=14) as cluster:
        cluster.start_all()
        # A commit starts with a write, and has two syncs.
        for call, number in [("pwrite64", 1), ("fdatasync", 1), ("fdatasync", 2)] * 2:
            time.sleep(1)
            process = cluster.processes[victim]
            kill = ["-e", f"trace={call}", "-e", f"inject={call}:signal=KILL:when={number}"]
            subprocess.run(["strace", "-qq", "-o", os.devnull, *kill, "-p", str(process.pid)], check=False)
            assert process.wait() == -signal.SIGKILL
            cluster.start(victim)
        report = cluster.collect()
    print(report["text"])
    return report["verdict"] == "pass"


def commits():
    rpc = PROTOCOLS["rpc"][0].replace("until: 7s", "until: 11s")
    logged = """protocol: Python("logged.py"), fault_model: CrashRecovery,
        workload: [(every: 50ms, until: 11s, node: 0, do: Multicast("m"))],
        expect: ["eventually agreement within 2s", "always no_duplication", "always no_creation"]"""
    return all([check_commits(rpc, 0), check_commits(logged, 1)])


def mtu():
    fields = """protocol: BestEffortMulticast, expect: ["eventually validity within 2s"],
        workload: [(at: 100ms, node: 0, size: 100kB, do: Multicast("m"))]"""
    with deploy(fields, seconds=4, mtu=576) as cluster:
        cluster.start_all()
        report = cluster.collect()
    print(report["text"])
    return report["verdict"] == "fail" and report["udp"]["datagram_totals"]["refused"] > 0 and has_note(report, "dropped_by_host")


def read_commits(path):
    """Returns the index and the command of each commit that a node has printed."""
    # A kill can cut a line short.
    outputs = [json.loads(line[line.rfind('{"at_ns"') :]) for line in path.read_text().splitlines() if line.endswith("}")]
    return [(it["value"]["index"], it["value"]["command"]) for it in outputs if it["kind"] == "Committed"]


def kills(count=200):
    rng = random.Random(1)
    fields = RAFT.format(until=3600).replace(', "always committed_by_majority"', "").replace("within 2s", "within 5s")
    with deploy(fields, seconds=3600) as cluster:
        cluster.start_all()
        killed = 0
        while killed < count:
            victims = NODES if rng.random() < 0.05 else [rng.choice(NODES)]
            time.sleep(rng.uniform(0.1, 1.0))
            cluster.kill(victims)
            killed += len(victims)
            for node in victims:
                cluster.start(node)
        # Each node that restarts now prints its whole log again.
        cluster.kill(NODES)
        paths = [cluster.directory / f"{node}.out" for node in NODES]
        acknowledged = {commit for path in paths for commit in read_commits(path)}
        for node, path in enumerate(paths):
            path.unlink()
            cluster.start(node, "--drain", "0s")
        time.sleep(15)
        for process in cluster.processes.values():
            process.terminate()
        report = cluster.collect()
        lost = [len(acknowledged - set(read_commits(path))) for path in paths]
    print(f"{killed} kills, {len(acknowledged)} acknowledged commands; lost at each node: {lost}")
    print(report["text"])
    return len(acknowledged) > count and not any(lost) and all(it["verdict"] != "violated" for it in report["properties"])


def soak(seconds=1800):
    with deploy("protocol: EagerMulticast," + MULTICASTS.format(every="20ms", until=seconds), seconds + 5) as cluster:
        cluster.start_all()
        cluster.firewall("add rule ip t forward numgen random mod 100 lt 2 drop")
        real = cluster.collect()
        simulated = cluster.report("run", "scenario.ron", "--set", "stop.events=1000000000", "--set", "network.loss=0.02")
        growths = []
        for node in NODES:
            readings = map(json.loads, (cluster.directory / f"runs/node/n{node}.metrics.jsonl").read_text().splitlines())
            sizes = [it["memory_bytes"] for it in readings if it["at_ns"] >= 60e9]
            growths.append((max(sizes) - sizes[0]) / 2**20)
    seconds_used = [it["usage"].ru_utime + it["usage"].ru_stime for it in (real, simulated)]
    mebibytes = [it["usage"].ru_maxrss / 1024 for it in (real, simulated)]
    print(real["text"])
    print(f"After the first minute, the nodes grew by at most {max(growths):.1f} MiB.")
    print(f"collect: {seconds_used[0]:.1f} CPU-seconds, {mebibytes[0]:.0f} MiB; run: {seconds_used[1]:.1f}, {mebibytes[1]:.0f} MiB")
    is_cheap = all(used <= 5 * by_simulation for used, by_simulation in (seconds_used, mebibytes))
    return real["verdict"] == simulated["verdict"] == "pass" and max(growths) < 10 and is_cheap


if __name__ == "__main__":
    trials = {it.__name__: it for it in (faults, loss, mtu, hosts, syncs, commits, kills, soak)}
    names = sys.argv[2:] or [name for name in trials if name != "soak"]
    if not set(names) <= set(trials):
        sys.exit(__doc__)
    if failed := [name for name in names if not trials[name]()]:
        sys.exit(f"error: these trials failed: {', '.join(failed)}")
