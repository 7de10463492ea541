"""What the course makes of a lock whose holder is paused from 1 s to 7 s."""

from typing import Any

import pytest

from faultlab.contract.run import FaultRecord
from faultlab.history.events import Event
from faultlab.history.operations import pair_events
from faultlab_operator.systems.course import FinishedRun, Injected
from faultlab_operator.systems.locks.course import TEACHING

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
        {}, (GUARD, B, A), pair_events(events), (), (S, 7 * S), verdict, [Injected(pause, S, 7 * S)]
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
    assert late.text == f"{A} writes with token 1, and the storage refuses it."
    assert TEACHING.caption(run, GUARD, late.at_ns) == "B, token 2"
    assert [TEACHING.caption(run, A, second * S) for second in (2, 4)] == ["has the lock", "lease ran out"]
