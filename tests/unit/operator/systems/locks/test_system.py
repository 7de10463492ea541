"""A LockComparison: its members, its clients' configuration, and the status derived from their reports."""

from datetime import UTC, datetime
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest

from faultlab.contract.locks import LockersConfig
from faultlab.contract.member import MemberEvent
from faultlab.contract.run import MemberView, RunEvent
from faultlab.contract.web_ui.locks import LockTotals
from faultlab.history.operations import Operation
from faultlab.locks import locker
from faultlab_operator.core import Key
from faultlab_operator.judge.check_registry import get_declaration
from faultlab_operator.kube.conditions import has_condition
from faultlab_operator.runs.upgrade.events import add_facts
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.locks.children import build_client_children, build_server_children
from faultlab_operator.systems.locks.events import LockEventPublisher
from faultlab_operator.systems.locks.resource import LockComparison, LockComparisonStatus
from faultlab_operator.systems.locks.status import LocksStatus, build_comparison_status
from faultlab_operator.systems.locks.throughput import find_common_window, measure_throughput
from faultlab_operator.systems.locks.view import build_holder_views

from tests.support.sentences import Mentioning

SYSTEM = SYSTEMS["LockComparison"]
NOW = datetime(2026, 1, 1, tzinfo=UTC)


def comparison(**spec: Any) -> LockComparison:
    return LockComparison.parse({"metadata": {"name": "cmp", "namespace": "lab", "uid": "1"}, "spec": spec})


def manifest(**spec: Any) -> dict[str, Any]:
    return {"metadata": {"name": "cmp"}, "spec": spec}


def test_every_pod_but_the_dashboard_is_a_member_so_that_faults_can_name_it() -> None:
    made = comparison()
    pods = set()
    for child in (
        *build_server_children(made, "image"),
        *(pod for _, pod in build_client_children(made, "image")),
    ):
        name = child["metadata"]["name"]
        if child["kind"] == "Pod":
            pods.add(name)
        elif "replicas" in child.get("spec", {}):
            pods |= {f"{name}-{index}" for index in range(child["spec"]["replicas"])}
    members = SYSTEM.topology.members(manifest())
    assert pods == {*members, "cmp-locust-0"}
    assert "cmp-locust-0" not in members
    assert len(members) == 1 + (1 + 5 + 3 + 3) + 4 * 2


def test_the_holder_is_distinguished_from_the_other_clients() -> None:
    made = comparison(
        backends=[{"type": "redlock", "servers": 3}],
        clients=7,
        lease="2s",
        holder={"workPerHold": "9s", "extend": False},
    )
    configs = {
        child["metadata"]["name"]: msgspec.json.decode(child["data"]["config.json"], type=LockersConfig)
        for child, _ in build_client_children(made, "image")
    }
    clients, holder = configs["cmp-redlock-clients-config"], configs["cmp-redlock-holder-config"]
    assert (
        clients.url
        == holder.url
        == "redlock://" + ",".join(f"cmp-redlock-{i}.cmp.lab.svc:6379" for i in range(3))
    )
    assert (clients.clients, clients.work_ms, clients.extend) == (7, 50, True)
    assert (holder.clients, holder.work_ms, holder.extend) == (1, 9000, False)


def test_a_redlock_with_delayed_restarts_configures_all_its_clients() -> None:
    backend = {"type": "redlock", "servers": 3, "restarts": "delayed"}
    made = build_client_children(comparison(backends=[backend]), "image")
    configs = [msgspec.json.decode(child["data"]["config.json"]) for child, _ in made]
    assert len(configs) == 2
    for config in configs:
        assert config["url"].endswith("?restarts=delayed")
        locker(config["url"], 2.0).close()


def test_the_status_says_of_each_lock_what_the_guard_counted() -> None:
    made = comparison(backends=[{"type": "redis"}, {"type": "etcd"}])
    shows = {"redis": {"holds": 1234567, "overlaps": 1, "staleAccepted": 2, "availablePercent": 81.5}}
    guard = LocksStatus(system="guard", member="cmp-guard-0", ready=True, shows=shows)
    clients = LocksStatus(system="locks", member="cmp-redis-clients", backend="redis", acquire_p50_ms=1.5)
    views = {status.member: MemberView(status.member, True, status) for status in (guard, clients)}
    pods = dict.fromkeys(
        SYSTEM.topology.members(manifest(backends=[{"type": "redis"}, {"type": "etcd"}])), True
    )
    status = build_comparison_status(made, pods, views, None, NOW)
    assert has_condition(status.conditions, "Ready")
    redis, etcd = status.backends
    assert (redis.holds, redis.overlaps, redis.stale_writes, redis.acquire_p50_ms) == (1234567, 1, 2, 1.5)
    assert (etcd.holds, etcd.overlaps, etcd.available_percent) == (0, 0, None)
    assert redis.available_percent == 81.5
    assert (status.overlaps, status.stale_writes, status.stale_refused) == ("redis 1", "redis 2", "0")
    assert (status.holds, status.acquire_p50, status.available) == (
        "redis 1234567",
        "redis 1.5",
        "redis 81.5",
    )
    pods["cmp-etcd-2"] = False
    waits = build_comparison_status(made, pods, views, None, NOW)
    assert waits.conditions[0].message == "not ready: cmp-etcd-2"


def report(made: LockComparison, started_at: str | None, **counts: int) -> LockComparisonStatus:
    """Gives the comparison the status that follows from a guard's counts for etcd, or from no guard."""
    guard = LocksStatus(
        system="guard", member="cmp-guard-0", ready=True, started_at=started_at or "", shows={"etcd": counts}
    )
    views = {} if started_at is None else {guard.member: MemberView(guard.member, True, guard)}
    status = build_comparison_status(made, {}, views, None, NOW)
    made.status = LockComparisonStatus.model_validate(status.wire())
    return made.status


def test_the_counters_go_on_across_restarts_of_the_guard_and_of_the_operator() -> None:
    made = comparison(backends=[{"type": "etcd"}], record=False)
    reports = [("a", 10), (None, 0), ("a", 12), ("b", 0), ("b", 3), (None, 0), ("b", 4), ("c", 20)]
    holds = [report(made, started_at, holds=count).backends[0].holds for started_at, count in reports]
    assert holds == [10, 10, 12, 12, 15, 15, 16, 36]


def test_the_page_has_the_totals_of_the_status_also_after_a_restart_of_the_guard() -> None:
    made = comparison(backends=[{"type": "etcd"}], record=False)
    report(made, "a", staleAccepted=3, staleRefused=2, overlaps=1, longestOutageMs=10_200)
    counts = {"staleAccepted": 1, "staleRefused": 1, "longestOutageMs": 1900}
    guard = LocksStatus(system="guard", member="cmp-guard-0", started_at="b", shows={"etcd": counts})
    views = {guard.member: MemberView(guard.member, True, guard)}
    (holds,) = build_holder_views("id", 0, views, made.status.wire())
    assert holds.totals == {"etcd": LockTotals(accepted=1, refused=3, overlaps=1, longest_outage_ms=10_200)}
    (entry,) = report(made, "b", **counts).backends
    assert (entry.stale_writes, entry.stale_refused, entry.longest_outage_ms) == (4, 3, 10_200)


@pytest.mark.parametrize(("counts", "expected"), [((105, 110), [105, 110]), ((0, 5), [100, 105])])
def test_the_counters_of_an_earlier_release_are_neither_lost_nor_doubled(
    counts: tuple[int, int], expected: list[int]
) -> None:
    made = comparison(backends=[{"type": "etcd"}], record=False)
    made.status = LockComparisonStatus.model_validate({"backends": [{"type": "etcd", "holds": 100}]})
    assert [report(made, "a", holds=count).backends[0].holds for count in counts] == expected


def test_kubectl_shows_which_lock_accepted_a_late_write_and_which_refused_it() -> None:
    made = comparison(backends=[{"type": "redlock"}, {"type": "etcd"}])
    shows = {"redlock": {"staleAccepted": 1}, "etcd": {"staleAccepted": 1, "staleRefused": 1}}
    guard = LocksStatus(system="guard", member="cmp-guard-0", ready=True, shows=shows)
    status = build_comparison_status(
        made, {}, {guard.member: MemberView(guard.member, True, guard)}, None, NOW
    )
    cells = {
        column.name: status.wire().get(column.path.removeprefix(".status."))
        for column in made.columns
        if not column.wide and column.name.startswith("Stale")
    }
    assert cells == {"StaleAccepted": "redlock 1", "StaleRefused": "etcd 1"}
    assert status.stale_writes == "redlock 1, etcd 1"


def test_a_wait_lasts_from_the_first_attempt_on_and_who_never_got_the_lock_counts_as_well() -> None:
    def asked(client: int, from_ms: int, to_ms: int, lock: str = "redis", *, got: bool = True) -> Operation:
        result, outcome = ([f"pod-a/{client}-{to_ms}", None], "ok") if got else (None, "fail")
        times = from_ms * 1_000_000, to_ms * 1_000_000
        return Operation(1, client, "acquire", lock, None, result, outcome, *times)  # type: ignore[arg-type]

    redis = [
        asked(1, 0, 10),  # before etcd's clients began
        asked(1, 1000, 1010),
        asked(2, 1000, 1500, got=False),
        asked(1, 1020, 1030),
        asked(2, 1500, 1700),
        asked(2, 1900, 1910),
        asked(3, 1900, 3000),
    ]
    during = find_common_window([*redis, asked(9, 1000, 3000, "etcd")], ["redis", "etcd"])
    assert during == (1_000_000_000, 3_000_000_000)
    assert measure_throughput(redis, 4, during) == (2.0, 10.0, 700.0, 0.5, 0.0)
    assert measure_throughput(redis[:1], 4, during) is None
    assert find_common_window(redis, ["redis", "etcd"]) == (0, 0)


def make_event(type_: str, detail: str) -> RunEvent:
    return add_facts(
        RunEvent(1, "t", "member", type_, f"saw {type_} of {detail}", subject="cmp-guard-0", detail=detail)
    )


@pytest.mark.parametrize(
    ("check", "event", "broken"),
    [
        ("mutualExclusion", make_event("Overlap", "redlock b a"), True),
        ("mutualExclusion", make_event("StaleWrite", "redis a b accepted"), False),
        ("staleWritesRefused", make_event("StaleWrite", "redis a b accepted"), True),
        ("staleWritesRefused", make_event("StaleWrite", "etcd a b refused"), False),
    ],
)
def test_a_broken_invariant_is_proven_by_what_the_guard_saw(
    check: str, event: RunEvent, broken: bool
) -> None:
    outcome = get_declaration(check).by.run([make_event("Started", ""), event])
    assert (outcome.violation is not None) is broken


def test_a_crowd_that_grows_is_reported_step_by_step() -> None:
    """One client has the lock every 10 ms, then eleven have it in turn, while another waits and looks 200
    times. Before, the run's beginning cut a step short, in which it went slowly; and one of the eleven gets
    it when the step is long over."""
    steps = {"clients": [1, 11], "every": "1s"}

    def asked(client: int, name: str, from_ms: int, crowd: int, waits_ms: int = 2) -> Operation:
        times = from_ms * 1_000_000, (from_ms + waits_ms) * 1_000_000
        result = [f"pod/{client}-{name}", None]
        return Operation(
            1, client, "acquire", "raft", crowd, result, "ok", *times, last_member="locks-raft-clients"
        )

    operations = [asked(0, "early", 0, 11), asked(0, "late", 300, 11)]
    operations += [asked(0, f"{turn}", 2000 + turn * 10, 1) for turn in range(100)]
    waited = 3_000_000_000, 4_000_000_000
    operations += [
        Operation(1, "b", "wait", "raft", None, 200, "ok", *waited, last_member="locks-raft-clients")
    ]
    operations += [asked(turn % 11, f"{turn}", 3000 + turn * 10, 11) for turn in range(90)]
    operations.append(asked(10, "long after", 3900, 11, waits_ms=5000))
    run = SystemRun({"steps": steps}, ("redis", "raft"), (), (), (), operations)
    (table,) = SYSTEM.display.report_section(run).tables
    assert table.rows == (
        ("redis", "1", "not seen", "", "", "", ""),
        ("redis", "11", "not seen", "", "", "", ""),
        ("raft", "1", "100", "2.0 ms", "2.0 ms", "1.00", "0.0"),
        ("raft", "11", "100", "2.0 ms", "2.0 ms", "1.00", "2.0"),
    )


def test_a_step_in_which_nobody_got_the_lock_is_described_in_a_sentence() -> None:
    def asked(lock: str, turn: int, outcome: Any, client: int) -> Operation:
        times = turn * 10_000_000, turn * 10_000_000 + 2_000_000
        result = [f"pod/{client}-{turn}", None]
        return Operation(
            1, client, "acquire", lock, 2, result, outcome, *times, last_member=f"locks-{lock}-clients"
        )

    operations = []
    for turn in range(90):
        operations += [
            asked("redlock", turn, "fail", 0),
            asked("raft", turn, "ok", turn % 2),
            asked("redis", turn, "ok", 0),
        ]
    settings = {"steps": {"clients": [1, 2], "every": "1s"}}
    section = SYSTEM.display.report_section(
        SystemRun(settings, ("redis", "redlock", "raft"), (), (), (), operations)
    )
    assert section.headline == (
        Mentioning("no competing client", "redlock", "2 clients"),
        Mentioning("2 clients", "raft", "most", "1.00", "redis", "least", "0.50"),
    )
    assert [round(figure.value) for figure in section.figures if figure.unit == "perSecond"] == [101, 0, 101]


async def test_each_overlap_and_each_late_write_becomes_one_event() -> None:
    def seen(number: int, type_: str, second: int) -> MemberEvent:
        at = f"2026-01-01T00:00:{second:02}.000000Z"
        return MemberEvent(
            number, "locks-guard-0", type_, None, at, 0, "a", message=f"locks-guard-0 sees {number}"
        )

    remembered = [seen(1, "Overlap", 0), seen(2, "Overlap", 1), seen(3, "Started", 2)]
    posted = []

    class Services:
        clock = SimpleNamespace(now=lambda: NOW)  # the first was seen before
        members = SimpleNamespace(subscribe=lambda _, hear: [hear(event) for event in remembered].clear)

        async def post_event(self, _key: Key, event: Any, uid: str) -> None:
            posted.append((uid, *event))

    publisher, key = LockEventPublisher(Services()), Key("LockComparison", "lab", "locks")
    await publisher.post(key, "1")
    await publisher.post(key, "1")
    remembered.append(seen(4, "StaleWrite", 3))
    await publisher.post(key, "1")
    assert posted == [
        ("1", "Warning", "Overlap", "locks-guard-0 sees 2, at 2026-01-01T00:00:01.000000Z"),
        ("1", "Warning", "StaleWrite", "locks-guard-0 sees 4, at 2026-01-01T00:00:03.000000Z"),
    ]


@pytest.mark.parametrize(
    ("spec", "records"), [({}, True), ({"record": True}, True), ({"record": False}, False)]
)
def test_without_a_history_clients_only_count_and_etcd_compacts(spec: dict[str, Any], records: bool) -> None:
    made = comparison(backends=[{"type": "etcd"}], **spec)
    config_map, _ = build_client_children(made, "image")[0]
    config = msgspec.json.decode(config_map["data"]["config.json"], type=LockersConfig)
    assert (config.record is not False) == records
    etcd = next(
        child for child in build_server_children(made, "image") if child["metadata"]["name"] == "cmp-etcd"
    )
    command = etcd["spec"]["template"]["spec"]["containers"][0]["command"]
    assert any(word.startswith("--auto-compaction") for word in command) != records
