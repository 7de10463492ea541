"""A power failure that could not have lost anything proves nothing, and any other keeps its verdict."""

from datetime import timedelta
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from faultlab.contract.power_failure import FileLeftAlone, PowerFailure
from faultlab.contract.run import CheckRecord, FaultRecord
from faultlab.contract.summary import Damage
from faultlab_operator.common.times import format_time, parse_time
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge.power_failures import find_power_failure_doubts
from faultlab_operator.report.page import render_report

from tests.unit.operator.judge.service_run import BEGINS, HEALED, OK, REFUSED, between, service_run
from tests.unit.operator.judge.short_run import judged
from tests.unit.operator.judge.test_audits import FAILED, audited

ERRORS = '{check: errorRate, during: fault, atMost: "0.01"}'
ERRORS_EXPECTED = '{anomaly: errorRateTooHigh, during: fault, atMost: "0.01"}'
SOUND, BROKEN = (lambda *_: OK), between(BEGINS, HEALED, REFUSED)
INDEX = (FileLeftAlone("/data/<b>{remedy}[red]", "mapped"),)
SYNCED = PowerFailure("cache-0", crashes=1)
SPARED = PowerFailure("cache-2")
OUTSIDE = PowerFailure("cache-0", 1, 9, 90, (FileLeftAlone("/wal/1", "outsidePath"),))
MAPPED = PowerFailure("cache-1", crashes=1, unfollowed=INDEX)


def run_with(failures, service=SOUND, expect=ERRORS, **fields):
    run = service_run(service, expect)
    fault = replace(run.record.faults[0], power_failures=failures, **fields)
    run.record = replace(run.record, faults=(fault,))
    return run


@pytest.mark.parametrize(
    ("failures", "service", "expect", "verdict", "doubts"),
    [
        ((), SOUND, ERRORS, "Pass", ()),
        ((SYNCED, SPARED), SOUND, ERRORS, "Pass", ()),
        ((SPARED,), SOUND, ERRORS, "Inconclusive", ("noCrash",)),
        ((SYNCED, MAPPED), SOUND, ERRORS, "Inconclusive", ("writesNotFollowed",)),
        ((OUTSIDE,), SOUND, ERRORS, "Inconclusive", ("writesNotFollowed",)),
        ((MAPPED,), BROKEN, ERRORS, "Fail", ()),
        ((MAPPED,), SOUND, ERRORS_EXPECTED, "Inconclusive", ("writesNotFollowed",)),
    ],
    ids=["stored run", "synced all", "no crash", "mapped", "lost some", "damage shown", "anomaly impossible"],
)
@pytest.mark.slow
def test_a_power_failure_that_may_have_spared_data_is_inconclusive(
    tmp_path: Path, failures, service, expect, verdict, doubts
):
    document = judged(run_with(failures, service, expect), tmp_path)
    assert (document.verdict, document.doubts) == (verdict, doubts)


def test_a_record_of_an_earlier_release_still_loads() -> None:
    stored = b'{"pod": "cache-0", "crashes": 1, "followedNone": false}'
    assert msgspec.json.decode(stored, type=PowerFailure) == SYNCED


@pytest.mark.slow
def test_a_loss_that_an_audit_found_is_not_doubted(tmp_path: Path) -> None:
    run = audited(FAILED)
    run.record = replace(run.record, faults=(replace(run.record.faults[0], power_failures=(MAPPED,)),))
    document = judged(run, tmp_path)
    assert (document.verdict, document.doubts) == ("Fail", ())


@pytest.mark.parametrize(("check", "stands"), [("acknowledgedWritesKept", True), ("errorRate", False)])
def test_an_expected_loss_raises_no_doubt_and_expected_errors_show_no_loss(check: str, stands: bool) -> None:
    anomaly_record = CheckRecord(
        check, "pass", 1, 0.0, check=check, anomaly="it", damage=Damage(1, "count", "it")
    )
    assert bool(find_power_failure_doubts(run_with((MAPPED,)).record, [anomaly_record])) != stands


@pytest.mark.slow
def test_verdict_and_report_have_the_bytes_and_the_files_as_masked_text(tmp_path: Path) -> None:
    secret = FileLeftAlone("/data/token=hunter2hunter2", "ioUring")
    failures = PowerFailure("cache-0", 1, 12, 34567), replace(MAPPED, unfollowed=(*INDEX, secret))
    document = judged(run_with(failures, measured=f"cannot follow {secret.path}"), tmp_path)
    assert "cache-1" in document.reasons[0]
    assert "/data/<b>{remedy}[red] (mapped into memory)" in document.reasons[0]
    assert document.faults[0].power_failures[0].dropped_bytes == 34567
    assert "hunter2" not in repr(document)
    page = render_report(load_run(tmp_path), document)
    assert "34,567" in page
    assert "/data/&lt;b&gt;{remedy}[red]" in page
    assert "/data/<b>" not in page


@pytest.mark.parametrize("service", [SOUND, BROKEN], ids=["Pass", "Fail"])
@pytest.mark.parametrize(("killed", "is_its_crash"), [("cache-0", True), ("web-0", False)])
@pytest.mark.slow
def test_the_summary_has_both_halves_of_a_power_failure(tmp_path: Path, service, killed, is_its_crash):
    run = run_with((SYNCED,), service, kind="DiskFault", action="", does="loses /data", pods=("cache-0",))
    disk = run.record.faults[0]
    at = format_time(parse_time(disk.healed_at) - timedelta(seconds=1))
    kill = FaultRecord("kill", "ProcessFault", at, at, disk.healed_at, disk.healed_at)
    run.record = replace(
        run.record, faults=(disk, replace(kill, action="kill", pods=(killed,), onsets={killed: at}))
    )
    cause = judged(run, tmp_path).lesson.cause
    assert ("/data" in cause and f"{killed} was killed" in cause) == is_its_crash


def test_a_secret_in_the_path_is_masked_in_what_the_fault_does(tmp_path: Path) -> None:
    path = "/data/token=hunter2hunter2"
    run_with((), spec={"path": path}, does=f"fills {path}").write(tmp_path)
    assert "hunter2" not in repr(load_run(tmp_path).record.faults)
