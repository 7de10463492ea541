"""A service that got no request has passed nothing."""

from pathlib import Path

from faultlab_operator.runs.pod_records import RestartsRecord

from tests.unit.operator.judge.sample import START
from tests.unit.operator.judge.service_run import OK, service_run
from tests.unit.operator.judge.short_run import judged


def test_a_check_of_the_pods_passes_only_if_there_were_requests(tmp_path: Path) -> None:
    results = []
    for users in (10, 0):
        run = service_run(lambda *_: OK, "{check: restarts, atMost: '0'}", users=users)
        run.change(restarts=RestartsRecord(START))
        (folder := tmp_path / str(users)).mkdir()
        verdict = judged(run, folder)
        results.append((verdict.verdict, {check.result for check in verdict.checks}))
    assert results == [("Pass", {"pass"}), ("Inconclusive", {"unknown"})]
