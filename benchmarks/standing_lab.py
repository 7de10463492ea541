"""Memory and disk of the three example systems and the lab, when they are left alone.

    python benchmarks/standing_lab.py --minutes 60

Applies examples/raft.yaml, locks.yaml and sharding.yaml to a new embedded world, and samples it every ten
seconds. Logs grow and are compacted again, so each column has the peak of a sixth of the time. Memory is
what processes have allocated (anonymous pages, resident or swapped), and disk is the allocated blocks.
Expected: the last columns of each row are alike.
"""

import argparse
import json
import re
import tempfile
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path

import psutil
from cpu_time import CHECKOUT, Lab

from faultlab.runtime.child_cleanup import end_descendants_with_me
from faultlab_cli.lock.process_tree import become_subreaper

from common.arguments import file_argument

EXAMPLES = ("raft", "locks", "sharding")
WORLD = "API server and node"
COLUMNS = 6
SAMPLE_PERIOD_S = 10.0


def get_group(pod: str) -> str:
    """Returns the row of a pod: its name without a StatefulSet's ordinal."""
    return re.sub(r"-\d+$", "", pod)


def measure_memory(groups: dict[str, str]) -> Counter[str]:
    """Returns the anonymous memory of this program's descendants in MiB, by group of pods."""
    memory: Counter[str] = Counter()
    for process in psutil.Process().children(recursive=True):
        with suppress(psutil.Error, OSError):
            group = get_group(Path(f"/proc/{process.pid}/root/etc/hostname").read_text().strip())
            status = Path(f"/proc/{process.pid}/status").read_text()
            kib = sum(map(int, re.findall(r"^(?:RssAnon|VmSwap):\s+(\d+)", status, re.MULTILINE)))
            memory[group if group in groups.values() else WORLD] += kib / 1024
    return memory


def map_folders(lab: Lab) -> dict[str, str]:
    """Returns the group of pods that each uid of a pod or claim belongs to. Folders are named by uid."""
    groups = {}
    for kind in ("pods", "persistentvolumeclaims"):
        for item in json.loads(lab.run("get", kind, "-A", "-o", "json"))["items"]:
            groups[item["metadata"]["uid"]] = get_group(item["metadata"]["name"].removeprefix("data-"))
    return groups


def measure_disk(home: Path, groups: dict[str, str]) -> Counter[str]:
    """Returns the size of the world's home in MiB, by group of pods: volumes and containers' logs."""
    disk: Counter[str] = Counter()
    for path in home.rglob("*"):
        owner = next((group for uid, group in groups.items() if uid in str(path)), WORLD)
        with suppress(OSError):
            disk[owner] += path.lstat().st_blocks * 512 / 2**20
    return disk


def print_table(title: str, columns: list[Counter[str]], minutes: float) -> None:
    """Prints a row for each group of pods, and their sum."""
    ends = "".join(f"{minutes * (index + 1) / COLUMNS:>8.0f}" for index in range(len(columns)))
    print(f"\n{title + ' in MiB, until minute':<32}{ends}")
    for group in sorted(columns[-1]):
        print(f"  {group:<30}" + "".join(f"{column[group]:>8.1f}" for column in columns))
    print(f"  {'in all':<30}" + "".join(f"{column.total():>8.1f}" for column in columns), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--minutes", type=float, default=60)
    parser.add_argument("--json", type=file_argument, help="write the results here")
    options = parser.parse_args()
    if options.minutes < 1:
        parser.error("--minutes must be at least 1")
    end_descendants_with_me()
    become_subreaper()  # A world detaches from the command that starts it.
    peaks: dict[str, list[Counter[str]]] = {"memory": [], "disk": []}
    with tempfile.TemporaryDirectory() as folder:
        lab = Lab(CHECKOUT, Path(folder))
        with lab.keep_world():
            for example in EXAMPLES:
                lab.run("apply", "-f", CHECKOUT / "examples" / f"{example}.yaml")
            lab.wait_for_pods("faultlab", 25)
            groups = map_folders(lab)
            for _ in range(COLUMNS):
                memory = Counter[str]()
                disk = Counter[str]()
                end = time.monotonic() + options.minutes * 60 / COLUMNS
                while time.monotonic() < end:
                    time.sleep(SAMPLE_PERIOD_S)
                    memory |= measure_memory(groups)
                    disk |= measure_disk(Path(folder) / "home", groups)
                peaks["memory"].append(memory)
                peaks["disk"].append(disk)
                if options.json:
                    options.json.write_text(json.dumps(peaks, indent=1))
            # A load that had stopped would not grow either.
            print(lab.run("get", "loadtests"), lab.run("get", "lockcomparisons", "-o", "wide"), sep="")
    for title, columns in peaks.items():
        print_table(title, columns, options.minutes)


if __name__ == "__main__":
    main()
