"""The recount of the end-to-end tests notices wrong numbers, and shares no code with the lab."""

import re
from pathlib import Path

from msgspec.structs import replace

from faultlab.contract.run import CutEdge
from faultlab.history.events import Event

from tests.e2e import recount
from tests.e2e.recount.files import Run
from tests.e2e.recount.rules import NAME_OR_NUMBER, problems
from tests.support.sentences import find_mention
from tests.unit.operator.judge.sample import MEMBERS, MS, SPEC, S, at
from tests.unit.operator.judge.short_run import recounted, short_run

ISOLATED = tuple(CutEdge(*edge) for other in MEMBERS[1:] for edge in (("demo-0", other), (other, "demo-0")))


def test_changing_any_number_of_a_story_is_noticed(tmp_path: Path) -> None:
    made = short_run(lambda op: S <= op.time < 1700 * MS, cut_edges=ISOLATED)
    made.say("LeaderElected", 1600 * MS, subject="demo-1", term=2)
    made.say("RoleChanged", 1900 * MS, subject="demo-0", term=1, role="follower")
    made.say("LeaderElected", 2500 * MS, subject="demo-2", term=3)
    made.say("LeaderKnown", 3200 * MS, subject="demo-0", term=3, leader="demo-2")
    for time, value in ((500 * MS, 0), (5 * S, 190)):
        read = Event(1, "invoke", "read", "a", None, time, member="demo-3")
        made.history += [read, replace(read, type="ok", value=value, time=time + MS)]
    story, run = recounted(made, tmp_path).story, Run(tmp_path)
    changed = [
        f"{sentence[: number.start()]}{int(number[1]) + 1}{sentence[number.end() :]}"
        for sentence in story
        for number in NAME_OR_NUMBER.finditer(sentence)
        if number[1]
    ]
    find_mention(story, "counting", "lost write")
    assert len(changed) > 25
    assert [sentence for sentence in changed if not problems(run, sentence)] == []
    assert "no rule recounts" in problems(run, "demo-0 sent 7 postcards.")[0]


def test_the_notes_about_a_slow_machine_are_recounted(tmp_path: Path) -> None:
    made = short_run(cut_edges=ISOLATED, began_at=at(2510 * MS), injected_at=at(2900 * MS))
    arrival = {"mode": "constantRate", "operationsPerSecond": 1000}
    made.change(spec={**SPEC, "load": {**SPEC["load"], "arrival": arrival}})
    for event in made.history:
        event.intended = event.time - event.time**2 // (8 * S) - 300 * MS
    lowered = {
        "timeNs": 200 * MS,
        "wallTime": at(200 * MS),
        "by": "lab",
        "what": "rate",
        "message": "lowered",
    }
    made.history.append(Event("nemesis", "info", "load", None, lowered, 200 * MS))
    assert len(recounted(made, tmp_path).notes) == 2


def test_the_recount_imports_nothing_from_the_lab() -> None:
    for path in Path(recount.__file__).parent.glob("*.py"):
        assert not re.search(r"^\s*(from|import) faultlab", path.read_text(), re.MULTILINE), path
