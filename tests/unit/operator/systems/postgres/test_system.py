"""The ReplicatedStore's pods, fencing, checks and report."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import msgspec
import pytest

from faultlab.contract.facts.stores import DataReplaced, Fencing
from faultlab.contract.postgres import (
    UNREPLICATED,
    FailoverAgentSettings,
    FailoverAgentStatus,
    Fence,
    Progress,
)
from faultlab.contract.run import MemberView, RunEvent
from faultlab.history.operations import Operation
from faultlab.systems.postgres.events import EventReporter
from faultlab.systems.postgres.messages import DurableState
from faultlab.systems.postgres.protocol import FailoverAgent
from faultlab_operator.children.group import build_group_children
from faultlab_operator.core import Key
from faultlab_operator.replay.view_model import pick_replica_fields
from faultlab_operator.resources.group import GroupStatus, Member
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.postgres.checks import (
    check_observed_writes_kept,
    check_single_leader,
    check_writes_never_stall,
)
from faultlab_operator.systems.postgres.plan import build_plan, build_server_settings
from faultlab_operator.systems.postgres.reconciler import ReplicatedStoreReconciler
from faultlab_operator.systems.postgres.report_section import build_report_section
from faultlab_operator.systems.postgres.resource import ReplicatedStore

from tests.support.sentences import Mentioning, assert_mentions

S = 1_000_000_000


def store(**spec):
    metadata = {"name": "demo", "namespace": "lab", "uid": "u"}
    return ReplicatedStore.parse({"kind": "ReplicatedStore", "metadata": metadata, "spec": spec})


def append(value, at, member="a", outcome="ok", error=None):
    end, given_up = (at * S + 1, None) if outcome == "ok" else (None, (at + 1) * S)
    return Operation(
        at, 0, "append", "l", f"{value},", None, outcome, at * S, end, member, error,
        given_up=given_up, last_member=member,
    )  # fmt: skip


def read(values, at, member="a"):
    result = "".join(f"{value}," for value in values)
    return Operation(at, 0, "read", "l", None, result, "ok", at * S, at * S + 1, last_member=member)


def run(*operations, promoted=(("a", -1), ("b", 10))):
    events = [
        RunEvent(0, "", "member", "LeaderElected", "", subject=who, time_ns=at * S) for who, at in promoted
    ]
    return SystemRun({}, (), (), (), events, operations)


@pytest.mark.parametrize(
    ("replicas", "replication", "waits_for"),
    [(3, "async", ""), (3, "sync", "FIRST 1"), (3, "quorum", "ANY 1"), (5, "quorum", "ANY 2")],
)
def test_server_and_failover_agent_agree_on_what_a_commit_waits_for(replicas, replication, waits_for):
    spec = store(replicas=replicas, replication=replication).spec
    method, _, members = build_server_settings(spec, "demo")["synchronous_standby_names"].partition(" (")
    assert (method, members.count("demo-db-")) == (waits_for, replicas if waits_for else 0)
    assert msgspec.convert(build_plan(spec).settings, FailoverAgentSettings).acks == int(waits_for[-1:] or 0)


def test_the_server_is_the_container_that_faults_hit_and_shares_its_user_with_the_failover_agent():
    files, _, members, _ = build_group_children(store(), build_plan(store().spec, "demo"), "lab:1")
    pod = members["spec"]["template"]["spec"]
    server, failover_agent = pod["containers"]
    assert (server["image"], failover_agent["image"]) == ("postgres:18-bookworm", "lab:1")
    assert [
        [port["containerPort"] for port in container["ports"]] for container in (server, failover_agent)
    ] == [
        [7000],
        [7001, 7002],
    ]
    assert server["securityContext"]["runAsUser"] == pod["securityContext"]["runAsUser"] == 999
    assert server["command"][1] == "/config/server.sh"
    assert files["data"].keys() == {"config.json", "server.sh"}


async def test_fencing_is_confirmed_once_the_pod_is_gone_and_spares_its_successor():
    pods = {"demo-db-0": {"metadata": {"uid": "old"}}}
    cache = SimpleNamespace(get=lambda _kind, _namespace, name: pods.get(name))
    services = Mock(cache=cache, kube=AsyncMock(), post_event=AsyncMock())
    reconciler = ReplicatedStoreReconciler(services)
    reconciler._confirm_fencing = AsyncMock()
    fence, key = Fence(2, ("demo-db-0", "stranger")), Key("ReplicatedStore", "lab", "demo")
    pods["stranger"] = {"metadata": {"uid": "other"}}
    status = FailoverAgentStatus(system="postgres", cluster="demo", member="demo-db-1", fence=fence)
    views = {
        "demo-db-0": MemberView(name="demo-db-0", reachable=False),
        "demo-db-1": MemberView(name="demo-db-1", reachable=True, status=status),
    }
    arguments = key, store(failover={"mode": "fenced"}), views, GroupStatus()
    await reconciler._on_status(*arguments)
    reconciler._confirm_fencing.assert_not_awaited()
    pods["demo-db-0"] = {"metadata": {"uid": "new"}}
    await reconciler._on_status(*arguments)
    reconciler._confirm_fencing.assert_awaited_once_with(key, "demo-db-1", fence)
    services.kube.delete.assert_awaited_once_with("Pod", "lab", "demo-db-0", uid="old", grace_seconds=1)


def test_two_leaders_are_not_ready():
    members = [Member(name=name, reachable=True, ready=True, leader=name) for name in "ab"]
    assert ReplicatedStoreReconciler(Mock())._compute_ready_condition(members)[:2] == (
        False,
        "SeveralLeaders",
    )


def test_a_leader_is_deposed_only_for_writes_that_began_after_the_next_promotion():
    assert check_single_leader(run(append(1, 9), append(2, 11, "b")))[:2] == (2, None)
    assert check_single_leader(run(append(1, 11, outcome="info")))[1] is None
    assert check_single_leader(run(append(1, 21), promoted=[("a", 0), ("b", 10), ("a", 20)]))[1] is None
    assert "although b had been promoted" in check_single_leader(run(append(1, 11)))[1][0]


def test_the_report_says_what_each_leader_lacks():
    writes = append(1, 1), append(2, 11), append(3, 12, "b"), append(4, 13, "b")
    section = build_report_section(run(*writes, read([1, 2], 20), read([1, 3, 4], 20, "b")))
    assert_mentions(section.story[1], "a lacks 2", "b lacks 1")
    assert [table.rows for table in section.tables] == [
        (("a", "2", "2", "'3' in l, at 12.0 s"), ("b", "3", "1", "'2' in l, at 11.0 s"))
    ]


def test_lost_writes_are_named():
    (table,) = build_report_section(run(append(1, 1), append(2, 2), read([1], 20, "b"))).tables
    assert table.rows == (("'2'", "l", "2.0 s", "a"),)


def test_a_lost_write_counts_as_observed_only_if_somebody_read_it():
    writes, final = (append(1, 1), append(2, 2, outcome="info", error=UNREPLICATED)), read([1], 20, "b")
    later = append(3, 11, "b", outcome="info")
    assert check_observed_writes_kept(run(*writes, read([1], 4), later, final))[:2] == (1, None)
    seen = run(*writes, read([1, 2], 4), later, final)
    assert check_observed_writes_kept(seen)[1][1] == [writes[1], read([1, 2], 4)]
    damage = check_observed_writes_kept(seen).violation.damage
    assert (damage.clause, damage.onsets_ns) == (Mentioning("1 write", "read", "lost"), (2 * S,))
    assert damage.may_precede_fault, "a crash can lose what was written long before it"
    assert_mentions(build_report_section(seen).story[0], "read", "1 cancelled write", "lost")
    assert_mentions(build_report_section(seen).headline[0], "Cancelling", "replica")


def test_a_stall_takes_a_write_that_waits_and_not_just_an_idle_load():
    assert check_writes_never_stall(run(append(1, 1), append(2, 11)))[1] is None
    waiting = append(2, 2, outcome="info"), append(3, 3, outcome="info")
    stalled = run(append(1, 1), *waiting, append(4, 12), read([1, 2, 4], 20), promoted=[("a", -1)])
    assert_mentions(check_writes_never_stall(stalled)[1][0], "waited", "10.0 s", "2.0 s")
    damage = check_writes_never_stall(stalled).violation.damage
    assert (damage.size, damage.clause, damage.onsets_ns) == (
        pytest.approx(10_000),
        "writes stalled for 10.0 s",
        (2 * S,),
    )
    assert build_report_section(stalled).headline == (Mentioning("2 writes", 1, "took effect"),)


def test_the_report_counts_reads_that_miss_the_same_clients_write():
    strangers = msgspec.structs.replace(read([], 3, "c"), process=7)
    section = build_report_section(
        run(append(1, 1), read([], 2, "c"), strangers, read([1], 4, "c"), read([1], 20))
    )
    assert_mentions(section.story[0], "1 read", "replica", "missed", "own")


def figures(outcome):
    return {figure.name: round(figure.value) for figure in outcome.figures}


def test_a_split_brain_is_sized_by_its_length_and_by_what_each_leader_lacks():
    writes = (
        append(1, 1),
        append(2, 11),
        append(3, 12, "b"),
        append(4, 13, "b"),
        append(5, 14, "b"),
        append(6, 16),
    )
    split = run(*writes, read([1, 2, 6], 20), read([1, 3, 4, 5], 20, "b"))._replace(faults=[(5 * S, 15 * S)])
    outcome = check_single_leader(split)
    damage = outcome.violation.damage
    assert_mentions(damage.clause, "two leaders", "5.0 s", 3, 2)
    assert damage.onsets_ns == (11 * S, 16 * S)
    assert figures(outcome) == {"writesDiverged": 5, "splitBrain": 5000, "writesAtReplacedLeader": 2}
    assert_mentions(
        build_report_section(split).headline[0], "a went on", "b", "promoted", "2 more", "1 after"
    )


def test_a_run_without_the_anomaly_has_the_same_figures():
    calm = run(append(1, 1), append(2, 11, "b"), read([1, 2], 20, "b"))
    assert figures(check_single_leader(calm)) == {
        "writesDiverged": 0,
        "splitBrain": 0,
        "writesAtReplacedLeader": 0,
    }
    assert figures(check_observed_writes_kept(calm)) == {"observedWritesLost": 0}
    assert figures(check_writes_never_stall(calm)) == {"longestWriteWait": 0}


def test_the_time_between_two_split_brains_is_not_counted():
    promoted = [("a", 0), ("b", 10), ("a", 30)]
    twice = run(append(1, 11), append(2, 13), append(3, 31, "b"), append(4, 32, "b"), promoted=promoted)
    assert_mentions(
        check_single_leader(twice).violation.damage.clause, "replaced", "3.0 s", absent="two leaders"
    )


def test_fencing_and_copying_are_reported_from_facts():
    reported = [
        ("FencingRequested", Fencing(("a",))),
        ("Fenced", Fencing(("a",))),
        ("DataReplaced", DataReplaced("c")),
    ]
    events = [RunEvent(0, "", "member", kind, "x", S, "b", facts=facts.as_json()) for kind, facts in reported]
    section = build_report_section(run()._replace(events=events))
    assert [sentence.text for sentence in section.timed] == [
        Mentioning("b won", "1.0 s", "a fenced"),
        Mentioning("1.0 s", "pod of a", "ended"),
        Mentioning("1.0 s", "b", "copy", "c"),
    ]
    assert section.headline == (Mentioning("promoted", "a was fenced", "pod"),)


def test_a_failover_agent_reports_changed_progress_for_the_diagram_at_most_twice_a_second():
    narrator = EventReporter(
        FailoverAgent("a", ["a"], FailoverAgentSettings(), DurableState(), 0), FailoverAgentSettings()
    )
    for now, writes in [(1.0, 1), (1.1, 2), (1.6, 3), (9.0, 3)]:
        narrator.report_progress(now, Progress(writes, "1/a"))
    reports = [pick_replica_fields(event.facts) for event in narrator.events if event.type == "ReplicaState"]
    assert reports == [{"picture": {"writes": writes, "epoch": "1/a"}} for writes in (1, 3)]
