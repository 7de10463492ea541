"""One declaration for each check, records that say what they are about, and what earlier releases wrote."""

from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from faultlab.contract.run import CheckRecord, VerdictDocument
from faultlab.contract.summary import Damage, Figure
from faultlab_operator.judge.check_registry import SYSTEM_MEASURES, get_declaration
from faultlab_operator.judge.checks import general
from faultlab_operator.judge.expectations import list_anomaly_names, list_check_names
from faultlab_operator.judge.invariants import INVARIANTS, InvariantResult, Scope
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.checks import Check, CheckOutcome, Measure, Measurement, OfHistory, Violation
from faultlab_operator.systems.contract import (
    Checks,
    System,
)

from tests.support.sentences import assert_mentions
from tests.support.stored_runs import read_without_summary
from tests.unit.operator.judge.sample import SPEC, S
from tests.unit.operator.judge.short_run import judged, short_run

RAFT = SYSTEMS["RaftCluster"]
WORDS = {"name": "paid", "question": "Was all paid?", "held": "all was paid", "violated": "some was not paid"}
UNPAID = Figure("unpaid", "Unpaid", 3, "dollars", harm=True)


def records_with(system: System, expect: list[dict], folder: Path, monkeypatch) -> dict[str, CheckRecord]:
    """Judges a run as if the system were in the table in Raft's place."""
    monkeypatch.setitem(SYSTEMS, "RaftCluster", system)
    for check in system.checks.declared:
        if isinstance(check.by, OfHistory):
            monkeypatch.setitem(general.CHECKS, check.name, check.with_decider(general.HISTORY_RULE))
        else:
            monkeypatch.setitem(INVARIANTS if check.invariant else SYSTEM_MEASURES, check.name, check)
    made = short_run()
    made.change(spec={**SPEC, "expect": expect})
    return {record.check: record for record in judged(made, folder).checks}


@pytest.mark.parametrize("word", WORDS)
def test_a_check_without_words_cannot_exist(word: str) -> None:
    with pytest.raises(ValueError, match=f"needs words for: {word}"):
        Check(**{**WORDS, word: ""}, by=None)


def test_no_two_checks_share_a_name_or_an_anomaly() -> None:
    declared = [check.name for system in SYSTEMS.values() for check in system.checks.declared]
    for names in (declared, list_check_names(), list_anomaly_names()):
        assert len(set(names)) == len(names)
    assert get_declaration("freshReads").anomaly == "staleRead"
    assert (get_declaration("logMatching").invariant, get_declaration("countedOnce").invariant) == (
        True,
        False,
    )


@pytest.mark.parametrize(
    ("outcome", "result", "message", "clause"),
    [
        (CheckOutcome(1), "pass", "1 operation", None),
        (CheckOutcome(0), "unknown", "no operation", None),
        (CheckOutcome(9, undecided="the audit failed"), "unknown", "the audit failed", None),
        (CheckOutcome(9, Violation("o1 was free", ())), "fail", "o1 was free", "some was not paid"),
        (
            CheckOutcome(9, Violation("o1", (), Damage(3, "dollars", "$3 went unpaid"))),
            "fail",
            "o1",
            "$3 went unpaid",
        ),
    ],
)
def test_the_outcome_of_a_systems_check_reaches_its_record(
    outcome: CheckOutcome, result: str, message: str, clause: str | None, tmp_path: Path, monkeypatch
) -> None:
    check = Check(**WORDS, by=OfHistory(lambda _: outcome._replace(figures=(UNPAID,))))
    system = RAFT._replace(checks=Checks([check]))
    record = records_with(system, [{"check": "paid"}], tmp_path, monkeypatch)["paid"]
    assert (record.result, record.figures) == (result, (UNPAID,))
    assert_mentions(record.message, message)
    assert (record.damage and record.damage.clause) == clause
    assert record.exercised == bool(outcome.checked)


def test_the_damage_of_several_systems_adds_up_and_names_each() -> None:
    def broken(count: int) -> CheckRecord:
        damage = Damage(count, "count", f"{count} holds overlapped", (count * S,))
        return CheckRecord("mutualExclusion", "fail", 9, 0.0, damage=damage, figures=(UNPAID,))

    found = {Scope("redis", None): broken(3), Scope("etcd", None): broken(2)}
    total = InvariantResult("mutualExclusion", found).merge_all()
    clause = "3 holds overlapped (redis) and 2 holds overlapped (etcd)"
    assert (total.damage, total.figures[0].value) == (Damage(5, "count", clause, (2 * S, 3 * S)), 6)


@pytest.fixture(scope="module")
def verdict(tmp_path_factory: pytest.TempPathFactory) -> VerdictDocument:
    return judged(short_run(), tmp_path_factory.mktemp("run"))


IDLE = "etcd: nobody wrote after a later holder had entered, so there was nothing to refuse"


@pytest.mark.parametrize(
    ("name", "result", "message", "fields", "violated"),
    [
        ("linearizable", "fail", "", {"check": "linearizable"}, True),
        ("p99 of GET /a b during fault", "pass", "", {"check": "p99", "part": "GET /a b"}, False),
        ("anomaly staleRead", "pass", "", {"check": "freshReads", "anomaly": "staleRead"}, True),
        ("anomaly staleRead", "fail", "", {"check": "freshReads", "anomaly": "staleRead"}, False),
        ("ofAnotherLab", "fail", "", {"check": "ofAnotherLab"}, True),
        (
            "anomaly staleWriteAccepted of etcd",
            "pass",
            f"prevented by fencing=true - {IDLE}",
            {
                "check": "staleWritesRefused",
                "part": "etcd",
                "prevented_by": "fencing=true",
                "exercised": False,
            },
            False,
        ),
    ],
)
def test_a_record_of_an_earlier_release_gets_the_fields_from_its_name(
    name: str, result: Any, message: str, fields: dict[str, Any], violated: bool, verdict: VerdictDocument
) -> None:
    old = CheckRecord(name, result, 1, 0.0, message)
    (record,) = read_without_summary(verdict, checks=(old,)).checks
    assert record == replace(record, **fields)
    assert (record.damage is not None) == violated


@pytest.mark.parametrize("skews", [(1.0, 2.0), (2.0, 1.0)])
def test_a_number_is_bounded_in_every_system_that_has_it(skews, tmp_path, monkeypatch) -> None:
    measure = Measure(lambda run: Measurement(run.settings["skew"], "its skew"))
    system = RAFT._replace(checks=Checks([Check(**WORDS | {"name": "skew"}, by=measure)]))
    monkeypatch.setitem(SYSTEMS, "RaftCluster", system)
    monkeypatch.setitem(SYSTEM_MEASURES, "skew", system.checks.declared[-1])
    systems = [
        {"kind": "RaftCluster", "metadata": {"name": name}, "spec": {"skew": skew}}
        for name, skew in zip(("demo", "other"), skews, strict=True)
    ]
    made = short_run()
    made.change(spec={**SPEC, "systems": systems, "expect": [{"check": "skew", "atMost": "1.5"}]})
    record = judged(made, tmp_path).checks[0]
    assert record.result == "fail"
    assert_mentions(record.message, "its skew", "2.00", "1.5")
