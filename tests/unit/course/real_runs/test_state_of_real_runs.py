"""The state in the steps of a real run is true of its history, its events and its verdict."""

import random
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import msgspec
import pytest

from faultlab.checker.shop_audit import Audit
from faultlab.contract.facts import Facts
from faultlab.contract.facts.common import ReplicaState
from faultlab.contract.facts.shop import OffsetJump, Work
from faultlab.contract.load import LIST_APPEND, NOT_SERIALIZABLE, TransactionSettings
from faultlab.contract.member import PeerAddress
from faultlab.contract.power_failure import PowerFailure
from faultlab.contract.run import CutEdge, FaultRecord, RunEvent
from faultlab.contract.summary import Figure
from faultlab.history.operations import Operation
from faultlab.load.drivers.postgres import PostgresConnection
from faultlab.load.workloads.contract import Invocation
from faultlab.load.workloads.list_transactions import ListTransactions
from faultlab_course.mechanism import Cycle, Logs, Panel, Schedule, Span, Table, Timeline
from faultlab_course.real_runs.client_panels import ClientPanels
from faultlab_course.real_runs.schedule import FollowedTransactions
from faultlab_course.real_runs.statements import iter_statements
from faultlab_course.real_runs.stored import read_lesson_run
from faultlab_course.real_runs.systems import shop_broker
from faultlab_course.real_runs.teaching import FinishedRun, InjectedFault, load_teaching
from faultlab_operator.judge.checks.isolation import ISOLATION_CHECKS, run_isolation_check
from faultlab_operator.runs.scenario_spec import read_spec
from faultlab_operator.systems import SYSTEMS

from tests.support.sentences import Mentioning, assert_mentions
from tests.unit.course.real_runs.stored_example import OLD, WRITES, write_run

MS = 1_000_000
S = 1000 * MS


def operation(start: int, end: int, f: str, value: Any, result: Any, member: str, **fields: Any) -> Operation:
    fields = {"key": "g", "outcome": "ok"} | fields
    return Operation(
        start, start, f, value=value, result=result, start=start, end=end, last_member=member, **fields
    )


def event(at_ns: int, member: str, kind: str, facts: Facts) -> RunEvent:
    return RunEvent(1, "", "member", kind, "", at_ns, member, facts=facts.as_json())


def fault(start_ns: int, end_ns: int, **fields: Any) -> InjectedFault:
    return InjectedFault(FaultRecord("fault", "", None, None, None, None, **fields), start_ns, end_ns)


def state_of(kind: str, run: FinishedRun, at_ns: int) -> list[Panel]:
    return list(load_teaching(SYSTEMS[kind]).state(run, at_ns))


def cells(table: Panel) -> dict[str, list[str]]:
    assert isinstance(table, Table)
    return {row.name: [cell.text for cell in row.cells] for row in table.rows}


def txn(start_ms: int, end_ms: int, *steps: list[Any], at: str = "db-0", aborted: bool = False) -> Operation:
    done = [[f, f"g.{key}", value] for f, key, value in steps]
    planned = [[f, key, None if f == "r" else value] for f, key, value in done]
    writes = any(f == "append" for f, _, _ in steps)
    ended: dict[str, Any] = {"outcome": "fail", "error": NOT_SERIALIZABLE} if aborted else {}
    f, value = ("txn", planned) if writes else ("read", None)
    return operation(
        start_ms * MS, end_ms * MS, f, value, None if aborted else done, at, model=LIST_APPEND, **ended
    )


def followed(check: str, isolation: Any, *history: Operation) -> FollowedTransactions:
    """Returns the transactions of the history, followed with the real judge's verdict on it."""
    pattern = ISOLATION_CHECKS[check].by.pattern
    record = SimpleNamespace(scenario_spec=read_spec({"load": {"transactions": {"pattern": pattern}}}))
    found = run_isolation_check(cast("Any", SimpleNamespace(record=record, operations=history)), check)
    run = FinishedRun(
        {},
        (),
        history,
        (),
        None,
        cast("Any", SimpleNamespace(checks=[msgspec.structs.replace(found, check=check)])),
    )
    return FollowedTransactions(run, TransactionSettings(isolation, pattern, pause_ms=40))


def story(transactions: FollowedTransactions) -> list[str]:
    schedule = transactions.draw_panels(S)[-1]
    assert isinstance(schedule, Schedule)
    return [
        f"{statement.transaction} {statement.text}" for statement in schedule.statements if statement.text
    ]


def deposit(start_ms: int, end_ms: int, *, aborted: bool = False) -> Operation:
    return txn(
        start_ms, end_ms, ["r", "account", ["x"]], ["append", "account", f"d{start_ms}"], aborted=aborted
    )


def test_a_lost_update_is_shown_statement_by_statement_and_then_its_cycle() -> None:
    transactions = followed("noLostUpdate", "readCommitted", deposit(0, 60), deposit(5, 50))
    assert story(transactions) == [
        Mentioning("T1 reads", "$10"),
        Mentioning("T2 reads", "$10"),
        Mentioning("T2 sets", "$20"),
        "T2 commits",
        Mentioning("T1 sets", "$20"),
        "T1 commits",
    ]
    states = [transactions.draw_panels(cue.at_ns) for cue in transactions.iter_cues()]
    assert [len(cast("Schedule", state[-1]).statements) for state in states] == [2, 4, 5, 6, 7, 8, 8]
    assert [len(state) for state in states] == [1] * 6 + [2]
    cycle = states[-1][0]
    assert isinstance(cycle, Cycle)
    assert ([dependency.name for dependency in cycle.dependencies], cycle.title) == (
        ["T1", "T2"],
        "The cycle: P4 (lost update)",
    )


@pytest.mark.parametrize(("aborted", "bob"), [(False, "false"), (True, "true")])
def test_the_table_of_doctors_changes_only_with_a_commit(aborted: bool, bob: str) -> None:
    reads: list[list[Any]] = [["r", "alice", []], ["r", "bob", []]]
    transactions = followed(
        "noWriteSkew",
        "repeatableRead",
        txn(0, 50, *reads, ["append", "alice", "1"]),
        txn(5, 60, *reads, ["append", "bob", "2"], aborted=aborted),
    )
    tables = {cue.text: cells(transactions.draw_panels(cue.at_ns)[0]) for cue in transactions.iter_cues()}
    assert tables["T1 takes Alice off call."]["Alice"][:2] == ["true", "false"]
    assert [row[0] for row in tables["T1 commits."].values()] == ["false", "true"]
    assert [row[0] for row in cells(transactions.draw_panels(S)[0]).values()] == ["false", bob]


def test_without_the_anomaly_an_aborted_transaction_is_shown_without_results_or_a_cycle() -> None:
    transactions = followed("noLostUpdate", "repeatableRead", deposit(0, 50), deposit(5, 49, aborted=True))
    assert story(transactions)[-3:] == [
        "T1 commits",
        Mentioning("T2", "balance", "plus $10"),
        f"T2 is {NOT_SERIALIZABLE}",
    ]
    (schedule,) = transactions.draw_panels(S)
    assert not any(
        statement.result
        for statement in cast("Schedule", schedule).statements
        if statement.transaction == "T2"
    )


@pytest.mark.parametrize(
    ("isolation", "transfer_end_ms", "paid", "finding"),
    [
        # The transfer's reply came after the audit's, but the audit has seen its commit.
        ("readCommitted", 99, ["c"], "$10 too much"),
        ("repeatableRead", 45, [], "total is right"),
    ],
)
def test_a_transfer_commits_between_the_reads_of_an_audit(
    isolation: str, transfer_end_ms: int, paid: list[str], finding: str
) -> None:
    transfer = txn(0, transfer_end_ms, ["append", "debits", "d"], ["append", "credits", "c"])
    audit = txn(20, 70, ["r", "debits", []], ["r", "credits", paid])
    lines = story(followed("noReadSkew", isolation, transfer, audit))
    first, second = (number for number, line in enumerate(lines) if line.startswith("T2 reads"))
    assert first < lines.index("T1 commits") < second
    assert lines[first].endswith("it misses T1")
    assert lines[second].endswith("it sees T1" if paid else "it misses T1")
    assert_mentions(lines[-1], "T2", finding)


@pytest.mark.parametrize(
    ("a_at_last", "sight", "panels"), [([], "misses T1 and sees T2", 2), (["1"], "sees T1 and sees T2", 1)]
)
def test_each_reader_of_a_long_fork_says_which_commits_it_saw(
    a_at_last: list[str], sight: str, panels: int
) -> None:
    transactions = followed(
        "noLongFork",
        "repeatableRead",
        txn(0, 30, ["append", "a", "1"]),
        txn(1, 20, ["append", "b", "2"]),
        txn(10, 12, ["r", "a", ["1"]], ["r", "b", []], ["r", "c", []], at="db-1"),
        txn(21, 23, ["r", "a", a_at_last], ["r", "b", ["2"]], ["r", "c", []]),
    )
    assert [line for line in story(transactions) if "reads" in line] == [
        Mentioning("T3", "a and b", "db-1", "sees T1", "misses T2"),
        Mentioning("T4", "a and b", "db-0", sight),
    ]
    assert len(transactions.draw_panels(S)) == panels
    lines = story(transactions)
    assert lines.index("T1 asks to commit") < lines.index("T2 asks to commit")
    assert lines.index("T2 gets the OK for its commit") < lines.index("T1 gets the OK for its commit")


def test_of_two_readers_at_one_server_the_one_that_saw_less_read_first() -> None:
    history = (
        txn(0, 20, ["append", "a", "1"]),
        txn(1, 30, ["append", "b", "2"]),
        txn(10, 25, ["r", "a", ["1"]], ["r", "b", ["2"]]),
        txn(11, 23, ["r", "a", ["1"]], ["r", "b", []]),
    )
    lines = story(followed("noLongFork", "repeatableRead", *history))
    assert [line[:2] for line in lines if "reads" in line] == ["T4", "T3"]


def test_the_commit_that_a_replica_shows_first_was_sent_first() -> None:
    history = (
        txn(0, 20, ["append", "a", "1"]),
        txn(1, 30, ["append", "b", "2"]),
        txn(10, 12, ["r", "a", []], ["r", "b", ["2"]], at="db-1"),
        txn(21, 23, ["r", "a", ["1"]], ["r", "b", []]),
    )
    lines = story(followed("noLongFork", "repeatableRead", *history))
    assert lines.index("T2 asks to commit") < lines.index("T1 asks to commit")


@pytest.mark.parametrize("pattern", ["deposits", "transfers", "onCall"])
@pytest.mark.parametrize("for_update", [False, True])
def test_the_sql_is_what_the_load_sends(
    pattern: Any, for_update: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    sent = []

    def execute(statement: str, values: tuple[str, ...], *_: Any) -> Any:
        for number, value in enumerate(values, 1):
            statement = statement.replace(f"${number}", f"'{value.removeprefix('g.')}'")
        sent.append(statement)
        return SimpleNamespace(code="", row=(b"f", None), unreplicated=False, changed=1)

    monkeypatch.setattr(PostgresConnection, "_open", lambda *_: SimpleNamespace(execute=execute))
    settings = TransactionSettings("serializable", pattern, for_update=for_update)
    config = SimpleNamespace(
        transactions=settings, options={}, reads="", members=(), ca_file="", server_name=""
    )
    connection = PostgresConnection(PeerAddress("db-0", "", 0), 1, cast("Any", config), None, iter(()))
    keyspace = SimpleNamespace(format_numbered_key=lambda *_: "g", value=lambda: "v")
    workload = ListTransactions(cast("Any", keyspace), settings, random.Random(1))
    channel = SimpleNamespace(request=lambda *request: connection.request(*request).value)
    invocation: Invocation = workload.draw("txn", 0)
    answer = workload.perform(cast("Any", channel), invocation, 1)

    recorded = operation(0, 1, "txn", invocation.value, answer.value, "db-0")
    statements = [timed.statement for timed in iter_statements(recorded, "T1", settings, ())]
    assert not any("faultlab_load" in statement.sql for statement in statements)
    sql = [statement.sent or statement.sql for statement in statements]
    assert sql == sent[sent.index("BEGIN ISOLATION LEVEL SERIALIZABLE") :]


def failover() -> FinishedRun:
    """Returns a run in which a is cut off at 2 s with 100 writes, and takes 30 more. b takes over at 6 s, and
    c follows it.
    """
    reports = [(1.5, name, {"writes": 100, "epoch": "1/a"}) for name in "abc"]
    reports += [(2.5, "a", {"writes": 110, "epoch": "1/a"}), (3, "a", {"writes": 130, "epoch": "1/a"})]
    new = {"writes": 150, "epoch": "2/b", "parent": "1/a"}
    reports += [(6, "b", new | {"writesAtPromotion": 100}), (6, "c", new | {"writes": 160}), (9, "a", new)]
    events = [
        event(round(at * S), name, "ReplicaState", ReplicaState(picture=snapshot))
        for at, name, snapshot in reports
    ]
    history = [
        operation(1 * S, 1 * S + MS, "append", "early", None, "a"),
        operation(2 * S, 2 * S + MS, "append", "acknowledged", None, "a"),
        operation(3 * S, 5 * S, "append", "refused", None, "a", outcome="fail"),
        operation(6 * S, 6 * S + MS, "append", "later", None, "b"),
    ]
    return FinishedRun({}, ("a", "b", "c"), history, events, (2 * S, 8 * S), cast("Any", None))


def logs_at(second: float) -> dict[str, list[tuple[int, int, int | None, bool]]]:
    logs = state_of("ReplicatedStore", failover(), round(second * S))[0]
    assert isinstance(logs, Logs)
    return {
        log.name: [(entry.first, entry.last, entry.term, entry.settled) for entry in log.entries]
        for log in logs.logs
    }


def test_the_logs_show_the_writes_that_only_the_old_primary_has_until_it_drops_them() -> None:
    shared = (1, 100, 1, True)
    assert logs_at(2.75) == {"a": [shared, (101, 120, 1, False)], "b": [shared], "c": [shared]}
    # c's report is ahead of b's, but it has its writes from b.
    new = [shared, (101, 130, 2, True), (131, 160, 2, True)]
    assert logs_at(7) == {"a": [shared, (101, 130, 1, False)], "b": new, "c": new}
    assert logs_at(9)["a"] == [shared, (101, 150, 2, True)]


def test_a_replica_does_not_seem_to_lag_before_it_is_cut_off() -> None:
    """Both have 50 at 1.5 s, when the cut comes. The replica reports that only at 1.9 s."""
    reports = [(1, "a", 0), (1, "b", 0), (1.9, "a", 90), (1.9, "b", 50)]
    events = [
        event(round(at * S), name, "ReplicaState", ReplicaState(picture={"writes": writes, "epoch": "1/a"}))
        for at, name, writes in reports
    ]
    run, caption = failover()._replace(events=events), load_teaching(SYSTEMS["ReplicatedStore"]).caption
    assert [caption(run, "b", at_ms * MS) for at_ms in (1400, 1700)] == ["~40 writes", "~50 writes"]


def test_the_answers_count_only_the_writes_since_the_fault_and_until_the_step() -> None:
    assert len(state_of("ReplicatedStore", failover(), 2 * S - 1)) == 1
    assert cells(state_of("ReplicatedStore", failover(), 4 * S)[1]) == {"a": ["1", "1", "0"]}
    assert cells(state_of("ReplicatedStore", failover(), 7 * S)[1]) == {
        "a": ["1", "0", "1"],
        "b": ["1", "0", "0"],
    }


def test_a_store_that_reports_nothing_shows_the_key_of_a_stale_read(tmp_path: Path) -> None:
    steps = read_lesson_run(write_run(tmp_path)).steps
    (written,) = (step for step in steps if "Follow one key" in step.text)
    (read,) = (step for step in steps if "reads the same key" in step.text)
    assert list(cells(written.state[0])) == ["written"]
    value = cells(written.state[0])["written"][0].split()[-1]
    assert cells(read.state[0])["read at db-1"] == ["…, #6, #7", f"stale: lacks {value}"]


def test_a_store_that_reports_nothing_shows_when_its_lost_writes_were_acknowledged(tmp_path: Path) -> None:
    timelines = [cast("Timeline", step.state[1]) for step in read_lesson_run(write_run(tmp_path)).steps]
    # The last two steps are both about the final read.
    *earlier, _, last = ({lane.name: lane for lane in timeline.lanes} for timeline in timelines)
    assert not any("acknowledged, but lost" in lanes for lanes in earlier)
    assert last["db-0 is down"].spans == (Span(start=6, end=15),)
    assert last["acknowledged, but lost"].text == "2 writes"
    assert last["acknowledged, but lost"].spans
    assert all(4 < span.start <= span.end < 6 for span in last["acknowledged, but lost"].spans)


def test_a_store_that_reports_nothing_shows_what_the_member_that_is_cut_off_answered(tmp_path: Path) -> None:
    run = read_lesson_run(write_run(tmp_path))
    writes, reads = run.facts["cut_off_writes_ok"], run.facts["cut_off_reads_ok"]
    assert cells(run.steps[-1].state[-1])["db-0"][:3] == ["cut off", str(writes), str(reads)]


A, B = "l-holder", "l-clients"


def paused_holder(*, accepted: bool, persistence: str = "none") -> FinishedRun:
    """Returns a run in which A gets token 7 at 1 s, and is paused until 6 s.

    A's lease ends at 3 s. B holds the lock from 4 to 5 s.
    """
    history = [
        operation(S - MS, S, "acquire", None, ["a", 7], A),
        operation(3 * S, 3 * S, "release", ["a", 7], None, A),
        operation(4 * S - MS, 4 * S, "acquire", None, ["b", 8], B),
        operation(4 * S + MS, 4 * S + 2 * MS, "guarded", "b", ["b", True, True], B),
        operation(5 * S, 5 * S + MS, "release", ["b", 8], None, B),
        operation(6 * S, 6 * S + 10 * MS, "guarded", "a", ["a", True, accepted], A),
    ]
    faults = [
        fault(0, 9 * S, cut_edges=(CutEdge(A, "l-2"),)),
        fault(S + 10 * MS, 6 * S, action="pause", onsets={A: ""}),
        fault(2 * S, 3 * S, action="kill", pods=("l-1",)),
    ]
    spec = {"backends": [{"type": "redlock", "persistence": persistence}]}
    members = ("l-guard-0", "l-0", "l-1", "l-2", A, B)
    return FinishedRun(spec, members, history, (), (0, 9 * S), cast("Any", None), faults)


def test_a_paused_holder_believes_in_a_lease_that_has_run_out() -> None:
    run = paused_holder(accepted=False)
    assert cells(state_of("LockComparison", run, 2 * S)[1]) == {
        A: ["it has the lock", "valid", "7"],
        B: ["it has no lock", "", ""],
    }
    timeline, beliefs, _ = state_of("LockComparison", run, 4 * S + S // 2)
    assert cells(beliefs) == {A: ["it has the lock", "ran out", "7"], B: ["it has the lock", "valid", "8"]}
    assert isinstance(timeline, Timeline)
    assert {lane.name: lane.spans for lane in timeline.lanes} == {
        f"{A}'s lease": (Span(start=0, end=2),),
        f"{A} is paused": (Span(start=0.01, end=3.5),),
        "l-1 is down": (Span(start=1, end=2),),
        f"{B} has the lock": (Span(start=3, end=3.5),),
    }


@pytest.mark.parametrize(
    ("accepted", "text"),
    [
        (False, Mentioning("token 7", "refused", "token 8")),
        (True, Mentioning("accepted", "token 7", "1 write", B)),
    ],
)
def test_the_time_line_ends_with_what_the_storage_did_with_the_late_write(
    accepted: bool, text: Mentioning
) -> None:
    timeline = state_of("LockComparison", paused_holder(accepted=accepted), 8 * S)[0]
    assert cast("Timeline", timeline).lanes[-1].text == text


@pytest.mark.parametrize(("persistence", "how"), [("none", "without its keys"), ("always", "from its disk")])
def test_the_servers_of_a_lock_show_whom_the_holder_reaches_and_who_restarted(
    persistence: str, how: str
) -> None:
    servers = state_of("LockComparison", paused_holder(accepted=True, persistence=persistence), 4 * S)[2]
    assert cells(servers) == {
        "l-0": ["yes", "has run all along"],
        "l-1": ["yes", f"restarted {how}"],
        "l-2": ["no", "has run all along"],
    }


def test_a_reader_of_the_broker_shows_what_it_lacks_and_where_its_offset_jumped() -> None:
    events = [
        event(1, "shop-orders-0", "Worked", Work(published={"projector": 10})),
        event(2, "shop-projector-0", "Worked", Work(taken=3, offset=2)),
        event(3, "shop-projector-0", "MessagesMissed", OffsetJump(3, 8)),
        event(4, "shop-projector-0", "Worked", Work(taken=2, offset=10)),
    ]
    run = FinishedRun({}, (), (), events, None, cast("Any", None))
    assert cells(state_of("OrderProcessing", run, 2)[0]) == {"projector": ["3", "7", "2"]}
    assert cells(state_of("OrderProcessing", run, 3)[0]) == {"projector": ["3", "7", "8"]}
    (reader,) = cast("Table", state_of("OrderProcessing", run, 4)[0]).rows
    assert [(cell.text, cell.detail) for cell in reader.cells] == [
        ("5", ""),
        ("5", ""),
        ("10", "jumped from 3 to 8"),
    ]


def test_the_brokers_own_offsets_are_not_counted_as_missed_events() -> None:
    events = [
        event(1, "shop-orders-0", "Worked", Work(published={"projector": 10})),
        event(2, "shop-projector-0", "MessagesMissed", OffsetJump(3, 10)),
        event(3, "shop-projector-0", "Worked", Work(taken=5, offset=12)),
    ]
    run = FinishedRun({}, (), (), events, None, cast("Any", SimpleNamespace(checks=())))
    assert shop_broker.compute_facts(run)["events_missed"] == 5


def test_an_unfinished_order_is_drawn_where_it_was_placed_once_the_books_are_read() -> None:
    history = [operation(at * S, at * S, "order", {"order": f"o{at}"}, None, "orders") for at in (1, 3, 6)]
    rows = [SimpleNamespace(id="o1", state="rejected"), SimpleNamespace(id="o3", state="pending")]
    audit = Audit("ana", cast("Any", SimpleNamespace(orders=rows, ledger=())))
    verdict = SimpleNamespace(checks=[SimpleNamespace(check="ordersFinished", result="fail", damage="some")])
    faults = [fault(2 * S, 5 * S, action="kill", pods=("broker",))]
    run = FinishedRun({}, (), history, (), None, cast("Any", verdict), faults)

    def lanes(at_ns: int) -> dict[str, list[tuple[float, float]]]:
        drawn = shop_broker.draw_orders_timeline(run, [audit], at_ns).lanes
        return {lane.name: [(span.start, span.end) for span in lane.spans] for lane in drawn}

    assert lanes(4 * S) == {"accepted": [(1, 1), (3, 3)], "broker is down": [(2, 4)]}
    assert lanes(6 * S)["never finished"] == [(3, 3)]


def make_power_failure(member: str, events: list[RunEvent], lost: int) -> FinishedRun:
    """Returns a run in which the member is without power from 5 s to 7 s."""
    faults = [
        fault(S, 9 * S, power_failures=(PowerFailure(member, 1, lost, 100 * lost),)),
        fault(5 * S, 7 * S, action="kill", pods=(member,)),
    ]
    writes = [operation(at * S - MS, at * S, "append", f"{at},", None, member) for at in (1, 2, 3, 4, 9)]
    figures = [Figure("writesLost", "", lost)]
    check = SimpleNamespace(check="ordersFinished", result="pass", damage=lost or None, figures=figures)
    verdict = cast("Any", SimpleNamespace(checks=[check], lesson=SimpleNamespace(figures=())))
    return FinishedRun({}, (member,), writes, events, (S, 9 * S), verdict, faults)


@pytest.mark.parametrize(
    ("lost", "second", "cached", "on_disk"), [(3, 1, 0, 1), (3, 3, 2, 1), (3, 9, 3, 1), (0, 9, 0, 4)]
)
def test_the_page_cache_fills_with_the_writes_that_a_power_failure_then_takes(
    lost: int, second: int, cached: int, on_disk: int
) -> None:
    (storage,) = ClientPanels(make_power_failure("a", [], lost), [("a", 7 * S)]).draw_storage(second * S)
    assert [int(text.split()[0]) for text in cells(storage)["a"]] == [cached, on_disk]
    assert (storage.rows[0].cells[0].tone == "bad") == (lost > 0 and second > 5)


@pytest.mark.parametrize(("lost", "next_offset", "on_disk"), [(0, 2, 8), (6, 2, 2), (6, 0, 0)])
def test_the_brokers_disk_has_the_waiting_messages_that_arrive_after_a_power_failure(
    lost: int, next_offset: int, on_disk: int
) -> None:
    events = [
        event(S, "shop-payments-0", "Worked", Work(published={"orders": 1, "shipping": 10})),
        event(2 * S, "shop-shipping-0", "Worked", Work(taken=2)),
        event(8 * S, "shop-shipping-0", "MessagesMissed", OffsetJump(2, next_offset)),
        event(8 * S, "shop-shipping-0", "Worked", Work(taken=8 - lost)),
    ]
    storage, _ = shop_broker.draw_panels(make_power_failure("shop-broker-0", events, lost), 9 * S)
    assert [int(text.split()[0]) for text in cells(storage)["shop-broker-0"]] == [lost, on_disk]


def test_a_member_that_answers_before_the_lab_notices_its_restart_is_not_drawn_as_down(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(WRITES, 14.5, OLD)
    steps = read_lesson_run(write_run(tmp_path)).steps
    assert next(step.at_ms for step in steps if step.at_ms > 6000 and step.members[0].state == "up") == 14_501
