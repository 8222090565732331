"""Runs typical commands with the `stormglass` on PATH, as the training workload of profile-guided optimization."""

import subprocess
import tempfile
from pathlib import Path

LIBRARY = Path(__file__).resolve().parents[2] / "scenarios/library"
# The profile's counters are not atomic, so use one thread.
COMMANDS = [
    ["run", LIBRARY],
    ["check", *sorted(LIBRARY.glob("chaos/chaos-*.ron")), "--seeds", "100", "-j", "1"],
    ["check", "eager-sender-crash", "--seeds", "50000", "-j", "1"],
    ["sweep", "multicast-cost", "--all-variants", "--seeds", "50", "-j", "1"],
]

with tempfile.TemporaryDirectory() as directory:
    for arguments in COMMANDS:
        subprocess.run(["stormglass", "-q", *arguments], cwd=directory, stdout=subprocess.DEVNULL, check=True)
