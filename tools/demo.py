"""Runs `make demo`: on real processes where this machine allows that, and otherwise in the simulator.

    demo.py SCENARIO [OPTION...]

Only the demo switches by itself. `faultlab run` refuses, because a simulated verdict says nothing about the
real programs. The demo refuses any scenario but its own in the same way.
"""

import os
import sys
from pathlib import Path

from faultlab_cli.doctor.namespaces import find_obstacle

DEFAULT_SCENARIO = "raft-leader-partition"


def main(scenario: str, *options: str) -> None:
    faultlab = str(Path(sys.executable).with_name("faultlab"))
    command = [faultlab, "run", scenario, *options]
    obstacle = find_obstacle() if scenario == DEFAULT_SCENARIO else None
    if obstacle:
        notice = f"This demo runs in the simulator, because {obstacle.reason}."
        advice = f"For real processes: {obstacle.remedy}"
        print(notice, advice, sep="\n", end="\n\n", flush=True)
        command += ["--world", "simulation", "--next-step", advice]
    os.execv(faultlab, command)


if __name__ == "__main__":
    main(*sys.argv[1:])
