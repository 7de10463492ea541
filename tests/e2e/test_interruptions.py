"""Whatever is killed, and whenever, nothing stays."""

import os
import signal
import time
from pathlib import Path

import pytest

from tests.e2e.embedded_lab import EmbeddedLab, alive, hold_network_namespaces, network_namespaces
from tests.e2e.lab import NEEDS_A_CORE, ROOT
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.embedded]
LONG = ROOT / "tests" / "e2e" / "scenarios" / "long.yaml"


def _wait_until_cut(lab: EmbeddedLab, scenario: str) -> None:
    def cut() -> bool:
        try:
            condition = lab.condition("networkpartition", f"{scenario}-fault-1", "EffectObserved")
        except Exception:
            return False
        return bool(condition and condition["status"] == "True")

    wait_until(cut, "the cut is proven", 60)


class Leftovers:
    """What a world consists of, noted while it runs, so that it can be missed afterwards."""

    def __init__(self, lab: EmbeddedLab, *but: int) -> None:
        self._lab = lab
        self.processes = [pid for pid in lab.descendants() if pid not in but]
        # Held open, or the kernel would reuse their numbers for the pods of a test that runs beside this one.
        self._held = hold_network_namespaces(self.processes)
        assert len(self._held) >= 3, "the world has namespaces of its own"

    def assert_gone(self, within_s: float) -> None:
        try:
            wait_until(lambda: not alive(self.processes), "every process of the world has gone", within_s)
            wait_until(lambda: not self._held.keys() & network_namespaces(), "its namespaces are empty", 2)
        finally:
            for descriptor in self._held.values():
                os.close(descriptor)
        wait_until(lambda: not self._lab.processes(), "nothing with its home is left", within_s)


@NEEDS_A_CORE
@pytest.mark.parametrize("when", ["while the world starts", "during the fault"])
def test_ctrl_c_cleans_up_within_five_seconds(own_lab: EmbeddedLab, tmp_path: Path, when: str) -> None:
    process = own_lab.begin("run", str(LONG), "--out", str(tmp_path / "out"))
    leftovers = None
    if when == "during the fault":
        _wait_until_cut(own_lab, "long")
        leftovers = Leftovers(own_lab)
    else:
        wait_until(own_lab.home.exists, "the home exists", 20)
    started = time.monotonic()
    process.send_signal(signal.SIGINT)
    output, _ = process.communicate(timeout=20)
    assert time.monotonic() - started < 5, output
    assert process.returncode == 130, output
    assert "Traceback" not in output
    if leftovers:
        leftovers.assert_gone(5)
    wait_until(lambda: not own_lab.processes(), "nothing with its home is left", 5)


def test_a_killed_run_leaves_nothing(own_lab: EmbeddedLab, tmp_path: Path) -> None:
    process = own_lab.begin("run", str(LONG), "--out", str(tmp_path / "out"))
    _wait_until_cut(own_lab, "long")
    leftovers = Leftovers(own_lab)
    process.kill()
    process.wait(10)
    leftovers.assert_gone(15)


def test_a_killed_world_takes_everything_with_it_and_the_run_says_so(
    own_lab: EmbeddedLab, tmp_path: Path
) -> None:
    process = own_lab.begin("run", str(LONG), "--out", str(tmp_path / "out"))
    try:
        _wait_until_cut(own_lab, "long")
        leftovers = Leftovers(own_lab, process.pid)
        os.kill(own_lab.info().pid, signal.SIGKILL)
        output, _ = process.communicate(timeout=30)
    finally:
        if process.poll() is None:
            process.kill()
    assert process.returncode == 2
    assert "Traceback" not in output
    assert "the embedded world has ended" in output
    leftovers.assert_gone(10)
