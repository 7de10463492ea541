"""The agent's reading of the machine's CPU, from a /proc made of files."""

import os
from pathlib import Path

from faultlab_chaos.agent.containers import Container
from faultlab_chaos.agent.cpu import read_cpu
from faultlab_chaos.contract.cpu import ReadCpu, RunQueue
from faultlab_chaos.contract.wire import PodRef
from faultlab_chaos.errors import ContainerNotFound

TICKS = os.sysconf("SC_CLK_TCK")
WEB, DEAD = PodRef("shop", "web", "x://1"), PodRef("shop", "dead", "x://2")
FIRST_PID = 5_000_000
"""A pid above any real one."""


class Finder:
    def find(self, _pods):
        return {WEB: Container("1", FIRST_PID, 0), DEAD: ContainerNotFound("it has ended")}


def write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def process(proc: Path, pid: int, network: str, seconds: int) -> None:
    """Half of its time is that of children which it has reaped."""
    write(
        proc / f"{pid}/stat",
        f"{pid} (a) b) S {'0 ' * 10}{seconds * TICKS // 2} 0 {seconds * TICKS // 2} 0 20",
    )
    (proc / network).touch()
    (proc / f"{pid}/ns").mkdir()
    (proc / f"{pid}/ns/net").symlink_to(proc / network)


def test_a_pod_counts_with_all_its_containers_and_the_machine_without_idle_time(tmp_path: Path) -> None:
    process(tmp_path, FIRST_PID, "pod", 2)
    process(tmp_path, FIRST_PID + 1, "pod", 4)
    process(tmp_path, FIRST_PID + 2, "node", 100)
    process(tmp_path, os.getpid(), "node", 8)
    write(tmp_path / f"{FIRST_PID}/task/1/schedstat", "9 1000000000 30\n")
    write(tmp_path / f"{FIRST_PID}/task/2/schedstat", "9 500000000 10\n")
    write(tmp_path / f"{FIRST_PID + 2}/task/3/schedstat", "9 700000000 70\n")
    times = " ".join(str(seconds * TICKS) for seconds in (10, 20, 30, 900, 900, 900, 900, 7, 0, 0))
    write(tmp_path / "stat", f"cpu  {times}\ncpu0 0\ncpu1 0\nctxt 5\nprocs_running 4\n")
    write(tmp_path / "sys/kernel/random/boot_id", "abc\n")
    found = read_cpu(Finder(), ReadCpu((WEB, DEAD)), tmp_path)
    assert (found.pods_s, found.agent_s) == ({"web": 6}, 8)
    assert (found.machine, found.cores, found.busy_s, found.stolen_s, found.runnable) == ("abc", 2, 60, 7, 3)
    assert found.run_queues == {"web": RunQueue(1.5, 40)}
    assert found.waiting_s is None
    write(tmp_path / "pressure/cpu", "some avg10=1.00 total=2500000\nfull avg10=0.00 total=0\n")
    assert read_cpu(Finder(), ReadCpu(()), tmp_path).waiting_s == 2.5
