"""Locks side by side are judged each by itself, and twice: by the guard, and by their clients' history."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.run import PhaseRecord, VerdictDocument
from faultlab.contract.web_ui import Mark
from faultlab.history.events import Event
from faultlab_operator.judge.expectations import find_expectation_errors
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.replay.playback import build_replay
from faultlab_operator.replay.proofs import extract_proofs
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.scenario.dry_run import find_faults_without_targets
from faultlab_operator.scenario.manifests import build_fault_manifest
from faultlab_operator.scenario.resource import Scenario

from tests.support.sentences import Fact, assert_mentions, mentions
from tests.unit.operator.judge.sample import MS, Sample, at

GUARD = "locks-guard-0"


class Locks:
    """A run in which the locks of etcd and Redis were held in turn. Tests add further events."""

    def __init__(self) -> None:
        spec = {"backends": [{"type": "redis"}, {"type": "etcd"}]}
        system = {"kind": "LockComparison", "metadata": {"name": "locks"}, "spec": spec}
        self.run = Sample(
            RunRecord(
                "locks", "faultlab", "embedded", 1, at(0), {"systems": [system]},
                phases=(PhaseRecord("WarmUp", at(0), at(MS)),),
                members={"locks": (GUARD, "locks-redis-0")}, kinds={"locks": "LockComparison"},
                load_started_at=at(0), history_complete=True,
            )
        )  # fmt: skip
        self._process = 0
        for turn in range(3):
            self.hold("redis", f"r{turn}", None, 100 * turn, 100 * turn + 50)
            self.hold("etcd", f"e{turn}", turn, 100 * turn, 100 * turn + 50)

    def hold(
        self, lock: str, name: str, token: int | None, from_ms: int, to_ms: int, wrote_ms: int | None = None,
        taken: bool = True,
    ) -> None:  # fmt: skip
        """Writes at once, or when it is said."""
        wrote_ms = from_ms + 6 if wrote_ms is None else wrote_ms
        self._did(lock, "acquire", None, [name, token], from_ms)
        self._did(lock, "release", [name, token], [name, token], to_ms)
        self._process += 1
        self._did(lock, "enter", name, [name], from_ms + 3)
        self._did(lock, "guarded", name, [name, True, taken], wrote_ms)
        self._process += 1

    def loses(self, lock: str, name: str, at_ms: int) -> None:
        self._did(lock, "lost", name, [name], at_ms)
        self._process += 1

    def kept(self, lock: str, opened: list[str], fenced: list[str]) -> None:
        """Records the lock's final read."""
        registers = {"open": opened, "fenced": fenced}
        contents = {
            name: {"value": ledger[-1], "writes": len(ledger), "ledger": ledger}
            for name, ledger in registers.items()
        }
        self._did(lock, "contents", None, contents, 900)
        self._process += 1

    def _did(self, lock: str, f: str, value: Any, result: Any, at_ms: int) -> None:
        self.run.history += [
            Event(self._process, "invoke", f, lock, value, at_ms * MS, member="locks-clients"),
            Event(self._process, "ok", f, lock, result, (at_ms + 1) * MS, member="locks-clients"),
        ]

    def guard_says(self, type_: str, at_ms: int, detail: str) -> None:
        self.run.say(type_, at_ms * MS, subject=GUARD, detail=detail)

    def judged(self, directory: Path, *expect: dict[str, str]) -> VerdictDocument:
        self.run.change(spec={**self.run.record.spec, "expect": list(expect)})
        return judge_directory(self.run.write(directory))


def results(verdict: VerdictDocument) -> dict[str, str]:
    return {check.name: check.result for check in verdict.checks}


def test_what_breaks_as_expected_at_one_backend_excuses_no_other(tmp_path: Path) -> None:
    locks = Locks()
    locks.hold("redis", "a", None, 400, 600)
    locks.hold("redis", "b", None, 500, 700)
    locks.guard_says("Overlap", 503, "redis b a")
    expected = {"anomaly": "mutualExclusionViolated", "of": "redis"}
    verdict = locks.judged(tmp_path, expected)
    assert verdict.verdict == "Pass", verdict.reasons
    assert results(verdict) == {"anomaly mutualExclusionViolated of redis": "pass", "mutualExclusion": "pass"}
    locks.hold("etcd", "c", 7, 400, 600)
    locks.hold("etcd", "d", 8, 500, 700)
    locks.guard_says("Overlap", 503, "etcd d c")
    verdict = locks.judged(tmp_path, expected)
    assert verdict.verdict == "Fail"
    assert "etcd" in verdict.reasons[0]
    assert "redis" not in verdict.reasons[0]


def test_the_proof_of_two_holders_shows_only_the_two_that_clash(tmp_path: Path) -> None:
    locks = Locks()
    locks.hold("redis", "holder/0-1", None, 400, 6000)
    for turn in range(30):
        locks.hold("redis", f"clients/1-{turn}", None, 500 + 100 * turn, 551 + 100 * turn)
        locks.guard_says("Overlap", 503 + 100 * turn, f"redis clients/1-{turn} holder/0-1")
    verdict = locks.judged(tmp_path, {"anomaly": "mutualExclusionViolated", "of": "redis"})
    (proof,) = extract_proofs(verdict.checks, 0)
    bars = [(operation.member, operation.from_ms, operation.to_ms) for operation in proof.operations]
    assert bars == [("holder", 401, 6000), ("clients", 501, 551)]
    assert_mentions(proof.why, "Both", "50 ms")
    assert len(verdict.checks[0].evidence["window"]) <= 4
    # This guard reports no ends, like those of earlier releases, so the replay takes them from the history.
    began, ended, *_ = (
        change for change in build_replay(tmp_path).changes if isinstance(change, Mark) and change.clash
    )
    assert (began.event, ended.event, ended.at_ms - began.at_ms) == ("Overlap", "OverlapEnded", 48)
    assert began.clash is not None
    assert [holder.member for holder in began.clash.holders] == ["holder", "clients"]


def test_two_judges_that_differ_prove_nothing(tmp_path: Path) -> None:
    seen_by_the_guard_alone = Locks()
    seen_by_the_guard_alone.guard_says("Overlap", 103, "redis r1 r0")
    known_to_clients_alone = Locks()
    known_to_clients_alone.hold("redis", "a", None, 400, 600)
    known_to_clients_alone.hold("redis", "b", None, 500, 700)
    for locks in (seen_by_the_guard_alone, known_to_clients_alone):
        verdict = locks.judged(tmp_path, {"check": "mutualExclusion", "of": "redis"})
        assert verdict.verdict == "Inconclusive"
        assert "two sources disagree" in verdict.reasons[0]


@pytest.mark.parametrize(("lock", "token", "result"), [("etcd", 3, "pass"), ("redis", None, "fail")])
def test_a_late_write_is_refused_where_there_are_tokens(
    tmp_path: Path, lock: str, token: int | None, result: str
) -> None:
    locks, taken = Locks(), token is None
    locks.hold(lock, "paused", token, 400, 500, wrote_ms=700, taken=taken)
    locks.hold(lock, "next", None if taken else 4, 510, 600)
    locks.guard_says("StaleWrite", 700, f"{lock} paused next {'accepted' if taken else 'refused'}")
    verdict = locks.judged(tmp_path, {"check": "staleWritesRefused", "of": lock})
    assert results(verdict)[f"staleWritesRefused of {lock}"] == result
    assert verdict.verdict == result.title()
    (summary,) = (part for part in verdict.parts if part.name == lock)
    assert summary.happened.startswith(f"5 acquisitions, 1 late write {'accepted' if taken else 'refused'}")
    assert any(mentions(sentence, "0.7 s", "late write") for sentence in verdict.story)
    assert summary.why in (tmp_path / "report.html").read_text()


@pytest.mark.parametrize(("came", "result"), [("refused", "pass"), ("accepted", "fail"), (None, "unknown")])
def test_of_a_write_that_was_on_its_way_for_long_only_the_guard_knows(
    tmp_path: Path, came: str | None, result: str
) -> None:
    locks = Locks()
    locks.hold("etcd", "slow", 3, 400, 500, wrote_ms=410)
    answer = locks.run.history.pop()
    locks.run.history.append(Event(answer.process, "info", "guarded", "etcd", "slow", 450 * MS))
    locks.hold("etcd", "next", 4, 510, 600)
    if came:
        locks.guard_says("StaleWrite", 700, f"etcd slow next {came}")
    verdict = locks.judged(tmp_path, {"check": "staleWritesRefused", "of": "etcd"})
    assert results(verdict)["staleWritesRefused of etcd"] == result


def test_a_write_that_was_refused_was_late_however_long_it_took(tmp_path: Path) -> None:
    locks = Locks()
    locks.hold("etcd", "slow", 3, 400, 500, wrote_ms=410, taken=False)
    answer = locks.run.history.pop()
    locks.run.history.append(msgspec.structs.replace(answer, time=700 * MS))
    locks.hold("etcd", "next", 4, 510, 600)
    locks.guard_says("StaleWrite", 700, "etcd slow next refused")
    verdict = locks.judged(tmp_path, {"check": "staleWritesRefused", "of": "etcd"})
    assert results(verdict)["staleWritesRefused of etcd"] == "pass"


@pytest.mark.parametrize(
    ("opened", "fenced", "expected"),
    [
        ("e0 e1 e2 next paused", "e0 e1 e2 next", None),
        ("e0 e1 e2 next", "e0 e1 e2 next", ["open register", "no write", "paused"]),
        ("e0 e1 e2 next paused", "e0 e1 e2 next paused", ["fenced register", "paused", "refused"]),
        ("e0 e2 e1 next paused", "e0 e1 e2 next", ["open register", "e1", "after", "e2"]),
        ("e0 e1 e2 next paused other", "e0 e1 e2 next", ["other", "never sent"]),
    ],
)
def test_the_final_data_must_match_the_acknowledged_writes(
    tmp_path: Path, opened: str, fenced: str, expected: list[Fact] | None
) -> None:
    locks = Locks()
    locks.hold("etcd", "paused", 3, 400, 500, wrote_ms=700, taken=False)
    locks.hold("etcd", "next", 4, 510, 600)
    locks.guard_says("StaleWrite", 700, "etcd paused next refused")
    locks.kept("etcd", opened.split(), fenced.split())
    verdict = locks.judged(tmp_path, {"check": "mutualExclusion"})
    assert verdict.verdict == ("Inconclusive" if expected else "Pass"), verdict.reasons
    if expected:
        assert any(mentions(reason, *expected) for reason in verdict.reasons)
    else:
        assert results(verdict)["contentsAgree"] == "pass"


def test_a_register_that_counts_writes_and_lists_none_does_not_agree(tmp_path: Path) -> None:
    locks = Locks()
    locks._did("etcd", "contents", None, {"open": {"writes": 2}}, 900)
    verdict = locks.judged(tmp_path, {"check": "mutualExclusion"})
    assert any(mentions(reason, "2 writes", "ledger", "empty") for reason in verdict.reasons)


def test_a_lower_token_in_the_register_that_compares_them_is_a_late_write_that_was_taken(
    tmp_path: Path,
) -> None:
    locks = Locks()
    locks.hold("etcd", "paused", 3, 400, 500, wrote_ms=700)
    locks.hold("etcd", "next", 4, 510, 600)
    ledger = ["e0", "e1", "e2", "next", "paused"]
    locks.kept("etcd", ledger, ledger)
    verdict = locks.judged(tmp_path, {"check": "staleWritesRefused", "of": "etcd"})
    assert verdict.verdict == "Inconclusive"
    assert_mentions(verdict.reasons[0], "paused", "greater token")


@pytest.mark.parametrize(("heard_ms", "verdict"), [(480, "Pass"), (520, "Fail"), (None, "Pass")])
def test_who_loses_a_lock_is_to_hear_of_it_before_another_has_it(
    tmp_path: Path, heard_ms: int | None, verdict: str
) -> None:
    locks = Locks()
    locks.hold("redis", "cut off", None, 400, 500)
    locks.hold("redis", "next", None, 510, 600)
    if heard_ms:
        locks.loses("redis", "cut off", heard_ms)
    judged = locks.judged(tmp_path, {"check": "lossesHeardLate", "atMost": "0"})
    assert judged.verdict == verdict, judged.reasons
    assert ("(redis 1)" in judged.checks[0].message) == (verdict == "Fail")


def test_nobody_refused_what_never_came(tmp_path: Path) -> None:
    asked = Locks().judged(tmp_path, {"check": "staleWritesRefused", "of": "etcd"})
    assert asked.verdict == "Inconclusive"
    assert "nothing to refuse" in asked.reasons[0]
    assert results(Locks().judged(tmp_path, {"check": "mutualExclusion"})) == {"mutualExclusion": "pass"}


def test_a_fault_without_a_selector_is_for_the_only_system_there_is() -> None:
    systems = [{"kind": "LockComparison", "metadata": {"name": name}} for name in ("one", "other")]
    pause = {"target": {"members": ["one-guard-0"]}, "action": "pause", "duration": "1s"}
    for count, aimed in ((1, {"system": {"kind": "LockComparison", "name": "one"}}), (2, None)):
        spec = {
            "systems": systems[:count],
            "timeline": [{"at": "0s", "fault": {"kind": "ProcessFault", "spec": pause}}],
            "expect": [{"check": "mutualExclusion"}],
        }
        scenario = Scenario.parse({"metadata": {"name": "run", "namespace": "lab", "uid": "1"}, "spec": spec})
        assert build_fault_manifest(scenario, 0, "run-fault-1", 1)["spec"].get("selector") == aimed
        assert len(find_faults_without_targets(scenario)) == (aimed is None)


def test_a_backend_that_is_not_there_is_refused_with_those_that_are() -> None:
    kinds, parts = ["LockComparison"], ["redis", "etcd"]
    (expected,) = find_expectation_errors(
        [ExpectEntry(check="mutualExclusion", of="zookeeper")], kinds, parts
    )
    assert_mentions(expected, "component", "zookeeper", "one of redis, etcd")
    (expected,) = find_expectation_errors([ExpectEntry(check="linearizable", of="etcd")], kinds, parts)
    assert expected.endswith("leave `of` out")
    (expected,) = find_expectation_errors([ExpectEntry(check="linearizable")], kinds, parts, has_load=False)
    assert_mentions(expected, "none", "contentsAgree, mutualExclusion, staleWritesRefused")
    assert (
        find_expectation_errors(
            [ExpectEntry(check="lossesHeardLate", at_most="0")], kinds, parts, has_load=False
        )
        == []
    )
    assert (
        find_expectation_errors([ExpectEntry(anomaly="staleWriteAccepted", of="redis")], kinds, parts) == []
    )
