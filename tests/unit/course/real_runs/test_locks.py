"""What the course makes of a lock whose holder is paused from 1 s to 7 s."""

from itertools import chain
from pathlib import Path
from typing import Any

import pytest

from faultlab.contract.run import CutEdge, FaultRecord
from faultlab.history.events import Event, write_events
from faultlab.history.operations import pair_events
from faultlab_course import catalogue, recordings
from faultlab_course.errors import CourseError
from faultlab_course.mechanism import Quorum, Quorums
from faultlab_course.real_runs.stored import read_lesson_run
from faultlab_course.real_runs.systems.locks import TEACHING
from faultlab_course.real_runs.systems.locks_keys import draw_keys
from faultlab_course.real_runs.systems.locks_pause import find_holder_pause
from faultlab_course.real_runs.teaching import FinishedRun, InjectedFault
from faultlab_operator.runs.record import EVENTS_FILE, HISTORY_FILE, RunRecord, write_record
from faultlab_operator.systems import SYSTEMS

from tests.support.sentences import assert_mentions
from tests.unit.course.real_runs.stored_example import at, write_run

A, B, GUARD = "locks-etcd-holder", "locks-etcd-clients", "locks-guard-0"
S = 10**9


def paused_run(*, lease_ends_s: float, other_at_s: float | None, accepted: bool) -> FinishedRun:
    calls: list[tuple[float, str, str, Any, Any]] = [
        (0.9, A, "acquire", None, ["a", 1]),
        (lease_ends_s, A, "release", ["a", 1], ["a", 1]),
        (7.0, A, "guarded", "a", ["a", True, accepted]),
    ]
    if other_at_s is not None:
        calls.append((other_at_s, B, "acquire", None, ["b", 2]))
        calls.append((other_at_s + 0.1, B, "guarded", "b", ["b", True, True]))
    events = []
    for process, (second, pod, f, value, result) in enumerate(sorted(calls)):
        events.append(Event(process, "invoke", f, "etcd", value, round(second * S), member=pod))
        events.append(Event(process, "ok", f, "etcd", result, round(second * S), member=pod))
    pause = FaultRecord("pause", "ProcessFault", "", "", "", "", action="pause", onsets={A: ""})
    verdict: Any = None
    return FinishedRun(
        {}, (GUARD, B, A), pair_events(events), (), (S, 7 * S), verdict, [InjectedFault(pause, S, 7 * S)]
    )


@pytest.mark.parametrize(
    ("lease_ends_s", "other_at_s", "accepted", "expected"),
    [
        pytest.param(3, 4, True, (1, 0, 1, 0), id="a late write is accepted"),
        pytest.param(3, 4, False, (1, 0, 0, 1), id="a late write is refused"),
        pytest.param(8, 4, True, (1, 1, 1, 0), id="two hold the lock"),
        pytest.param(8, None, True, (0, 0, 0, 0), id="a write is not late if nobody came between"),
    ],
)
def test_the_facts_tell_a_late_write_from_a_second_holder(
    lease_ends_s: float, other_at_s: float | None, accepted: bool, expected: tuple[int, ...]
) -> None:
    facts = TEACHING.facts(paused_run(lease_ends_s=lease_ends_s, other_at_s=other_at_s, accepted=accepted))
    names = "holds_in_pause", "holds_in_lease", "late_writes_accepted", "late_writes_refused"
    assert tuple(facts[name] for name in names) == expected


def test_the_late_write_comes_after_the_pause_and_leaves_the_storage_as_it_was() -> None:
    run = paused_run(lease_ends_s=3, other_at_s=4, accepted=False)
    *_, late = TEACHING.moments(run)
    assert late.at_ns > 7 * S
    assert_mentions(late.text, A, "token 1", "refuses")
    assert TEACHING.caption(run, GUARD, late.at_ns) == "B, token 2"
    assert [TEACHING.caption(run, A, second * S) for second in (2, 4)] == ["has the lock", "lease ran out"]


def test_the_storage_shows_the_late_write_only_from_the_step_that_tells_of_it() -> None:
    run = paused_run(lease_ends_s=3, other_at_s=4, accepted=True)
    *_, late = TEACHING.moments(run)
    assert TEACHING.caption(run, GUARD, 7 * S) == "B, token 2"
    assert TEACHING.caption(run, GUARD, late.at_ns) == "A, token 1"


@pytest.mark.parametrize(
    ("lock", "expected"),
    [("redlock", {("012", ""), ("01", ""), ("01", "234")}), ("synced", {("012", ""), ("01", "")})],
)
def test_the_lesson_on_redlock_shows_which_servers_have_whose_key(
    lock: str, expected: set[tuple[str, str]]
) -> None:
    def list_servers(quorum: Quorum) -> str:
        return "".join(vote.member[-1] for vote in quorum.votes if vote.answer == "yes")

    steps = recordings.load(catalogue.load("distributed-lock"), {"lock": lock}).steps
    panels = chain.from_iterable(step.state for step in steps)
    drawn = {tuple(map(list_servers, panel.quorums)) for panel in panels if isinstance(panel, Quorums)}
    assert drawn == expected


@pytest.mark.parametrize(
    ("persistence", "second", "expected"),
    [("none", 1.5, [2, 0]), ("none", 3.5, [1, 0]), ("none", 5, [1, 2]), ("always", 3.5, [2, 0])],
)
def test_a_server_that_restarts_empty_loses_the_holders_key(
    persistence: str, second: float, expected: list[int]
) -> None:
    run = paused_run(lease_ends_s=8, other_at_s=4, accepted=True)
    paused = find_holder_pause(run)
    assert paused is not None
    cut = FaultRecord("cut", "NetworkPartition", "", "", "", "", cut_edges=(CutEdge(A, "s2"),))
    kill = FaultRecord("kill", "ProcessFault", "", "", "", "", action="kill", pods=("s1",))
    run = run._replace(
        spec={"backends": [{"type": "redlock", "persistence": persistence}]},
        faults=[InjectedFault(cut, 0, 9 * S), *run.faults, InjectedFault(kill, 2 * S, 3 * S)],
    )
    keys = draw_keys(run, paused, ["s0", "s1", "s2"], round(second * S))
    assert keys is not None
    assert [quorum.count for quorum in keys.quorums] == expected


WITHOUT_HOLDER = {
    "kind": "LockComparison",
    "metadata": {"name": "locks"},
    "spec": {"backends": [{"type": "etcd"}]},
}
MEMBERS = SYSTEMS["LockComparison"].topology.members(WITHOUT_HOLDER)


def stored_run(directory: Path, members: tuple[str, ...]) -> Path:
    """Writes a run in which only the other client takes the lock."""
    write_run(directory)
    record = RunRecord(
        "plain", "lab", "embedded", 1, at(-5), {"systems": [WITHOUT_HOLDER]}, members={"locks": members},
        kinds={"locks": "LockComparison"}, load_started_at=at(0),
    )  # fmt: skip
    write_record(directory, record)
    (directory / EVENTS_FILE).write_bytes(b"")
    history = [
        Event(0, "invoke", "acquire", "etcd", None, S, member=B),
        Event(0, "ok", "acquire", "etcd", ["b", 1], 2 * S, member=B),
    ]
    write_events(directory / HISTORY_FILE, history)
    return directory


@pytest.mark.slow
def test_a_comparison_that_leaves_out_the_holder_has_the_default_one(tmp_path: Path) -> None:
    steps = read_lesson_run(stored_run(tmp_path, MEMBERS)).steps
    assert {"client-A", "client-B", "storage"} <= {member.name for member in steps[0].members}


@pytest.mark.parametrize(("missing", "role"), [(A, "holder"), (B, "clients"), (GUARD, "guard-0")])
def test_a_record_that_lacks_a_member_is_refused_with_the_reason(
    tmp_path: Path, missing: str, role: str
) -> None:
    members = tuple(member for member in MEMBERS if member != missing)
    with pytest.raises(CourseError, match=rf"no member.*-{role}"):
        read_lesson_run(stored_run(tmp_path, members))
