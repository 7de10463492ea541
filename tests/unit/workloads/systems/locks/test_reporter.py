"""What a pod of clients sends to Locust's dashboard, also while the dashboard is away."""

import pytest

from faultlab.contract.lock_reports import MAX_ERROR_LENGTH, Call, ClientsReport
from faultlab.systems.locks.clients import reporter
from faultlab.systems.locks.clients.reporter import Reporter


class Pod:
    """A reporter for two users, with a fake dashboard and clock."""

    def __init__(self) -> None:
        self.now_s = 0.0
        self.dashboard_is_up = True
        self.calls_while_sending: list[int] = []
        self.reports: list[ClientsReport] = []
        self.reporter = Reporter("pod", 2, self._send, lambda: (1.0, 2), lambda: self.now_s)

    def call(self, *latencies_ms: int) -> None:
        for latency_ms in latencies_ms:
            self.reporter.add_request("acquire", latency_ms, None, {"outcome": "ok"})

    def report(self) -> tuple[int, list[float]]:
        """Returns the number of the first call that was sent, and the latencies."""
        assert self.reporter.report()
        return self.reports[-1].first_call, [call.latency_ms for call in self.reports[-1].calls]

    def _send(self, report: ClientsReport) -> None:
        if not self.dashboard_is_up:
            raise ConnectionRefusedError
        self.reports.append(report)
        self.call(*self.calls_while_sending)
        self.calls_while_sending = []


def test_calls_are_kept_until_the_dashboard_acknowledges_them() -> None:
    pod = Pod()
    pod.call(1)
    pod.dashboard_is_up = False
    assert not pod.reporter.report()
    pod.call(2)
    pod.dashboard_is_up, pod.calls_while_sending = True, [3]
    assert pod.report() == (0, [1, 2])
    assert pod.report() == (2, [3])
    assert pod.report() == (3, [])


def test_a_full_buffer_drops_the_oldest_calls(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reporter, "MAX_PENDING_CALLS", 3)
    pod = Pod()
    pod.call(1, 2, 3, 4)
    pod.calls_while_sending = [5, 6]
    assert pod.report() == (1, [2, 3, 4])
    assert pod.report() == (4, [5, 6])


def test_only_the_report_with_the_last_call_is_final(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reporter, "MAX_CALLS_PER_REPORT", 2)
    pod = Pod()
    assert not pod.reporter.end_user()
    pod.report()
    pod.call(1, 2, 3)
    assert pod.reporter.end_user()
    pod.reporter.run()
    sent = [(report.users, len(report.calls), report.finished) for report in pod.reports]
    assert sent == [(1, 0, False), (0, 2, False), (0, 1, True)]


def test_a_call_has_its_age_and_a_bounded_error() -> None:
    pod = Pod()
    pod.now_s = 3600.0
    pod.reporter.add_request("write", 4.0, RuntimeError("x" * 1000), {"outcome": "info"})
    pod.now_s += 0.25
    pod.report()
    assert pod.reports[0].calls == [Call("write", "info", 4.0, 250, "x" * MAX_ERROR_LENGTH)]
