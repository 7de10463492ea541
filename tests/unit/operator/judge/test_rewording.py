"""Rewording an event changes nothing but the places that quote it.

`runs/KIND.json.xz` has the three files of a recorded run, by name. To keep them small, their histories
have only a few keys, and their logs' checkpoints are left out.
"""

import json
import lzma
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from faultlab.contract.run import RunEvent
from faultlab.contract.web_ui import Mark, Run
from faultlab_operator.judge.linearizability import run_faultlab_checker
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge.verdict import judge
from faultlab_operator.replay.playback import build_replay
from faultlab_operator.runs.reading import read_run_events
from faultlab_operator.runs.record import EVENTS_FILE
from faultlab_operator.systems import SYSTEMS

RUNS = Path(__file__).parent / "runs"
INCIDENTAL = ("timeMs", "endedAt", "events")
"""How long and when the judge worked, and the events that a proof quotes."""


def unpack(kind: str, directory: Path) -> None:
    for name, content in json.loads(lzma.decompress((RUNS / f"{kind}.json.xz").read_bytes())).items():
        (directory / name).write_text(content)


def rewrite(directory: Path, change: Callable[[RunEvent], RunEvent]) -> None:
    lines = [msgspec.json.encode(change(event)) + b"\n" for event in read_run_events(directory)]
    (directory / EVENTS_FILE).write_bytes(b"".join(lines))


def reworded(event: RunEvent) -> RunEvent:
    message = "x" if event.source == "member" else event.message
    return replace(event, message=message, detail=event.detail if event.facts is None else None)


def essential(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: essential(field) for key, field in value.items() if key not in INCIDENTAL}
    return [essential(element) for element in value] if isinstance(value, list | tuple) else value


def verdict_of(directory: Path) -> Any:
    return essential(
        msgspec.to_builtins(judge(load_run(directory), run_faultlab_checker, time.monotonic() + 600))
    )


def build_comparable_replay(directory: Path) -> list[Any]:
    """Returns the replay's changes without their sentences, and without the `Run`, which has the files'
    sizes.
    """
    changes = [change for change in build_replay(directory).changes if not isinstance(change, Run)]
    return [replace(change, message="") if isinstance(change, Mark) else change for change in changes]


@pytest.mark.slow
@pytest.mark.parametrize("kind", SYSTEMS)
def test_verdict_tables_and_replay_do_not_depend_on_the_members_wording(kind: str, tmp_path: Path) -> None:
    unpack(kind, tmp_path)
    verdict, replay = verdict_of(tmp_path), build_comparable_replay(tmp_path)
    rewrite(tmp_path, reworded)
    assert verdict_of(tmp_path) == verdict
    assert build_comparable_replay(tmp_path) == replay
    rewrite(tmp_path, lambda event: replace(event, facts=None))
    assert verdict_of(tmp_path) != verdict, "this run proves nothing: its verdict needs no facts"


def test_the_page_gets_the_values_by_which_it_warns_of_a_fork(tmp_path: Path) -> None:
    unpack("ByzantineGroup", tmp_path)
    rewrite(tmp_path, reworded)
    marks = [change for change in build_comparable_replay(tmp_path) if isinstance(change, Mark)]
    liars = {mark.member for mark in marks if mark.event == "Lies"}
    honest = [mark for mark in marks if mark.event == "Decided" and mark.member not in liars]
    assert len({mark.facts["value"] for mark in honest}) == 2
