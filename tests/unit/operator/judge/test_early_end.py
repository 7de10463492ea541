"""Aborts and refused faults are facts of a run's record. Earlier releases stored only their sentences."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from faultlab_operator.judge_run import judge_directory
from faultlab_operator.runs.early_end import EarlyEnd

from tests.unit.operator.judge.service_run import OK, service_run

ERRORS = '{check: errorRate, during: fault, atMost: "0.05"}'
FAULT = "shop-fault-1"


@pytest.mark.parametrize(
    ("reason", "early_end", "doubts"),
    [
        ("reworded", EarlyEnd("aborted", "reworded"), {"aborted"}),
        ("the run was aborted before any fault, because of errors", None, {"aborted"}),
        ("reworded", EarlyEnd("faultRefused", "reworded", FAULT), {"interrupted", "notInjected"}),
        (f"{FAULT} was refused: no agent", None, {"interrupted", "notInjected"}),
        ("line 7", EarlyEnd("clientMistake", "line 7"), {"clientMistake"}),
        ("the load failed", None, {"interrupted", "notInjected", "faultsNotStarted"}),
    ],
)
def test_the_doubts_follow_from_why_the_timeline_ended(
    tmp_path: Path, reason: str, early_end: EarlyEnd | None, doubts: set[str]
) -> None:
    made = service_run(lambda *_: OK, ERRORS)
    never = dict.fromkeys(("injected_at", "observed_at", "healed_at", "heal_verified_at"))
    fault = replace(made.record.faults[0], message="no agent", **never)
    spec = made.record.spec | {"timeline": made.record.spec["timeline"] * 2}
    made.change(reasons=(reason,), early_end=early_end, faults=(fault,), spec=spec)
    verdict = judge_directory(made.write(tmp_path))
    assert (verdict.verdict, set(verdict.doubts)) == ("Inconclusive", doubts)
    assert verdict.reasons[0].removeprefix("the client has a mistake: ") == reason
    assert verdict.aborted == (reason if "aborted" in doubts else "")
