"""What the audits of a Locust file find reaches the history. The real load process, on loopback."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.audits import TIMEOUT_VARIABLE, read_audit_timeout_s
from faultlab.contract.users import UsersReport

from tests.unit.workloads.load.program import fetch, running, wait_for_status
from tests.unit.workloads.load.service.fake_service import serving
from tests.unit.workloads.load.service.test_own_locustfile import _config, _requests

USERS = """
    import os, sys, time, unittest, urllib.request, http.client

    import gevent, gevent.pool, requests
    from locust import HttpUser, constant, events, task
    from locust.clients import HttpSession
    from locust.contrib.fasthttp import FastHttpSession
    from locust.event import EventHook
    from locust.runners import MasterRunner, WorkerRunner

    ORDERS = []
    listener = events.test_stop.add_listener

    class Buyer(HttpUser):
        wait_time = constant(0.05)

        @task
        def buy(self):
            ORDERS.append(self.client.get("/"))
"""
EVERY_KIND = """
    def check(count):
        assert count == 0, "in a helper"

    @listener
    def holds(environment, **_):
        assert requests.get(environment.host).ok

    @listener
    def holds_in_a_helper(**_):
        check(0)

    @listener
    def holds_without_raising(**_):
        if not ORDERS:
            raise AssertionError("no orders")

    @listener
    def returns_once_drained(environment, **_):
        for _ in range(3):
            drained = requests.get(environment.host).ok
            if drained:
                return
        assert drained

    @listener
    def only_cleans_up(environment, **_):
        print(requests.post(f"{environment.host}/broken"))

    @listener
    def is_switched_off(**_):
        if "AUDIT" not in os.environ:
            return
        assert not ORDERS

    @listener
    def exits(**_):
        sys.exit(0)

    @listener
    def fails(**_):
        assert not ORDERS, f"3 orders\\nwere lost for {os.environ['API_TOKEN']}"

    @listener
    def has_no_message(**_):
        assert len(ORDERS) == 0

    @listener
    def fails_in_a_greenlet(**_):
        gevent.spawn(check, 1).join()

    @listener
    def uses_unittest(**_):
        unittest.TestCase().assertEqual(1, 2)

    @listener
    def trips_a_library(**_):
        assert http.client.HTTPResponse._read_chunked(Unchunked())

    class Unchunked:
        chunked = http.client._UNKNOWN

    @listener
    def crashes(**_):
        assert {}["total"]

    class Cancelled(BaseException):
        pass

    @listener
    def is_no_audit_and_raises(**_):
        raise Cancelled

    @listener
    def takes_an_error_for_a_loss(environment, **_):
        lost = [path for path in ("/broken", "/") if not requests.get(environment.host + path).ok]
        assert not lost

    @listener
    def takes_an_error_for_no_loss(environment, **_):
        assert requests.get(f"{environment.host}/broken").status_code != 404

    @listener
    def asks_in_a_pool(environment, **_):
        answers = gevent.pool.Pool(2).map(requests.get, [f"{environment.host}/broken"])
        assert all(answer.ok for answer in answers)

    @listener
    def swallows_a_lost_connection(environment, **_):
        try:
            found = requests.get(f"{environment.host}/drop")
        except requests.RequestException:
            found = None
        assert found

    @listener
    def swallows_urllibs_error(environment, **_):
        try:
            found = urllib.request.urlopen(f"{environment.host}/broken")
        except OSError:
            found = None
        assert found

    @listener
    def uses_locusts_client(environment, **_):
        assert HttpSession(environment.host, EventHook(), None).get("/drop").status_code == 200

    @listener
    def uses_the_fast_client(environment, **_):
        assert FastHttpSession(environment.host, EventHook(), None).get("/broken").status_code == 200

    @listener
    def fails_after_a_retry(environment, **_):
        url = f"{environment.host}/slow"
        try:
            requests.get(url, timeout=0.01)
        except requests.Timeout:
            requests.get(url, timeout=30)
        assert not ORDERS, "after a retry"

    @events.quitting.add_listener
    def when_quitting(environment):
        assert not ORDERS, "quitting"

    @events.quit.add_listener
    def when_quit(exit_code):
        assert not ORDERS, "quit"

    @events.test_stopping.add_listener
    def too_early(**_):
        assert not ORDERS, "users still run"
"""
LOOSE_ENDS = """
    import asyncio, threading
    from concurrent.futures import ThreadPoolExecutor

    def check(order):
        assert order > 0, f"order {order} is lost"

    def later():
        gevent.sleep(600)
        check(1)

    def logged(function):
        def wrapper(*arguments, **options):
            return function(*arguments, **options)
        return wrapper

    @listener
    def in_an_executor(**_):
        with ThreadPoolExecutor(1) as pool:
            pool.map(check, range(3))

    @listener
    def in_a_thread(**_):
        thread = threading.Thread(target=check, args=(0,))
        thread.start()
        thread.join()

    @listener
    def in_a_real_thread(**_):
        gevent.get_hub().threadpool.spawn(check, 0).wait()

    @listener
    def holds_in_an_executor(**_):
        with ThreadPoolExecutor(2) as pool:
            pool.map(check, (1, 2))

    @listener
    def retries(**_):
        for attempt in range(3):
            try:
                if attempt < 2:
                    raise AssertionError("not yet")
                return
            except AssertionError:
                pass

    @listener
    def retries_an_executor(**_):
        for orders in ((0, 0), (1, 1)):
            try:
                with ThreadPoolExecutor(2) as pool:
                    return list(pool.map(check, orders))
            except AssertionError:
                pass

    @listener
    def gives_up_quietly(**_):
        for _ in range(3):
            try:
                return check(0)
            except AssertionError:
                pass

    @listener
    def logs_each_order(**_):
        for order in range(3):
            try:
                check(order)
            except AssertionError as error:
                print(error)

    @listener
    async def is_async(**_):
        check(1)

    @listener
    def is_a_generator(**_):
        yield check(1)

    @listener
    async def is_async_and_no_audit(**_):
        print("done")

    @listener
    def runs_its_coroutine(**_):
        asyncio.run(is_async())

    @listener
    def does_not_join(**_):
        gevent.spawn(later)

    @listener
    def does_not_join_a_thread(**_):
        threading.Thread(target=later, daemon=True).start()

    @listener
    def spawns_later(**_):
        gevent.spawn_later(600, check, 1)

    @listener
    def sets_a_timer(**_):
        timer = threading.Timer(600, check, (1,))
        timer.daemon = True
        timer.start()

    @listener
    def leaves_other_work_running(**_):
        gevent.spawn(lambda: gevent.sleep(600))
        gevent.spawn(later).kill()
        check(1)

    @listener
    def asserts_a_tuple(**_):
        assert (not ORDERS, "lost")

    @listener
    @logged
    @logged
    def is_decorated(**_):
        check(1)
"""
WAITS = """
    from faultlab.load.service import ending

    ending.GRACE_S = 3

    @listener
    def waits_for_all_of_its_time(**_):
        time.sleep(float(os.environ["FAULTLAB_AUDIT_TIMEOUT"]))
        assert False, f"of {AT_FIRST} s"

    @listener
    def never_ends(**_):
        assert os.environ["FAULTLAB_AUDIT_TIMEOUT"] == "0"
        time.sleep(600)

    AT_FIRST = os.environ["FAULTLAB_AUDIT_TIMEOUT"]
"""
OF_WORKERS = """
    SENT = []

    @events.init.add_listener
    def connect(environment, **_):
        if isinstance(environment.runner, MasterRunner):
            environment.runner.register_message("orders", lambda msg, **_: SENT.append(msg.data))

    @listener
    def each_its_own(environment, **_):
        if isinstance(environment.runner, WorkerRunner):
            environment.runner.send_message("orders", len(ORDERS))
        assert ORDERS, "no orders"

    @listener
    def sums_up(environment, **_):
        if isinstance(environment.runner, MasterRunner):
            assert not SENT, f"{len(SENT)} workers have reported"
"""
ASKS = """
    @listener
    def asks(environment, **_):
        assert requests.get(f"{environment.host}/audit").ok
"""


def _report(base: str) -> UsersReport:
    _requests(base)
    last = msgspec.json.decode(fetch(f"{base}/faultlab/history").splitlines()[-1])
    return msgspec.convert(last["value"], UsersReport)


def _run(path: Path, port: int, code: str, env: dict[str, str], **settings: Any) -> UsersReport:
    with serving() as service:
        config = _config(path, service.server_port, USERS + code, {"env": env}, **settings)
        with running(config, port) as base:
            status = wait_for_status(base, lambda status: status["users"] == 4 and status["ok"] >= 20)
            assert status["mayAudit"]
            return _report(base)


@pytest.mark.slow
def test_only_a_failed_assertion_on_what_the_service_answered_is_a_failure(
    tmp_path: Path, unused_tcp_port: int
) -> None:
    report = _run(tmp_path, unused_tcp_port, EVERY_KIND, {"API_TOKEN": "marker-token"})
    found = {audit.name: (audit.outcome, audit.message) for audit in report.audits}
    assert found.pop("swallows_a_lost_connection")[1].startswith("connection: ")
    assert found == {
        "holds": ("passed", ""),
        "holds_in_a_helper": ("passed", ""),
        "holds_without_raising": ("passed", ""),
        "returns_once_drained": ("passed", ""),
        "fails": ("failed", "3 orders were lost for __MASKED__"),
        "has_no_message": ("failed", "`assert len(ORDERS) == 0` failed"),
        "fails_in_a_greenlet": ("failed", "in a helper"),
        "uses_unittest": ("failed", "1 != 2"),
        "trips_a_library": ("crashed", "AssertionError"),
        "crashes": ("crashed", "KeyError"),
        "takes_an_error_for_a_loss": ("unanswered", "status: 503"),
        "takes_an_error_for_no_loss": ("unanswered", "status: 503"),
        "asks_in_a_pool": ("unanswered", "status: 503"),
        "swallows_urllibs_error": ("unanswered", "status: 503"),
        "uses_locusts_client": ("unanswered", "no answer"),
        "uses_the_fast_client": ("unanswered", "status: 503"),
        "fails_after_a_retry": ("failed", "after a retry"),
        "when_quitting": ("failed", "quitting"),
        "when_quit": ("failed", "quit"),
    }
    raised = [(exception.type, exception.message) for exception in report.exceptions]
    assert raised == [
        ("AssertionError", "users still run"),
        ("AssertionError", ""),
        ("KeyError", "'total'"),
        ("Cancelled", ""),
    ]
    assert (report.exit_code, report.unfinished) == (0, False)
    assert "marker-token" not in (tmp_path / "load.log").read_text()


@pytest.mark.slow
def test_an_audit_does_not_pass_with_a_failure_or_a_check_left_over(
    tmp_path: Path, unused_tcp_port: int
) -> None:
    audits = _run(tmp_path, unused_tcp_port, LOOSE_ENDS, {}).audits
    lost = "order 0 is lost"
    assert {audit.name: (audit.outcome, audit.message.split(" (")[0].split(",")[0]) for audit in audits} == {
        "in_an_executor": ("failed", lost),
        "in_a_thread": ("failed", lost),
        "in_a_real_thread": ("failed", lost),
        "holds_in_an_executor": ("passed", ""),
        "retries": ("passed", ""),
        "retries_an_executor": ("passed", ""),
        "gives_up_quietly": ("swallowed", lost),
        "logs_each_order": ("swallowed", lost),
        "is_async": ("skipped", ""),
        "is_a_generator": ("skipped", ""),
        "runs_its_coroutine": ("passed", ""),
        "does_not_join": ("abandoned", "later"),
        "does_not_join_a_thread": ("abandoned", "later"),
        "spawns_later": ("abandoned", "check"),
        "sets_a_timer": ("abandoned", "check"),
        "leaves_other_work_running": ("passed", ""),
        "asserts_a_tuple": ("alwaysTrue", "locustfile.py"),
        "is_decorated": ("passed", ""),
    }
    assert [audit.name for audit in audits if audit.retried] == ["retries", "retries_an_executor"]


@pytest.mark.slow
def test_audits_share_the_scenarios_time_and_are_cut_off_after_it(
    tmp_path: Path, unused_tcp_port: int
) -> None:
    report = _run(tmp_path, unused_tcp_port, WAITS, {TIMEOUT_VARIABLE: "1"})
    assert [(audit.outcome, audit.message) for audit in report.audits] == [
        ("failed", "of 1 s"),
        ("unfinished", ""),
    ]
    assert (report.unfinished, report.waited_s) == (True, 4)


@pytest.mark.slow
def test_each_worker_audits_its_own_users_and_the_master_comes_last(
    tmp_path: Path, unused_tcp_port: int
) -> None:
    report = _run(tmp_path, unused_tcp_port, OF_WORKERS, {}, workers=2)
    assert {(audit.name, audit.process): audit.message for audit in report.audits} == {
        ("each_its_own", 0): "",
        ("each_its_own", 1): "",
        ("each_its_own", "master"): "no orders",
        ("sums_up", "master"): "2 workers have reported",
    }
    own = {audit.process: audit for audit in report.audits if audit.name == "each_its_own"}
    assert own["master"].place in own[0].reached


@pytest.mark.slow
def test_the_audit_of_a_load_that_ends_by_itself_waits_for_the_lab(
    tmp_path: Path, unused_tcp_port: int
) -> None:
    """The fault may still be active. The state `stopped` shows that Locust's own end is over."""
    ends = """
    from locust import LoadTestShape

    class Short(LoadTestShape):
        def tick(self):
            return None if len(ORDERS) > 8 else (4, 100)
    """
    with serving() as service:
        config = _config(tmp_path, service.server_port, USERS + ASKS + ends, heldBack=True)
        with running(config, unused_tcp_port) as base:
            wait_for_status(
                base, lambda status: status["ended"] and b'"stopped"' in fetch(f"{base}/stats/requests")
            )
            for _ in range(20):  # Each answer gives a listener that is not held back a turn.
                fetch(f"{base}/faultlab/status")
            assert "/audit" not in service.paths
            assert [audit.outcome for audit in _report(base).audits] == ["passed"]
    assert service.paths.count("/audit") == 1


@pytest.mark.parametrize(
    ("text", "seconds"), [("90", 90), ("soon", 30), ("-1", 30), ("inf", 30), ("nan", 30)]
)
def test_a_timeout_that_is_no_time_gives_the_default(text: str, seconds: float) -> None:
    assert read_audit_timeout_s({TIMEOUT_VARIABLE: text}) == seconds
