"""An assertion in a client's own code is a rule about the store. One in its driver is an ordinary error."""

from pathlib import Path

import msgspec
import pytest

from faultlab.contract.locustfile.left_behind import Miss, Reason
from faultlab.contract.own_client import MISS
from faultlab.load.own_client import process, worker
from faultlab.masking.load import SECRETS

from tests.e2e.recount.audits import without_quotations
from tests.e2e.recount.files import Run
from tests.support.sentences import assert_mentions
from tests.unit.workloads.load.own_client.runs import check, judged, run

pytestmark = pytest.mark.slow

MESSAGE = "the accounts add up to 98, not 100"


def test_a_failed_assertion_fails_the_run_with_its_message(tmp_path: Path) -> None:
    body = f"""
    def add(self, value):
        assert nth_write() not in (20, 30), {MESSAGE!r}
        super().add(value)
    def failed(self, error):
        return not isinstance(error, TimeoutError)
    """
    verdict = run(tmp_path, "set", body)
    assert verdict.verdict == "Fail"
    assert verdict.headline[0] == f"Not as expected: {MESSAGE}."
    (tmp_path / "events.ndjson").touch()
    assert without_quotations(Run(tmp_path, ()), verdict.headline[0]) == "Not as expected: ."
    record = check(verdict, "audit")
    assert record.name == "assert at client.py, line 5"
    assert_mentions(record.message, MESSAGE, "2 times", "add")
    assert [operation["outcome"] for operation in record.evidence["operations"]] == ["info", "info"]


def test_an_assertion_of_a_client_that_lacked_a_file_is_undecided(tmp_path: Path) -> None:
    run(tmp_path, "set", "def add(self, value): assert nth_write() != 20; super().add(value)")
    history = (tmp_path / "history.ndjson").read_bytes()
    miss = Miss("glob", "in/*.csv", "client.py", 3, "in/a.csv", Reason.IGNORED, 9, ("in/*.csv",))
    end_ns = msgspec.json.decode(history.splitlines()[-1])["time"]
    event = {"process": "nemesis", "type": "info", "f": MISS, "value": miss, "time": end_ns}
    verdict = judged(tmp_path, history + msgspec.json.encode(event) + b"\n", "set")
    assert (verdict.verdict, check(verdict, "audit").result) == ("Inconclusive", "unknown")


def test_an_assertion_that_fails_every_final_read_is_not_blamed_on_time(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(worker, "MAX_FAILED_ASSERTIONS", 2)
    body = """
    async def check_size(self):
        assert len(VALUES) < 10
    async def read(self):
        async with asyncio.TaskGroup() as group:
            group.create_task(self.check_size())
        return list(VALUES)
    """
    verdict = run(tmp_path, "set", body, weights={"add": 1})
    assert (verdict.verdict, verdict.doubts) == ("Fail", ())
    assert check(verdict, "audit").message.startswith("`assert len(VALUES) < 10` failed (")
    assert "failed at least 2 times" in check(verdict, "audit").message
    kept = check(verdict, "acknowledgedWritesKept")
    assert kept.result == "unknown"
    assert kept.message.startswith("the assert at client.py, line")


def test_assertions_of_a_driver_or_before_the_load_do_not_fail_the_run(tmp_path: Path) -> None:
    body = """
    def add(self, value):
        number = nth_write()
        assert number > 1, "the store is still starting"
        if number == 20:
            exec(compile("assert False, 'bad packet'", "/site-packages/driver.py", "exec"))
        super().add(value)
    """
    verdict = run(tmp_path, "set", body)
    assert (verdict.verdict, verdict.operations.info) == ("Pass", 1)
    assert "AssertionError in add" in (tmp_path / "history.ndjson").read_text()


def test_the_message_of_an_assertion_is_masked(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    secrets = type(SECRETS)()
    monkeypatch.setenv("DB_PASSWORD", "s3cr3t-marker")
    secrets.learn_options((), {})
    monkeypatch.setattr(process, "SECRETS", secrets)
    body = """
    def add(self, value):
        assert nth_write() != 20, "refused " + os.environ["DB_PASSWORD"]
        super().add(value)
    """
    verdict = run(tmp_path, "set", body)
    assert check(verdict, "audit").message.startswith("refused __MASKED__")
    assert b"s3cr3t" not in msgspec.json.encode(verdict) + (tmp_path / "history.ndjson").read_bytes()
