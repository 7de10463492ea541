"""Which error becomes the lead, and how the outputs show it. The fault lasts from 10 s to 20 s of 30 s."""

import io
from collections.abc import Iterable
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace
from rich.console import Console

from faultlab.contract.responses import ResponseSample
from faultlab.contract.run import CheckRecord, ExceptionRecord, VerdictDocument
from faultlab.masking.masker import Masker
from faultlab_cli.runs import job_summary, junit
from faultlab_cli.runs.causes import describe_lead, describe_load_exception
from faultlab_cli.runs.last_screen import MAX_LINES, print_last_screen
from faultlab_cli.runs.outcome import Outcome
from faultlab_operator.judge.diagnosis.findings import diagnose
from faultlab_operator.judge.diagnosis.new_errors import ErrorTimeline, find_new_errors
from faultlab_operator.judge.diagnosis.records import read_records
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.report.page import MAX_BYTES
from faultlab_operator.runs.diagnostics import (
    ContainerLog,
    Containers,
    LogLine,
    Logs,
    Termination,
    WithheldLogs,
    read_responses,
    write_containers,
    write_logs,
)
from faultlab_operator.runs.lead import read_quotes
from faultlab_operator.scenario.diagnostics.responses import MAX_BODY_LENGTH, save_responses
from faultlab_pytest.result import Result

from tests.support.sentences import assert_mentions, mentions
from tests.unit.operator.judge.sample import START, S
from tests.unit.operator.judge.service_run import BEGINS, ENDS, OK, UNAVAILABLE, Answer, between, service_run

EXPECT = '{check: errorRate, during: fault, atMost: "0.05"}, {check: recovered, atMost: 5s}'


def make_trace(exception: str, line: int = 7) -> str:
    frame = f'  File "/app/shop.py", line {line}, in cart\n    get()'
    return f"Traceback (most recent call last):\n{frame}\n{exception}"


def make_log(pod: str, *entries: tuple[float, str]) -> ContainerLog:
    lines = [LogLine(START + int(at_s * S), line) for at_s, text in entries for line in text.split("\n")]
    return ContainerLog(pod, "app", lines=tuple(lines), workload=pod.partition("-")[0])


def rank(*logs: ContainerLog, harmful_s: int = 10) -> list[str]:
    records = sorted(
        (record for log in logs for record in read_records(log)), key=lambda record: record.time_ns
    )
    timeline = ErrorTimeline(START, START + BEGINS, START + harmful_s * S)
    return [error.message for error in find_new_errors(records, timeline, {"db-0"})]


def judge(folder: Path, logs: Iterable[ContainerLog], answer: Answer = UNAVAILABLE) -> VerdictDocument:
    service_run(between(BEGINS, ENDS, answer), EXPECT).write(folder)
    write_logs(folder, Logs(tuple(logs)))
    return judge_directory(folder)


def render_screen(folder: Path, verdict: VerdictDocument) -> str:
    output = io.StringIO()
    print_last_screen(Console(file=output), Outcome(verdict, folder))
    return output.getvalue()


def test_the_application_outranks_its_proxy_and_the_faults_target() -> None:
    assert rank(
        make_log("db-0", (10, "FATAL: shutting down")),
        make_log("proxy-0", (11, '"GET / HTTP/1.1" 500 3'), (11, "[error] no upstream")),
        make_log("web-0", (12, make_trace("First")), (13, make_trace("Second"))),
    ) == ["First", "Second", "[error] no upstream", "FATAL: shutting down"]


def test_an_error_that_any_replica_logged_before_the_fault_is_not_new() -> None:
    assert not rank(
        make_log("web-0", (3, make_trace("KeyError: 1"))), make_log("web-1", (12, make_trace("KeyError: 2")))
    )


def test_a_startup_error_counts_again_unless_it_comes_with_every_start() -> None:
    first = make_log("web-0", (-2, "ERROR no config"), (-1, "ERROR no db"), (11, "ERROR no db"))
    assert rank(first, make_log("web-0", (15, "ERROR no config"))) == ["ERROR no db"]


def test_errors_of_an_earlier_harmless_fault_come_last() -> None:
    log = make_log("web-0", (11, make_trace("Handled")), (16, "ERROR no db"))
    assert rank(log, harmful_s=15) == ["ERROR no db", "Handled"]


def test_the_error_that_persists_is_quoted_with_the_one_that_came_first(tmp_path: Path) -> None:
    entries = [
        (11, make_trace("TimeoutError")),
        (12, make_trace("Empty: 1", 5)),
        (29, make_trace("Empty: 2", 5)),
    ]
    verdict = judge(tmp_path, [make_log(pod, *entries) for pod in ("web-0", "web-1")])
    screen = render_screen(tmp_path, verdict)
    assert_mentions(screen, "Lead Empty: 1", "at app/shop.py:5 in cart: get()")
    assert_mentions(screen, "get()", "4 times", "web-0", "1 other pod", "still", "heal", "Lead TimeoutError")
    assert len(screen.splitlines()) <= MAX_LINES


def test_a_fail_without_failed_requests_has_a_lead_and_a_pass_has_none(tmp_path: Path) -> None:
    logs = [make_log("web-0", (12, "WARNING cache is slow"))]
    failed = judge(tmp_path, logs, Answer(2 * S))
    assert read_quotes(tmp_path, failed)[0].text == "WARNING cache is slow"
    assert not read_quotes(tmp_path, replace(failed, started_at="2020-01-01T00:00:00Z"))
    passed = judge(tmp_path, logs, OK)
    assert passed.verdict == "Pass"
    assert not read_quotes(tmp_path, passed)


@pytest.mark.parametrize(("kind", "is_quoted"), [("ExistingSystem", True), ("RaftCluster", False)])
def test_a_targets_complaint_is_labelled_or_left_out(tmp_path: Path, kind: str, is_quoted: bool) -> None:
    run = service_run(between(BEGINS, ENDS, UNAVAILABLE), EXPECT)
    fault = replace(run.record.faults[0], pods=("db-0",))
    run.record = replace(run.record, faults=(fault,), kinds={"other": kind})
    run.write(tmp_path)
    write_logs(tmp_path, Logs((make_log("db-0", (11, "ERROR lost a peer")),)))
    verdict = judge_directory(tmp_path)
    assert verdict.verdict == "Fail"
    assert mentions(render_screen(tmp_path, verdict), "fault hit") == is_quoted


@pytest.mark.parametrize(("logged_at_s", "is_quoted"), [(11, False), (29, True)])
def test_a_targets_complaint_is_a_lead_for_lost_writes_only_if_it_outlasts_the_fault(
    tmp_path: Path, logged_at_s: int, is_quoted: bool
) -> None:
    run = service_run(between(BEGINS, ENDS, UNAVAILABLE), EXPECT)
    run.record = replace(run.record, faults=(replace(run.record.faults[0], pods=("db-0",)),))
    run.write(tmp_path)
    write_logs(tmp_path, Logs((make_log("db-0", (logged_at_s, "FATAL: the database is starting up")),)))
    lost = CheckRecord("acknowledgedWritesKept", "fail", 1, 0.0, check="acknowledgedWritesKept")
    diagnosis = diagnose(tmp_path, load_run(tmp_path), replace(judge_directory(tmp_path), checks=(lost,)))
    assert (diagnosis.lead is not None, len(diagnosis.errors)) == (is_quoted, 1)


@pytest.mark.parametrize(("fails_until", "verdict"), [(BEGINS, "Pass"), (ENDS, "Fail")])
def test_the_report_of_a_pass_has_errors_only_in_its_folded_log(
    tmp_path: Path, fails_until: int, verdict: str
) -> None:
    service_run(between(BEGINS, fails_until, UNAVAILABLE), EXPECT).write(tmp_path)
    write_logs(tmp_path, Logs((make_log("db-0", (11, "ERROR: the peer is gone")),)))
    assert judge_directory(tmp_path).verdict == verdict
    page = (tmp_path / "report.html").read_text()
    assert "the peer is gone" in page
    for marker in ('<details class="logged-error"', 'class="logged"'):
        assert (marker in page) == (verdict == "Fail")


def test_a_service_that_fails_before_any_fault_shows_its_error(tmp_path: Path) -> None:
    run = service_run(between(0, ENDS, UNAVAILABLE), EXPECT)
    run.record = replace(run.record, faults=(), reasons=("the service was unhealthy",))
    run.write(tmp_path)
    write_logs(tmp_path, Logs((make_log("web-0", (3, make_trace("NoTable"))),)))
    save_responses(tmp_path, [ResponseSample(START + ENDS, "GET /", "status: 503", 503, "", "oops")], str)
    verdict = judge_directory(tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert [quote.text for quote in read_quotes(tmp_path, verdict)] == ["NoTable", "GET / (503): oops"]


def test_a_crash_at_startup_shows_its_error(tmp_path: Path) -> None:
    run = service_run(between(0, 0, OK), EXPECT, users=0)
    run.record = replace(run.record, load_started_at=None, faults=(), reasons=("web-0 crashes",))
    run.write(tmp_path)
    write_logs(
        tmp_path, Logs((make_log("web-0", (1, make_trace("KeyError: 'DB'")), (2, "ERROR no worker")),))
    )
    crashes = tuple(
        Termination(START + (3 + restart) * S, "web-0", "app", restart, exit_code=3) for restart in (0, 1)
    )
    write_containers(tmp_path, Containers(crashes))
    screen = render_screen(tmp_path, judge_directory(tmp_path))
    assert "Lead    KeyError: 'DB'" in screen
    assert_mentions(screen, "Ended web-0 (app)", "exit code 3")


def test_diagnostics_stay_text_and_stay_out_of_public_files(tmp_path: Path) -> None:
    hostile = "<img src=x>[/bold]\x1b[2J```"
    save_responses(
        tmp_path, [ResponseSample(START + ENDS, "GET /", "status: 503", 503, "", f"BODYMARK{hostile}")], str
    )
    verdict = judge(tmp_path, [make_log("web-0", (12, make_trace(f"LOGMARK: {hostile}")))])
    assert r"LOGMARK: <img src=x>[/bold]\x1b[2J" in (screen := render_screen(tmp_path, verdict))
    assert "BODYMARK" in screen
    markdown = job_summary.render_verdict(verdict, tmp_path, None, {})
    assert "MARK" not in markdown + junit.render_verdict(verdict).decode() + str(Result(verdict, tmp_path))
    assert "<img src=x>" not in (tmp_path / "report.html").read_text()
    for marker, source in (("LOGMARK", "logs.json"), ("BODYMARK", "responses.json")):
        quoting = {path.name for path in tmp_path.iterdir() if marker in path.read_text()}
        assert quoting == {source, "lead.json", "report.html"}

    (tmp_path / "lead.json").write_text("{")
    assert "lead.json is unreadable" in render_screen(tmp_path, verdict)


def test_withheld_logs_and_terminations_are_explained(tmp_path: Path) -> None:
    killed = Termination(START + 10 * S, "db-0", "db", cause="fault")
    oom = Termination(START + 12 * S, "web-0", "app", cause="oomKilled", exit_code=137, signal=9)
    write_containers(tmp_path, Containers((killed, oom), (WithheldLogs("noConsent", ("web-0",)),)))
    screen = render_screen(tmp_path, judge(tmp_path, []))
    for output in (screen, (tmp_path / "report.html").read_text()):
        assert_mentions(output, "memory", "exit code 137", "SIGKILL")
        assert "faultlab.dev/diagnostics=enabled" in output


@pytest.mark.slow
def test_the_report_is_bounded_and_marks_what_is_missing(tmp_path: Path) -> None:
    flood = make_log("web-0", *((12, f"ERROR {'x' * length} {'<' * 3000}") for length in range(400)))
    repeated = make_log("web-1", *((12, f"ERROR order {number}") for number in range(50)))
    judge(tmp_path, [replace(repeated, cut_after=True), flood])
    report = (tmp_path / "report.html").read_text()
    assert len(report.encode()) < MAX_BYTES
    for note in ("did not fit", "The log was cut", "47 more like this", "at least 50 times", "stops at 100"):
        assert note in report


def test_the_operator_masks_a_body_before_it_truncates_it(tmp_path: Path) -> None:
    sample = ResponseSample(0, "GET /", "status: 500", 500, "", "." * (MAX_BODY_LENGTH - 5) + "zebra-4711")
    save_responses(tmp_path, [sample], Masker(["zebra-4711"]).mask)
    (response,) = read_responses(tmp_path).responses
    assert (response.body.lstrip("."), response.truncated) == ("__MAS", True)


def test_an_inconclusive_run_shows_the_crash_of_a_pod_that_the_load_does_not_call(tmp_path: Path) -> None:
    run = service_run(between(0, ENDS, UNAVAILABLE), EXPECT)
    run.record = replace(run.record, faults=(), reasons=("the service was unhealthy",))
    run.write(tmp_path)
    write_logs(tmp_path, Logs((make_log("worker-0", (-3, make_trace("ImportError"))),)))
    write_containers(tmp_path, Containers((Termination(START - 2 * S, "worker-0", "app", exit_code=1),)))
    save_responses(tmp_path, [ResponseSample(START + ENDS, "GET /", "status: 503", 503, "", "oops")], str)
    quotes = read_quotes(tmp_path, judge_directory(tmp_path))
    assert [quote.label for quote in quotes] == ["Lead", "Ended", "Body"]
    assert quotes[0].text == "ImportError"


@pytest.mark.parametrize(
    ("files", "line"),
    [
        (("/app/shop.py", "/venv/site-packages/orm.py", "<string>"), 1),
        (("/usr/lib/python3.11/threading.py", "<string>", "<string>"), 3),
    ],
    ids=["generated by a library", "python -c"],
)
def test_a_frame_without_a_file_is_quoted_only_for_lack_of_a_better_frame(files, line) -> None:
    frames = [f'  File "{file}", line {number}, in run' for number, file in enumerate(files, 1)]
    trace = "\n".join(["Traceback (most recent call last):", *frames, "TimeoutError"])
    (record,) = read_records(make_log("web-0", (11, trace)))
    assert record.message.frame.line == line


def test_an_error_that_quotes_a_request_is_no_access_log() -> None:
    failure = 'ERROR upstream call failed: "GET /stock HTTP/1.1" 503'
    assert rank(make_log("web-0", (11, 'ERROR "GET /failed HTTP/1.1" 500 12'), (12, failure))) == [failure]


def test_an_old_error_does_not_become_new_by_naming_another_user() -> None:
    noise = [(at_s, f"ERROR no avatar for user {'x' * at_s}") for at_s in range(1, 15)]
    assert rank(make_log("web-0", *noise, (15, "ERROR no db"))) == ["ERROR no db"]


def repeat(text: str, start_s: int, end_s: int, per_second: int = 10) -> list[tuple[float, str]]:
    return [(tick / per_second, text) for tick in range(start_s * per_second, end_s * per_second)]


def test_the_error_whose_rate_rose_most_comes_first() -> None:
    entries = [
        *repeat("ERROR no avatar", 0, 30, per_second=20),
        *repeat('ERROR cannot reach "metrics"', 9, 11, per_second=1),
        *repeat('ERROR cannot reach "db"', 11, 15),
        (10, make_trace("Stray")),
    ]
    assert rank(make_log("web-0", *sorted(entries))) == ['ERROR cannot reach "db"', "Stray"]


def test_a_cut_before_the_fault_makes_no_error_new_or_more_frequent(tmp_path: Path) -> None:
    log = make_log("web-0", *repeat("ERROR no avatar", 0, 15), (15, "ERROR no db"))
    lines = (*log.lines[:5], replace(log.lines[95], cut_before=True), *log.lines[96:])
    judge(tmp_path, [replace(log, lines=lines)])
    lead = describe_lead(tmp_path)
    assert lead.startswith("ERROR no db;")
    assert "new" not in lead


def test_the_last_error_before_a_crash_outranks_handled_errors(tmp_path: Path) -> None:
    fatal = "error: terminating connection\n    at parse (/app/node_modules/pg/parser.js:2:9)"
    handled = "Error: ECONNREFUSED\n    at query (/app/app.js:8:3)"
    write_containers(tmp_path, Containers((Termination(START + 12 * S, "web-0", "app", exit_code=1),)))
    restarted = replace(make_log("web-0", *repeat(handled, 13, 19)), instance=1)
    judge(tmp_path, [make_log("web-0", (11.5, handled), (12, fatal)), restarted])
    assert_mentions(describe_lead(tmp_path), "terminating connection", "before it exited")


def test_an_exception_of_the_locust_file_is_named_with_its_line(tmp_path: Path) -> None:
    assert describe_lead(tmp_path) is describe_load_exception(tmp_path) is None
    verdict = judge(tmp_path, [])
    assert describe_lead(tmp_path) is describe_load_exception(tmp_path) is None
    raised = ExceptionRecord(
        type="KeyError", file="shop.py", line=9, count=4, message="\x1b[2J\n", first_ns=0, deaths=0
    )
    verdict = replace(verdict, service=replace(verdict.service, exceptions=(raised,)))
    (tmp_path / "verdict.json").write_bytes(msgspec.json.encode(verdict))
    line = r"shop.py, line 9: KeyError: \x1b[2J\n (4 times)"
    assert describe_load_exception(tmp_path) == line
    assert f"Raised  {line}" in render_screen(tmp_path, verdict)


@pytest.mark.parametrize("is_rare", [True, False])
def test_a_rare_error_is_a_weak_lead_and_none_if_it_also_occurs_without_faults(tmp_path, is_rare) -> None:
    entries = [(12, "ERROR no key")] if is_rare else repeat("ERROR no key", 11, 15)
    judge(tmp_path, [make_log("web-0", *entries)])
    assert ("may be routine" in describe_lead(tmp_path)) == is_rare
    assert (describe_lead(tmp_path, ["12:00 ERROR no key"]) is None) == is_rare
