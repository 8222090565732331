"""Every kind of test reports the notes of its runs, and checks the events after the stop time."""

import pytest

from stormglass.testing import SimulationFailure, SimulationNote, SimulationWarning, check, run, simulate, sweep

MISTAKES = """(name: "mistakes", nodes: 3, protocol: EagerMulticast, expect: ["eventually validity within 1s"],
    workload: [(at: 1ms, node: All, do: Multicast("a"))],
    faults: [Crash(node: 2, at: 0s), Crash(node: 0, when: AfterSends(99))])"""

LATE = """(name: "late", nodes: 1, protocol: Python("late.py"), expect: ["eventually termination within 10s"],
    workload: [(at: 1ms, node: 0, do: Propose("a"))], stop: (at: 3s))"""

LATE_NODE = """
from stormglass import Consensus

class Late(Consensus):
    def propose(self, value):
        self.after(5, self.give_up)

    def give_up(self):
        raise ValueError("too late")
"""


@pytest.mark.parametrize(
    "command",
    [
        run,
        lambda path: check(path, seeds=2, chaos=False),
        lambda path: sweep(path, {"nodes": [3, 4]}),
        lambda path: simulate(path, seeds=2)(lambda sim: None)(),
    ],
)
def test_notes_become_warnings(tmp_path, command):
    path = tmp_path / "mistakes.ron"
    path.write_text(MISTAKES)
    with pytest.warns((SimulationWarning, SimulationNote)) as caught:
        command(path)
    texts = {it.category: str(it.message) for it in caught}
    assert "faults[1] never fired" in texts[SimulationWarning]
    assert "nodes that were down dropped" in texts[SimulationNote]


def test_an_exception_after_the_stop_time_fails_the_run(tmp_path):
    (tmp_path / "late.py").write_text(LATE_NODE)
    (tmp_path / "late.ron").write_text(LATE)
    with pytest.raises(SimulationFailure, match="timer give_up") as caught:
        run(tmp_path / "late.ron")
    assert caught.value.result.verdict == "panicked"


@pytest.mark.parametrize("delay", [0.05, 5, 3600])
def test_a_timer_fires_after_a_test_has_returned(tmp_path, delay):
    (tmp_path / "late.py").write_text(LATE_NODE.replace("after(5,", f"after({delay},"))
    path = tmp_path / "late.ron"
    path.write_text('(name: "late", nodes: 1, protocol: Python("late.py"))')
    with pytest.raises(SimulationFailure, match="too late"):
        simulate(path, seeds=1)(lambda sim: sim.request(0, "Propose", "a"))()
