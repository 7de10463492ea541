"""Why a run failed, as the page draws it."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.proofs import Proof, Proofs
from faultlab.contract.run import CheckRecord
from faultlab.contract.run_files import VERDICT_FILE
from faultlab.contract.summary import Damage
from faultlab.contract.web_ui import Differences
from faultlab.history.events import Event
from faultlab_operator.judge.linearizability import HistoryChecks, run_faultlab_checker
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.replay.proofs import extract_proofs

from tests.support.sentences import assert_mentions
from tests.unit.operator.http.pages_lab import make_lab, serving
from tests.unit.operator.judge.sample import sample

SINCE_MS = 1_780_272_000_000


def history(*rows: tuple[Any, ...]) -> list[Event]:
    """Builds a history from rows of (process, f, value, start in ms, end in ms)."""
    events = []
    for process, f, value, start, end in rows:
        asked = None if f == "read" else value
        events.append(Event(process, "invoke", f, "k", asked, start * 1_000_000, member="demo-0"))
        events.append(Event(process, "ok", f, "k", value, end * 1_000_000, member="demo-0"))
    return sorted(events, key=lambda event: event.time)


def linearizable(*rows: tuple[Any, ...]) -> CheckRecord:
    return HistoryChecks(history(*rows), "", run_faultlab_checker, float("inf")).linearizable


def only(found: list[Proof]) -> Proof:
    (proof,) = found
    return proof


def test_a_stale_read_is_drawn_with_what_the_key_could_hold() -> None:
    record = linearizable((0, "write", "1", 0, 1), (0, "write", "2", 2, 3), (1, "read", "1", 4, 5))
    proof = only(list(extract_proofs([record], SINCE_MS)))
    assert [(op.did, op.from_ms - SINCE_MS, op.to_ms) for op in proof.operations] == [
        ("wrote 1", 0, SINCE_MS + 1), ("wrote 2", 2, SINCE_MS + 3), ("read 1", 4, SINCE_MS + 5),
    ]  # fmt: skip
    assert proof.misfit == proof.operations[-1].id
    assert [span.values for span in proof.held] == [("1", "nothing"), ("1",), ("1", "2"), ("2",)]
    assert proof.held[-1].to_ms == proof.operations[-1].to_ms
    assert_mentions(proof.why, "Client 1", "read 1", "key k", 2)


def test_what_nobody_wrote_is_called_so() -> None:
    proof = only(list(extract_proofs([linearizable((1, "read", "9", 4, 5))], SINCE_MS)))
    assert "only be nothing" in proof.why


def test_stale_reads_are_reported_with_the_write_that_they_missed() -> None:
    read = {
        "index": 5,
        "process": 1,
        "f": "read",
        "key": "k",
        "result": "1",
        "outcome": "ok",
        "startNs": 9,
        "endNs": 10,
    }
    write = {**read, "index": 2, "process": 0, "f": "write", "value": "2", "startNs": 1, "endNs": 2}
    evidence = {"stale": [{**read, "newer": write}], "stalest": {**read, "newer": write}, "count": 7}
    proof = only(list(extract_proofs([CheckRecord("freshReads", "fail", 9, 1.0, "", evidence)], SINCE_MS)))
    assert [operation.did for operation in proof.operations] == ["wrote 2", "read 1"]
    assert (proof.misfit, proof.others) == (5, 6)

    evidence["stalest"] = {**read, "index": 8, "newer": write}
    proof = only(list(extract_proofs([CheckRecord("freshReads", "fail", 9, 1.0, "", evidence)], SINCE_MS)))
    assert proof.misfit == 8


def test_checks_without_evidence_prove_nothing() -> None:
    assert not list(extract_proofs([CheckRecord("failover", "fail", 1, 1.0, "too slow")], SINCE_MS))


@pytest.mark.slow
async def test_a_run_differs_from_another_by_its_settings(tmp_path: Path) -> None:
    lab = make_lab(tmp_path)
    for uid in ("one", "two"):
        path = lab.keep("run", uid)
        sample().write(path)
        judge_directory(path)
        verdict = msgspec.json.decode((path / VERDICT_FILE).read_bytes())
        verdict["settings"] = {"load": {"users": 1 + (uid == "two")}}
        (path / VERDICT_FILE).write_bytes(msgspec.json.encode(verdict))
    async with serving(lab) as (page, _):
        answer = await page.get("/v1/runs/two/differences", params={"from": "one"})
        found = msgspec.json.decode(await answer.read(), type=Differences).settings
        assert [(difference.name, difference.before, difference.after) for difference in found] == [
            ("load.users", "1", "2")
        ]
        assert (await page.get("/v1/runs/two/differences")).status == 404


@pytest.mark.slow
async def test_they_are_served_for_runs_that_are_over(tmp_path: Path) -> None:
    lab = make_lab(tmp_path)
    path = lab.keep("run", "one")
    sample().write(path)
    judge_directory(path)
    async with serving(lab) as (page, _):
        answer = await page.get("/v1/runs/one/proofs")
        assert answer.status == 200
        msgspec.json.decode(await answer.read(), type=Proofs)
        assert (await page.get("/v1/runs/none/proofs")).status == 404


@pytest.mark.parametrize("count", [41, 60])
def test_a_long_proof_says_how_much_is_left_out(count: int) -> None:
    write = {"process": 0, "f": "write", "key": "k", "value": "2", "outcome": "ok", "startNs": 1, "endNs": 2}
    gone = [{**write, "index": number} for number in range(count)]
    record = CheckRecord("acknowledgedWritesKept", "fail", 99, 1.0, "", {"gone": gone, "count": 100})
    proof = only(list(extract_proofs([record], SINCE_MS)))
    assert len(proof.operations) + proof.others == 100


@pytest.mark.parametrize(
    ("size", "ending"), [(1060, "That proves 562 of the 1,060 losses."), (562, "newer.")]
)
def test_a_proof_of_only_a_part_of_the_losses_says_so(size: int, ending: str) -> None:
    write = {"index": 0, "process": 0, "f": "write", "key": "k", "outcome": "ok", "startNs": 1, "endNs": 2}
    evidence, damage = {"gone": [write], "count": 562}, Damage(size, "count", "writes were lost")
    record = CheckRecord("acknowledgedWritesKept", "fail", 99, 1.0, "", evidence, damage=damage)
    assert only(list(extract_proofs([record], SINCE_MS))).why.endswith(ending)
