"""`acknowledgedWritesKept` passes only if no read showed a loss, and one could have."""

import time
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from faultlab.contract.run import VerdictDocument
from faultlab.history.events import Event
from faultlab_operator.judge.linearizability import run_faultlab_checker
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge.summary.outcome import describe_outcome
from faultlab_operator.judge.verdict import judge

from tests.e2e.recount.files import Run
from tests.e2e.recount.rules import problems
from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.sample import MEMBERS, MS, SPEC, S, sample

BEFORE = "1 write a 0; 2 write b 0"
"""Each step is a second, an operation on one key, its value, and the number of the member that answered. The
fault lasts from 10 s to 20 s."""
AFTER = "23 write z 0; 25 read z 0"


def judged(
    folder: Path,
    steps: str,
    *,
    kind: str = "RaftCluster",
    action: str = "kill",
    members: int = 5,
    **settings: Any,
) -> VerdictDocument:
    made = sample(rate=0)
    for step in steps.split(";"):
        second, f, text, number = step.split()
        value = None if text == "-" else text.split(">") if f == "cas" else text
        at_ns, member = round(float(second) * S), MEMBERS[int(number)]
        made.history += [
            Event(0, "invoke", f, "k", None if f == "read" else value, at_ns, member=member),
            Event(0, "ok", f, "k", value, at_ns + MS, member=member),
        ]
    spec = {
        **SPEC,
        "systems": [{"kind": kind, "metadata": {"name": "demo"}, "spec": settings}],
        "expect": [{"check": "acknowledgedWritesKept"}],
    }
    fault = replace(made.record.faults[0], action=action)
    made.change(spec=spec, faults=(fault,), members={"demo": MEMBERS[:members]}, client_sides={})
    return judge(load_run(made.write(folder)), run_faultlab_checker, time.monotonic() + 20)


@pytest.mark.parametrize(
    ("between", "result"),
    [
        pytest.param("21 read b 0", "pass", id="kept"),
        pytest.param("21 read - 0", "fail", id="came back empty"),
        pytest.param("21 read a 0", "fail", id="came back without its last write"),
        pytest.param("11 read a 1; 21 read b 0", "pass", id="a stale read, for it was seen again"),
        pytest.param("10.5 read b 0; 11 read a 1; 21 cas b>c 0", "pass", id="seen again by a cas"),
        pytest.param("11 read b 0; 12 read a 1", "unknown", id="lost or stale"),
        pytest.param("21 write c 0; 22 read c 0", "unknown", id="overwritten before anybody read it"),
        pytest.param("9 read b 0; 15 write c 0; 22 read c 0", "unknown", id="read only before the kill"),
    ],
)
def test_what_the_reads_between_a_kill_and_the_next_write_prove(
    tmp_path: Path, between: str, result: str
) -> None:
    verdict = judged(tmp_path, f"{BEFORE}; {between}; {AFTER}")
    assert verdict.checks[0].result == result, verdict.checks[0].message
    assert verdict.lost_writes == (result == "fail")


def test_a_loss_at_a_failover_is_reported_and_recounted_although_it_was_covered(tmp_path: Path) -> None:
    verdict = judged(tmp_path, f"{BEFORE}; 11 read a 1; 12 write z 1; 25 read z 1")
    sentence = verdict.headline[1]
    assert verdict.verdict == "Fail"
    assert_mentions(sentence, "1 acknowledged write", "covered")
    assert [write["value"] for write in verdict.checks[0].evidence["gone"]] == ["b"]
    assert not problems(Run(tmp_path), sentence)
    assert problems(Run(tmp_path), sentence.replace("1", "2"))


@pytest.mark.parametrize(("read", "result"), [("22 read c 0", "pass"), ("22 write d 0", "unknown")])
def test_what_is_written_during_a_cut_tests_it_too(tmp_path: Path, read: str, result: str) -> None:
    verdict = judged(tmp_path, f"{BEFORE}; 15 write c 0; {read}; {AFTER}", action="")
    assert verdict.checks[0].result == result


@pytest.mark.parametrize(
    ("system", "result"),
    [
        ({"reads": "stale"}, "pass"),
        ({"reads": "stale", "members": 1}, "fail"),
        ({"kind": "MultiLeaderStore"}, "pass"),
        ({"kind": "QuorumStore", "writeQuorum": 1, "readQuorum": 1}, "pass"),
        ({"kind": "QuorumStore", "sloppy": True}, "pass"),
        ({"kind": "QuorumStore"}, "fail"),
    ],
    ids=str,
)
def test_a_copy_that_may_lag_proves_no_loss_and_the_words_claim_none_was_ruled_out(
    tmp_path: Path, system: dict[str, Any], result: str
) -> None:
    verdict = judged(tmp_path, f"{BEFORE}; 11 read a 0; {AFTER}", **system)
    assert verdict.checks[0].result == result
    if result == "pass":
        assert_mentions(describe_outcome("Pass", verdict.checks[:1]), "ended", "latest write", absent="lost")
