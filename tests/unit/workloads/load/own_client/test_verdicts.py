"""Stores with planted bugs, and clients with quirks, from the load to the verdict."""

import pytest

from faultlab.contract.locustfile.left_behind import LeftBehind, Reason
from faultlab.contract.own_client import CLIENT_WORKLOADS
from faultlab.load.own_client import process
from faultlab.load.own_client.workloads import derive_first_value
from faultlab_operator.judge.checks.levels import LEVEL_CHECKS

from tests.support.polling import wait_until
from tests.support.sentences import assert_mentions, mentions
from tests.unit.workloads.load.own_client.runs import check, failed, judged, run, worker_for

pytestmark = pytest.mark.slow

KEPT = "acknowledgedWritesKept"
ALL_THAT_FIT = {
    "set": ("noDuplicates", "freshReads"),
    "register": (KEPT, "freshReads", "sequential", "causal", "session", "eventual"),
    "queue": ("noDuplicates",),
    "log": ("noDuplicates",),
    "list-append": ("freshReads", "readCommitted", "readAtomic"),
}


@pytest.mark.parametrize("workload", CLIENT_WORKLOADS)
def test_a_sound_store_passes_every_check_of_its_workload(tmp_path, workload):
    # Users that take turns never overlap, without which no isolation level is decided.
    own = [name for name in CLIENT_WORKLOADS[workload].checks if name not in LEVEL_CHECKS]
    verdict = run(tmp_path, workload, expect=(*own, *ALL_THAT_FIT[workload]))
    assert (verdict.verdict, verdict.reasons) == ("Pass", ())
    assert verdict.operations.ok > 150


def _dropping(method: str) -> str:
    return f"""
    def {method}(self, value):
        if nth_write() not in (20, 21, 40):
            super().{method}(value)
    """


@pytest.mark.parametrize(("workload", "method"), [("set", "add"), ("queue", "enqueue")])
def test_each_dropped_write_is_counted_and_named(tmp_path, workload, method):
    verdict = run(tmp_path, workload, _dropping(method))
    assert (verdict.verdict, verdict.lost_writes, failed(verdict)) == ("Fail", 3, {KEPT})
    # The trial made two writes.
    assert [lost_write["value"] % 1000 for lost_write in check(verdict, KEPT).evidence["gone"]] == [
        18,
        19,
        38,
    ]


BUGS = {
    "an invented value": (
        "set",
        "def read(self): return [*VALUES, 42]",
        {"noUnexpectedValues"},
    ),
    "an invented message": (
        "queue",
        "def enqueue(self, value): QUEUE.extend([value, 42] if nth_write() == 20 else [value])",
        {"noUnexpectedValues"},
    ),
    "a truncated log": (
        "log",
        """
        def send(self, key, value):
            if nth_write() == 60:
                del LISTS[key][-3:]
            return super().send(key, value)
        """,
        {KEPT, "oneValuePerOffset"},
    ),
    "a poll that skips once": (
        "log",
        """
        skipped = []
        def poll(self, key, offset):
            pairs = super().poll(key, offset)
            if key.startswith("run-") and len(pairs) > 1 and not self.skipped:
                self.skipped.append(pairs.pop(0))
            return pairs
        """,
        {"logInOrder"},
    ),
    "a dropped put": (
        "register",
        "def put(self, key, value): None if nth_write() % 10 == 0 else super().put(key, value)",
        {"linearizable"},
    ),
    "a lost update": (
        "list-append",
        """
        def txn(self, steps):
            if nth_write() == 30:
                max(LISTS.values(), key=len).pop()
            return super().txn(steps)
        """,
        {KEPT, "serializable"},
    ),
}


@pytest.mark.parametrize(("workload", "body", "broken"), BUGS.values(), ids=BUGS)
def test_a_planted_bug_fails_just_the_checks_that_are_about_it(tmp_path, workload, body, broken):
    verdict = run(tmp_path, workload, body)
    assert (verdict.verdict, failed(verdict)) == ("Fail", broken), verdict.reasons


def test_stale_reads_are_measured_and_are_no_loss(tmp_path):
    body = """
    def read(self):
        return VALUES[:-5] if 20 < len(VALUES) < 80 else list(VALUES)
    """
    verdict = run(tmp_path, "set", body, expect=(KEPT, "freshReads"), weights={"add": 3, "read": 1})
    assert failed(verdict) == {"freshReads"}
    stalest = check(verdict, "freshReads").evidence["stalest"]
    assert stalest["newer"]["value"] % 1000 == stalest["result"]["count"] + 1


@pytest.mark.parametrize(
    ("workload", "body"),
    [
        ("set", "def add(self, value): VALUES.extend([value] * (2 if nth_write() == 20 else 1))"),
        ("queue", "def enqueue(self, value): QUEUE.extend([value] * (2 if nth_write() == 20 else 1))"),
        (
            "log",
            """
            def send(self, key, value):
                if nth_write() == 20:
                    super().send(key, value)
                return super().send(key, value)
            """,
        ),
    ],
)
def test_a_resent_write_is_counted_and_fails_a_run_only_on_request(tmp_path, workload, body):
    verdict = run(tmp_path, workload, body)
    assert verdict.verdict == "Pass"
    assert any(mentions(note, "1 value", "more than once") for note in verdict.notes)
    strict = judged(tmp_path, (tmp_path / "history-0.ndjson").read_bytes(), workload, ["noDuplicates"])
    assert strict.verdict == "Fail"


@pytest.mark.parametrize(
    ("workload", "method", "meanwhile"),
    [
        ("set", "read(self)", "VALUES[:5]"),
        ("set", "read(self)", "1 / 0"),
        ("queue", "dequeue(self)", "None"),
        ("log", "poll(self, key, offset)", "[]"),
        ("register", "get(self, key)", "None"),
    ],
)
def test_writes_that_show_late_in_the_final_reads_are_not_lost(tmp_path, workload, method, meanwhile):
    body = f"""
    late = []
    def {method}:
        if os.path.exists({str(tmp_path / "final")!r}) and len(self.late) < 6:
            self.late.append(1)
            return {meanwhile}
        return Sound.{method}
    """
    verdict = run(tmp_path, workload, body, expect=[KEPT], before_final_reads=(tmp_path / "final").touch)
    assert (verdict.verdict, verdict.reasons) == ("Pass", ())


@pytest.mark.parametrize(
    ("workload", "method"),
    [("set", "read(self)"), ("queue", "dequeue(self)"), ("register", "get(self, key)")],
)
def test_a_store_that_cannot_be_read_in_the_end_is_neither_accused_nor_passed(tmp_path, workload, method):
    body = f"""
    def {method}:
        if os.path.exists({str(tmp_path / "final")!r}):
            raise ConnectionError
        return Sound.{method}
    """
    verdict = run(tmp_path, workload, body, before_final_reads=(tmp_path / "final").touch)
    assert (verdict.verdict, verdict.doubts) == ("Inconclusive", ("finalReadsUnanswered",))


def test_members_that_refuse_reads_by_design_hide_no_loss(tmp_path):
    body = f"""
    {_dropping("add")}
    def read(self):
        if self.place == 1:
            raise RuntimeError("not the primary")
        return list(VALUES)
    """
    assert run(tmp_path, "set", body).lost_writes == 3


@pytest.mark.parametrize(("dropped", "verdict", "lost"), [((), "Pass", 0), ((20, 21, 40), "Fail", 3)])
def test_a_dequeue_with_an_unknown_outcome_excuses_one_message(tmp_path, dropped, verdict, lost):
    body = f"""
    def enqueue(self, value):
        if nth_write() not in {dropped}:
            QUEUE.append(value)
    def dequeue(self):
        value = super().dequeue()
        if value is not None and WRITES[0] > 2 and value % 1000 in (5, 7):
            raise ConnectionResetError
        return value
    """
    found = run(tmp_path, "queue", body)
    assert (found.verdict, found.lost_writes) == (verdict, lost)
    assert_mentions(check(found, KEPT).message, "2 messages", "unknown outcome")


@pytest.mark.parametrize(
    ("workload", "method"),
    [
        ("set", "add(self, value)"),
        ("queue", "enqueue(self, value)"),
        ("log", "send(self, key, value)"),
        ("register", "put(self, key, value)"),
        ("list-append", "txn(self, steps)"),
    ],
)
def test_a_wrong_failed_is_named_as_a_suspect_instead_of_the_store(tmp_path, workload, method):
    body = f"""
    def {method}:
        result = Sound.{method}
        if WRITES[0] > 9 and nth_write() % 5 == 0:
            raise Refused
        WRITES[0] += WRITES[0] <= 9
        return result
    """
    verdict = run(tmp_path, workload, body)
    assert (verdict.verdict, verdict.doubts) == ("Inconclusive", ("failedWriteRead",))
    assert "`failed`" in verdict.reasons[0]


def test_other_exceptions_are_unknown_whether_or_not_the_write_happened(tmp_path):
    body = """
    async def add(self, value):
        number = nth_write()
        if number % 20 != 10:
            VALUES.append(value)
        if number % 10 == 0:
            raise SystemExit if number == 30 else OSError("broken pipe")
    async def read(self):
        for value in list(VALUES):
            yield value
    """
    verdict = run(tmp_path, "set", body)
    assert (verdict.verdict, verdict.operations.fail) == ("Pass", 0)
    assert verdict.operations.info >= 15


@pytest.mark.parametrize(
    ("kind", "forever"),
    [
        ("def", "__import__('ctypes').CDLL(None).sleep(3600)"),
        ("async def", "await asyncio.Event().wait()"),
    ],
)
def test_a_call_that_never_returns_does_not_stop_the_run(tmp_path, kind, forever):
    body = f"""
    {kind} add(self, value):
        if nth_write() == 20:
            {forever}
        VALUES.append(value)
    """
    verdict = run(tmp_path, "set", body, timeout_ms=500)
    assert verdict.verdict == "Pass"
    assert verdict.operations.info >= 1


@pytest.mark.parametrize(
    ("trouble", "why"),
    [("os._exit(1)", "crashed or exited"), ("__import__('ctypes').PyDLL(None).sleep(3600)", "blocked all")],
)
def test_a_client_that_takes_its_process_down_is_restarted_and_blamed(tmp_path, monkeypatch, trouble, why):
    monkeypatch.setattr(process, "MAX_SILENCE_S", 1.0)
    body = f"""
    def add(self, value):
        if nth_write() == 20 and not os.path.exists({str(tmp_path / "once")!r}):
            open({str(tmp_path / "once")!r}, "w").close()
            {trouble}
        with open({str(tmp_path / "set")!r}, "a") as file:
            print(value, file=file)
    def read(self):
        return map(int, open({str(tmp_path / "set")!r}))
    """
    verdict = run(tmp_path, "set", body, timeout_ms=300, operations=60)
    assert (verdict.verdict, verdict.doubts) == ("Inconclusive", ("clientRestarted",))
    assert why in verdict.reasons[0]
    assert check(verdict, KEPT).result == "pass"


def test_calls_that_hang_do_not_pile_up_without_end(tmp_path, monkeypatch):
    monkeypatch.setattr(process, "MAX_HANGING_CALLS", 1)
    monkeypatch.setattr(process, "MAX_SILENCE_S", 1.0)
    body = f"""
    def dequeue(self):
        if os.path.exists({str(tmp_path / "set-up-0")!r}) and not os.path.exists({str(tmp_path / "final")!r}):
            time.sleep(3600)
        return super().dequeue()
    """
    verdict = run(
        tmp_path, "queue", body, timeout_ms=200, operations=12, before_final_reads=(tmp_path / "final").touch
    )
    assert_mentions(" ".join(verdict.reasons), "more than 1", "not returned")


def test_the_client_that_asks_for_the_leader_keeps_no_message_from_the_final_reads(tmp_path):
    body = f"""
    held = None
    def leader(self):
        is_running = os.path.exists({str(tmp_path / "set-up-0")!r})
        if self.held is None and self.place == 0 and is_running and len(QUEUE) > 2:
            self.held = QUEUE.pop()  # As a consumer that fetches ahead does.
            open({str(tmp_path / "held")!r}, "w").close()
        return "store-0"
    def close(self):
        if self.held is not None:
            QUEUE.append(self.held)
            open({str(tmp_path / "returned")!r}, "w").close()
        super().close()
    """
    verdict = run(
        tmp_path,
        "queue",
        body,
        weights={"enqueue": 1},
        before_the_end=lambda: wait_until((tmp_path / "held").exists),
        before_final_reads=lambda: wait_until((tmp_path / "returned").exists),
    )
    assert verdict.lost_writes == 0


def test_a_wrong_result_during_the_run_is_the_clients_mistake(tmp_path):
    body = "def add(self, value): return False if nth_write() == 20 else VALUES.append(value)"
    verdict = run(tmp_path, "set", body)
    assert (verdict.verdict, verdict.doubts) == ("Inconclusive", ("clientMistake",))
    assert "add returned False" in verdict.reasons[0]


@pytest.mark.parametrize(("workload", "method"), [("set", "add"), ("queue", "enqueue")])
def test_what_an_earlier_run_left_is_not_unexpected(tmp_path, workload, method):
    body = f"""
    def {method}(self, value):
        super().{method}(value)
        if nth_write() == 20:
            super().{method}({derive_first_value("earlier-") + 1})
    """
    assert run(tmp_path, workload, body).verdict == "Pass"


UNSENT = LeftBehind(files={"acks.txt": Reason.UNNAMED}).packed()
READS_A_FILE = """
def open(self, member, members):
    super().open(member, members)
    try:
        self.acks = open(os.path.join(os.path.dirname(__file__), "{name}")).read()
    except OSError:
        self.acks = "1"
"""


@pytest.mark.parametrize(("name", "expected"), [("acks.txt", "Inconclusive"), ("nowhere.txt", "Pass")])
def test_a_client_that_did_without_an_unsent_file_cannot_pass(tmp_path, name, expected):
    verdict = run(tmp_path, "set", READS_A_FILE.format(name=name), left_behind=UNSENT)
    assert verdict.verdict == expected
    assert any("--include acks.txt" in reason for reason in verdict.reasons) == (expected != "Pass")


def test_a_client_that_fails_without_an_unsent_file_is_told_the_option(tmp_path):
    body = "acks = open(os.path.join(os.path.dirname(__file__), 'acks.txt'))"
    with worker_for(tmp_path, "set", body, left_behind=UNSENT) as worker:
        wait_until(lambda: worker.phase == "failed")
        assert "--include acks.txt" in worker.problem


def test_no_share_of_aborted_transactions_is_claimed_for_errors_that_the_lab_cannot_read(tmp_path):
    body = """
    def txn(self, steps):
        if nth_write() == 30:
            raise Refused
        return super().txn(steps)
    """
    verdict = run(tmp_path, "list-append", body)
    assert verdict.operations.fail == 1
    assert not check(verdict, "serializable").figures


def test_a_clients_cache_does_not_hide_a_loss(tmp_path):
    body = """
    cache = set()
    def add(self, value):
        self.cache.add(value)
        if nth_write() != 20:
            super().add(value)
    def read(self):
        return self.cache.union(VALUES)
    """
    verdict = run(tmp_path, "set", body)
    assert (verdict.verdict, verdict.lost_writes) == ("Fail", 1)
