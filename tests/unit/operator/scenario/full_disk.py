"""Runs scenarios whose disk fills up, in a mount namespace of its own: `full_disk.py DIR PHASE...`.

DIR is a small tmpfs. Prints as JSON, by the phase in which the disk filled up, each run's status at that time
and at its end.
"""

import asyncio
import contextlib
import json
import shutil
import sys
from pathlib import Path
from typing import Any


def fill(directory: Path) -> None:
    """Uses up all free space of the disk."""
    with (directory / "ballast").open("wb", buffering=0) as ballast, contextlib.suppress(OSError):
        while True:
            ballast.write(b"x" * 4096)


async def run_out_of_room(directory: Path, phase: str) -> dict[str, Any]:
    from tests.unit.operator.scenario import surroundings as trial

    lab = trial.Lab(directory)
    if phase == "start":
        fill(directory)
    key = await lab.scenario()
    reconciler = trial.ScenarioReconciler(lab.services, lab.store)
    if phase == "start":
        for _ in range(3):
            assert await reconciler.reconcile(key) is not None
        (directory / "ballast").unlink()  # somebody made room
    else:
        await trial.run(lab, key, reconciler, until=phase)
        fill(directory)
    before = lab.status(key)
    status = await trial.run(lab, key, reconciler)
    await reconciler.close()
    return {"before": before, "after": status}


async def main(disk: Path, phases: list[str]) -> None:
    """Runs one scenario for each phase, one after the other, each on an empty disk."""
    outcomes = {}
    for phase in phases:
        directory = disk / phase
        directory.mkdir()
        outcomes[phase] = await run_out_of_room(directory, phase)
        shutil.rmtree(directory)
    print(json.dumps(outcomes))


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1]), sys.argv[2:]))
