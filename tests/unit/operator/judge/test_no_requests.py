"""A service that got no request has passed nothing."""

from pathlib import Path

from faultlab.history.events import Event

from tests.unit.operator.judge.sample import S
from tests.unit.operator.judge.service_run import OK, service_run
from tests.unit.operator.judge.short_run import judged


def test_a_check_passes_only_if_there_were_requests(tmp_path: Path) -> None:
    results = []
    for users in (10, 0):
        run = service_run(lambda *_: OK, "{check: noFalseRejections}", users=users)
        run.history.append(Event("nemesis", "info", "connections", None, {"attempts": []}, 31 * S))
        (folder := tmp_path / str(users)).mkdir()
        verdict = judged(run, folder)
        results.append((verdict.verdict, {check.result for check in verdict.checks}))
    assert results == [("Pass", {"pass"}), ("Inconclusive", {"unknown"})]
