"""Documents of the first release: what they leave unsaid is known.

`released/member.ndjson` is what a member of that release reported, one event of each type, and
`released/events.ndjson` what an operator of that release made of it in a run's file.
"""

import io
from pathlib import Path

import msgspec
from rich.console import Console

from faultlab.contract.member import MemberEvent
from faultlab.contract.wording import add_missing_message
from faultlab_cli.runs.event_log import EventLog
from faultlab_operator.runs.record import read_run_events
from faultlab_operator.runs.recorder import Recorder

RELEASED = Path(__file__).parent / "released"


def released_events() -> list[MemberEvent]:
    return [
        add_missing_message(msgspec.json.decode(line, type=MemberEvent))
        for line in (RELEASED / "member.ndjson").read_bytes().splitlines()
    ]


def test_a_released_members_events_enter_a_run_as_that_release_wrote_them(tmp_path: Path) -> None:
    recorder = Recorder(tmp_path)
    for event in released_events():
        recorder.add_member_event(event)
    recorder.close()
    kept = read_run_events(RELEASED)
    assert read_run_events(tmp_path) == [event for event in kept if event.source == "member"]
    assert len(kept) == 13


def test_a_terminal_shows_of_a_released_run_what_that_release_showed() -> None:
    out = io.StringIO()
    log = EventLog(Console(file=out, width=140, force_terminal=False, color_system=None))
    log.add(read_run_events(RELEASED), 0)
    log.flush()
    quiet = {"Started", "RoleChanged", "LeaderKnown", "Applied"}
    messages = [event.message for event in read_run_events(RELEASED) if event.type not in quiet]
    assert [line.partition("  ")[2] for line in out.getvalue().splitlines()] == messages


def test_a_members_own_words_and_weight_stay(tmp_path: Path) -> None:
    event = msgspec.structs.replace(released_events()[0], message="I am here", weight="news")
    assert add_missing_message(event) is event
    recorder = Recorder(tmp_path)
    recorder.add_member_event(event)
    recorder.close()
    (kept,) = read_run_events(tmp_path)
    assert (kept.type, kept.message, kept.weight) == ("Started", "I am here", "news")
