"""A service does not pass while one of its containers is in a crash loop, however well the others serve."""

from pathlib import Path
from typing import Any

import pytest

from faultlab_operator.common.pod_problems import Crash, find_crashes

from tests.support.sentences import mentions
from tests.unit.operator.judge.service_run import OK, service_run
from tests.unit.operator.judge.short_run import recounted

BACKING_OFF = {"waiting": {"reason": "CrashLoopBackOff"}}
RUNNING = {"running": {}}


def ended(code: int, reason: str = "Error") -> dict[str, Any]:
    return {"terminated": {"exitCode": code, "reason": reason}}


@pytest.mark.parametrize(
    ("state", "last", "ready", "codes"),
    [
        (BACKING_OFF, ended(1), False, [1]),
        (RUNNING, ended(1), False, [1]),
        (ended(1), ended(137), False, [1]),
        (BACKING_OFF, ended(0, "Completed"), False, [0]),
        (BACKING_OFF, ended(137, "OOMKilled"), False, [137]),
        (BACKING_OFF, ended(137), False, []),  # The fault's own kill.
        (RUNNING, ended(1), True, []),
        (RUNNING, {}, False, []),
    ],
)
def test_only_a_container_that_ended_by_itself_and_is_not_ready_counts(state, last, ready, codes) -> None:
    container = {"name": "app", "state": state, "lastState": last, "ready": ready}
    pod = {"metadata": {"name": "web-1"}, "status": {"containerStatuses": [container]}}
    assert find_crashes([pod]) == tuple(Crash("web-1", "app", code) for code in codes)
    pod["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    assert find_crashes([pod]) == ()


@pytest.mark.parametrize(
    ("crashed", "expected"), [((), "Pass"), ((Crash("web-1", "app", 3),), "Inconclusive")]
)
def test_a_crash_loop_rules_out_a_pass(crashed, expected, tmp_path: Path) -> None:
    made = service_run(lambda *_: OK, "{check: recovered, atMost: 5s}")
    made.change(crashes=crashed)
    verdict = recounted(made, tmp_path)
    assert verdict.verdict == expected
    assert any(mentions(reason, "app", "exited", "code 3") for reason in verdict.reasons) == bool(crashed)
