"""The lock models: which operations they judge, who may release, and what they blame."""

import pytest

from faultlab.checker import check
from faultlab.checker.cli import render
from faultlab.history import Event, HistoryError

from tests.support.sentences import assert_mentions


def in_turn(script: str) -> list[Event]:
    """Operations that do not overlap, each written `PROCESS F [OUTCOME [ERROR]]`."""
    events = []
    for number, step in enumerate(script.split(", ")):
        process, f, *rest = step.split()
        outcome, error = (*(rest or ["ok"]), None)[:2]
        events.append(Event(int(process), "invoke", f, "x", None, 10 * number))
        events.append(Event(int(process), outcome, f, "x", None, 10 * number + 5, error=error))
    return events


@pytest.mark.parametrize("model", ["mutex", "fenced-mutex", "owner-aware-mutex"])
def test_the_labs_own_lock_histories_are_judged_by_their_holds(model: str) -> None:
    held = "9 wait, 0 acquire, 9 enter, 9 guarded, 8 lost, 9 contents fail"
    found = check(in_turn(f"{held}, 0 release, 1 acquire"), model)
    assert (found.result, found.operations) == ("valid", 3)
    clash = check(in_turn(f"{held}, 1 acquire"), model)
    assert (clash.result, [operation.index for operation in clash.window]) == ("invalid", [3, 13])
    with pytest.raises(HistoryError, match="not unlock"):
        check(in_turn("0 acquire, 0 unlock"), model)


@pytest.mark.parametrize("model", ["mutex", "fenced-mutex"])
@pytest.mark.parametrize(
    ("script", "blamed"),
    [
        ("2 release fail not-held, 0 acquire, 1 acquire", False),
        ("0 acquire, 2 release fail timeout, 1 acquire", False),
        ("0 release fail, 0 acquire, 1 acquire", False),
        ("0 acquire, 0 release fail not-held, 1 acquire", False),
        ("1 acquire fail, 0 release", False),
        ("0 acquire, 0 release fail timeout, 1 acquire", True),
        ("0 acquire fail timeout, 0 release", True),
    ],
)
def test_a_refusal_is_blamed_only_if_it_may_hide_a_success(model: str, script: str, blamed: bool) -> None:
    found = check(in_turn(script), model)
    assert (found.result, "likely cause" in found.message) == ("invalid", blamed)


def test_a_release_by_another_process_is_noted_by_mutex_and_refuted_with_owners() -> None:
    events = in_turn("0 acquire, 1 release, 2 acquire, 0 release")
    plain, owned = check(events, "mutex"), check(events, "owner-aware-mutex")
    assert (plain.result, owned.result) == ("valid", "invalid")
    assert_mentions(plain.message, "process 1", "released", "not acquired", "event 3")
    assert_mentions(owned.message, "held by process 0", "release", "process 1", "event 3")
    assert "owner" not in check(in_turn("0 acquire, 0 release"), "mutex").message


@pytest.mark.parametrize(
    ("script", "verdict"),
    [
        ("0 acquire info, 5 release, 1 acquire", "valid"),
        ("0 acquire, 0 release info, 5 release, 1 acquire", "valid"),
        ("0 acquire, 0 release info, 1 acquire", "valid"),
        ("0 acquire, 2 release info, 1 acquire", "invalid"),
    ],
)
def test_an_owner_may_continue_as_another_process_after_a_timeout(script: str, verdict: str) -> None:
    assert check(in_turn(script), "owner-aware-mutex").result == verdict


def test_a_clash_after_many_sound_holds_is_named_and_shown() -> None:
    found = check(in_turn("0 acquire, 0 release, " * 50 + "1 acquire, 2 acquire"), "fenced-mutex")
    assert_mentions(found.message, "acquire", "process 2", "event 203", "cannot follow")
    assert ["-", "203", "2"] in [line.split()[:3] for line in render(found).splitlines()]
