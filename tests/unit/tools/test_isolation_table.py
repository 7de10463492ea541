"""docs/reference/isolation-levels.md says what its runs found, and only runs that proved something."""

import runpy
from types import SimpleNamespace
from typing import Any

import pytest

from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage, Figure

from tests.support import ROOT

TOOL = runpy.run_path(str(ROOT / "tools" / "isolation_table.py"))


def verdict(outcome: str = "Pass", **check: Any) -> SimpleNamespace:
    figures = (Figure("transactionsAborted", "Aborted", 0.25, "share"),)
    record = {"result": "pass", "check": "noWriteSkew", "figures": figures, **check}
    return SimpleNamespace(
        verdict=outcome,
        reasons=("a reason",),
        aborted="",
        scenario="write-skew",
        checks=(CheckRecord("anomaly", operations=9, time_ms=0, **record),),
        operations=SimpleNamespace(ok=9),
        programs={"demo": "postgres 18.6"},
        started_at="",
    )


def test_the_page_is_up_to_date() -> None:
    assert TOOL["PAGE"].read_text(encoding="utf-8") == TOOL["page"](), "run `make generate`"


def test_every_cell_has_a_run() -> None:
    assert set(TOOL["results"]()) == {(level, live.scenario) for level, live in TOOL["cells"]()}


def test_a_result_has_the_damage_that_the_check_found() -> None:
    harmed = verdict(damage=Damage(3, "count", "3 shifts"))
    assert [TOOL["result_of"](document, "serializable").damage for document in (harmed, verdict())] == [3, 0]


@pytest.mark.parametrize(
    "run",
    [
        None,
        verdict("Inconclusive"),
        verdict(result="unknown"),
        verdict(exercised=False),
        verdict(check="other"),
    ],
)
def test_a_run_that_decided_nothing_fills_no_cell(run: SimpleNamespace | None) -> None:
    with pytest.raises(TOOL["Unproven"]):
        TOOL["result_of"](run, "serializable")
