"""Runs the shards of a search under a real job scheduler, kills one, and merges the results.

Usage: schedulers.py slurm|hyperqueue STORMGLASS

Slurm runs as a one-node cluster with its own configuration, key and ports, so the test does not affect an installed
cluster. HyperQueue needs the Python package `hyperqueue`.
"""

import contextlib
import getpass
import json
import os
import secrets
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

SHARDS = 4
KILLED = 3
SEARCH = ["check", "search.ron", "--keep-going", "--seeds", "400", "--seed", "7", "--all-variants", "--jobs", "1"]

# The variant violates agreement if the sender crashes during its broadcast.
SCENARIO = """Scenario(
    name: "search",
    nodes: 4,
    protocol: EagerMulticast,
    links: Assumed(Reliable),
    workload: [(at: "0s", node: All, do: Multicast("hello"))],
    expect: ["eventually agreement within 1min"],
    variants: {"no-relay": (protocol: EagerMulticast(relay: false))},
)"""

# One task runs a search that is too long to finish, and publishes its process ID.
TASK = """#!/bin/sh
if [ "${{SLURM_ARRAY_TASK_ID:-$HQ_TASK_ID}}" = {killed} ]; then
  echo $$ > pid.new && mv pid.new pid
  exec {program} check search.ron --for 10min --jobs 1 --shard auto --shards {shards}
fi
exec {program} {search} --shard auto --shards {shards}
"""

SLURM_CONF = """ClusterName=stormglass
SlurmctldHost={host}(127.0.0.1)
SlurmctldPort={controller_port}
SlurmdPort={node_port}
SlurmUser={user}
SlurmdUser={user}
AuthInfo=socket={dir}/munge.socket
StateSaveLocation={dir}/state
SlurmdSpoolDir={dir}/spool
SlurmctldPidFile={dir}/slurmctld.pid
SlurmdPidFile={dir}/slurmd.pid
ProctrackType=proctrack/linuxproc
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
SlurmdParameters=config_overrides
NodeName={host} NodeAddr=127.0.0.1 CPUs=2
PartitionName=main Nodes=ALL Default=YES State=UP
"""


def wait_until(condition, description):
    deadline = time.monotonic() + 300
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting for {description}"
        time.sleep(0.2)


def free_port():
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return listener.getsockname()[1]


@contextlib.contextmanager
def daemon(*command):
    with open(f"{command[0]}.log", "w") as log:
        process = subprocess.Popen(command, stdout=log, stderr=log)
    try:
        yield
    except BaseException:
        print(Path(log.name).read_text(), file=sys.stderr)
        raise
    finally:
        process.terminate()
        process.wait()


@contextlib.contextmanager
def slurm(directory):
    """Starts Slurm. Yields a function that submits the shards and returns a function that waits for them."""
    host = socket.gethostname().split(".")[0]
    ports = {"controller_port": free_port(), "node_port": free_port()}
    Path("slurm.conf").write_text(SLURM_CONF.format(host=host, user=getpass.getuser(), dir=directory, **ports))
    Path("munge.key").write_bytes(secrets.token_bytes(128))
    Path("munge.key").chmod(0o600)
    for name in ("state", "spool"):
        Path(name).mkdir()
    os.environ["SLURM_CONF"] = f"{directory}/slurm.conf"
    os.environ["PATH"] += ":/usr/sbin"
    files = [f"--{option}={directory}/munge.{name}" for option, name in
             [("socket", "socket"), ("key-file", "key"), ("pid-file", "pid"), ("seed-file", "seed")]]

    def submit():
        process = subprocess.Popen(["sbatch", "--quiet", "--wait", f"--array=1-{SHARDS}", "task.sh"])
        return lambda: process.wait(timeout=300)

    def is_idle():
        return "idle" in subprocess.run(["sinfo", "--noheader"], capture_output=True, text=True).stdout

    with daemon("munged", "--foreground", "--force", *files):
        wait_until(Path("munge.socket").exists, "munged")
        with daemon("slurmctld", "-D"), daemon("slurmd", "-D"):
            wait_until(is_idle, "an idle node")
            yield submit


@contextlib.contextmanager
def hyperqueue(directory):
    """Starts HyperQueue. Yields the same kind of function as `slurm`."""
    from hyperqueue import Job
    from hyperqueue.cluster import LocalCluster, WorkerConfig

    with LocalCluster() as cluster:
        cluster.start_worker(WorkerConfig(cores=2))
        client = cluster.client()

        def submit():
            job = Job(max_fails=None)
            # Task IDs start at 0 and shards at 1, so task 0 does nothing.
            for task in range(SHARDS + 1):
                job.program([f"{directory}/task.sh" if task > 0 else "true"], cwd=directory)
            submitted = client.submit(job)
            return lambda: client.wait_for_jobs([submitted], raise_on_error=False)

        yield submit


def main():
    scheduler = {"slurm": slurm, "hyperqueue": hyperqueue}[sys.argv[1]]
    program = Path(sys.argv[2]).resolve()

    def stormglass(*arguments):
        result = subprocess.run([program, *arguments], capture_output=True, text=True)
        return result.returncode, result.stdout

    def totals(output):
        fields = ("name", "verdict", "runs", "failed_runs", "first_failing_run")
        return [[scenario[field] for field in fields] for scenario in json.loads(output)["scenarios"]]

    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        Path("search.ron").write_text(SCENARIO)
        Path("task.sh").write_text(TASK.format(program=program, search=" ".join(SEARCH), shards=SHARDS, killed=KILLED))
        Path("task.sh").chmod(0o755)
        with scheduler(directory) as submit:
            wait = submit()
            wait_until(Path("pid").exists, f"shard {KILLED}")
            time.sleep(1)
            os.kill(int(Path("pid").read_text()), signal.SIGKILL)
            wait()
            wait_until(lambda: stormglass("merge", "runs", "--missing") == (3, f"{KILLED}\n"), "the other shards")
            assert totals(stormglass("merge", "runs", "--json")[1])[0][1] == "inconclusive"
        stormglass(*SEARCH, "--shard", f"{KILLED}/{SHARDS}")
        code, merged = stormglass("merge", "runs", "--json")
        expected = totals(stormglass(*SEARCH, "--json")[1])
        assert (code, totals(merged)) == (1, expected), (code, totals(merged), expected)
        assert [verdict for _, verdict, *_ in expected] == ["pass", "fail"], expected
        print(f"{sys.argv[1]}: the merged shards match one search: {expected}")


if __name__ == "__main__":
    main()
