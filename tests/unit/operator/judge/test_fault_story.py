"""Sentences say which fault it was, when it began, and what it meant for each side."""

from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from faultlab.contract.facts.stores import Fencing
from faultlab.contract.replacement import RemovedPod, Replacement, SuccessorPod
from faultlab.contract.run import CutEdge
from faultlab.history.operations import CAS_MISMATCH
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge.story.faults import describe_onset
from faultlab_operator.judge.windows import find_fault_windows, select_during_fault
from faultlab_operator.report.page import render_report

from tests.support.sentences import assert_mentions, find_mention, mentions
from tests.unit.operator.judge.sample import MS, S, at
from tests.unit.operator.judge.short_run import judged, recounted, short_run


def cut(links: str, *, both: bool = True) -> tuple[CutEdge, ...]:
    pairs = links.split() + (links[::-1].split() if both else [])
    return tuple(CutEdge(f"demo-{pair[0]}", f"demo-{pair[1]}") for pair in pairs)


TOPOLOGIES = {
    "bridge": (
        cut("03 04 13 14"),
        ["demo-0", "demo-1", "not", "demo-3", "demo-4", "2.0 s", "demo-2", "both"],
    ),
    "one link": (cut("01"), ["demo-0", "not", "demo-1", "2.0 s", "other", "both"]),
    "one way": (
        cut("01 02", both=False),
        ["from demo-0", "to demo-1", "demo-2", "2.0 s", "opposite"],
    ),
    "ring": (
        cut("02 03 13 14 24"),
        ["demo-0", "(demo-2, demo-3)", "demo-1", "(demo-3, demo-4)", "demo-2", "demo-4", "2.0 s", "other"],
    ),
    "groups": (
        cut("02 03 04 12 13 14 24 34"),
        ["3 groups", "2.0 s", "demo-0", "demo-1;", "demo-2", "demo-3;", "demo-4"],
    ),
    "clients": ((CutEdge("demo-load", "demo-0"),), ["from demo-load", "to demo-0", "2.0 s"]),
}


@pytest.mark.parametrize("name", TOPOLOGIES)
def test_a_partition_is_described_by_its_links(tmp_path: Path, name: str) -> None:
    edges, facts = TOPOLOGIES[name]
    verdict = recounted(short_run(cut_edges=edges, cut_off=("demo-0", "demo-1")), tmp_path)
    assert_mentions(verdict.headline[0], "1.0 s", *facts)
    assert verdict.headline[0].count("demo-") == " ".join(facts).count("demo-"), "it names nobody else"
    page = render_report(load_run(tmp_path), verdict)
    assert "cut off: demo" not in page
    assert "cuts off demo" not in page


@pytest.mark.parametrize(("selector", "is_bridge"), [({}, False), ({"labelSelectors": {"a": "b"}}, True)])
def test_a_member_that_was_added_after_the_heal_is_no_bridge(
    selector: dict[str, object], is_bridge: bool
) -> None:
    """A fault that selects by labels does not know the other members, which may have been there."""
    members = ("demo-0", "demo-1", "demo-2", "demo-3")
    record = short_run(cut_edges=cut("01 02 03"), members=members, spec={"selector": selector}).record
    (sentence,) = describe_onset(record.faults[0], record, Window(S, 3 * S))
    assert ("demo-4" in sentence.text) == is_bridge


def test_failures_on_one_side_are_reported_although_writes_went_on(tmp_path: Path) -> None:
    made = short_run(lambda op: op.member == "demo-4" and S <= op.time < 3 * S, cut_edges=cut("40 41 42 43"))
    verdict = recounted(made, tmp_path)
    assert_mentions(
        verdict.headline[1], "20 of 20", "demo-4", "0 of 80", "demo-0", "demo-1", "demo-2", "demo-3"
    )
    find_mention(verdict.story, "writes", "gap", "40 ms")


def test_an_operation_sent_before_the_confirmation_and_answered_after_it_is_not_served_during_the_fault():
    record = short_run(lambda _: False, cut_edges=cut("40 41 42 43"), began_at=at(500 * MS)).record
    (fault,) = find_fault_windows(record)
    operations = [
        SimpleNamespace(start=sent_ms * MS, completed=1100 * MS, outcome="ok") for sent_ms in (900, 1050)
    ]
    assert list(select_during_fault(record, operations, fault.window)) == operations[1:]


@pytest.mark.parametrize(("fails_from_ms", "failed"), [(1000, 20), (700, 23)])
def test_before_a_fault_is_confirmed_failures_count_for_it_and_successes_do_not(
    tmp_path: Path, fails_from_ms: int, failed: int
) -> None:
    made = short_run(
        lambda op: op.member == "demo-4" and fails_from_ms * MS <= op.time < 3 * S,
        cut_edges=cut("40 41 42 43"),
        began_at=at(500 * MS),
    )
    verdict = recounted(made, tmp_path)
    assert_mentions(verdict.headline[1], f"{failed} of {failed}", "demo-4", "0 of 80")
    figures = {figure.name: figure.value for figure in verdict.lesson.figures}
    assert (figures["operationsServed"], figures["operationsRefused"]) == (80, failed)


def test_the_check_the_figure_and_the_story_count_the_same_failures(tmp_path: Path) -> None:
    made = short_run(lambda op: op.member == "demo-4" and S <= op.time < 3 * S, cut_edges=cut("40 41 42 43"))
    made.change(
        spec={**made.record.spec, "expect": [{"check": "errorRate", "during": "fault", "atMost": "1"}]}
    )
    under_way = replace(made.history[0], process=99, member="demo-4", time=950 * MS)
    made.history += [under_way, replace(under_way, type="info", error="no answer", time=1200 * MS)]
    verdict = judged(made, tmp_path)
    (refused,) = (figure.value for figure in verdict.lesson.figures if figure.name == "operationsRefused")
    (check,) = (check for check in verdict.checks if check.check == "errorRate")
    assert check.message.startswith(f"{refused} of ")
    assert find_mention(verdict.story, f"{refused} of {refused}", "demo-4")


@pytest.mark.parametrize(("error", "failed"), [(CAS_MISMATCH, False), ("SESSIONEXPIRED", True)])
def test_a_cas_counts_as_failed_only_if_it_was_refused(tmp_path: Path, error: str, failed: bool) -> None:
    made = short_run(cut_edges=cut("01"))
    cas = replace(made.history[0], process=1, f="cas", value=[-1, -2], time=2 * S)
    made.history += [cas, replace(cas, type="fail", error=error, term=1)]
    assert any("failed" in sentence for sentence in recounted(made, tmp_path).story) == failed


def test_an_election_before_the_agents_confirm_a_kill_is_its_effect(tmp_path: Path) -> None:
    began = at(800 * MS)
    made = short_run(action="kill", does="kills demo-0", began_at=began, onsets={"demo-0": began})
    made.say("LeaderElected", 900 * MS, subject="demo-1", term=2)
    made.say("Started", 3500 * MS, subject="demo-0")
    verdict = recounted(made, tmp_path)
    assert_mentions(verdict.story[0], "0.8 s", "demo-0", "killed", "down", "2.2 s")
    assert_mentions(verdict.story[1], "demo-1", "demo-0", "100 ms")
    assert verdict.leader_before == "demo-0"
    assert not any("step down" in sentence for sentence in verdict.story)


def test_the_story_names_the_container_of_a_pod_that_has_several(tmp_path: Path) -> None:
    onsets, does = {"demo-0": at(S), "demo-1": at(S)}, "kills demo-0, demo-1 (container redis)"
    made = short_run(action="kill", does=does, onsets=onsets, containers={"demo-1": "redis"})
    onset = recounted(made, tmp_path).story[0]
    assert_mentions(
        onset, "1.0 s", "demo-0", "demo-1 (container redis)", "killed", "2.0 s", absent="demo-0 ("
    )


@pytest.mark.parametrize(
    ("silent", "changed", "missed"),
    [
        ((0, 0), {}, True),
        ((0, 0), {"action": "kill"}, True),
        ((1400 * MS, 2100 * MS), {"onsets": {"demo-1": at(1900 * MS)}}, True),
        ((1200 * MS, 2800 * MS), {}, False),
        ((0, 0), {"action": "kill", "kept_down": False}, False),
        ((S, 2 * S), {"spec": {"duration": "2s", "restartAfter": "1s"}}, False),
        ((0, 0), {"spared_containers": {}}, False),
        ((0, 0), {"injected_at": None}, False),
        ((0, 0), {"observed_at": None}, False),
        ((0, 0), {"healed_at": None}, False),
        ((0, 0), {"spec": {"duration": "1s"}}, True),
        ((0, 0), {"spec": {"duration": "900ms"}}, False),
    ],
    ids=[
        "paused",
        "killed",
        "hit later",
        "only others answer",
        "a quick restart",
        "resumed early",
        "named",
        "not injected",
        "no effect observed",
        "not healed",
        "just long enough",
        "too short to tell",
    ],
)
def test_a_member_that_went_on_serving_was_missed(
    tmp_path: Path, silent: tuple[int, int], changed: dict[str, object], missed: bool
) -> None:
    fault = {
        "action": "pause",
        "onsets": {"demo-1": at(S)},
        "spec": {"duration": "2s"},
        "containers": {"demo-1": "proxy"},
        "spared_containers": {"demo-1": ("redis",)},
    }
    made = short_run(lambda call: call.member == "demo-1" and call.time in range(*silent), **fault | changed)
    verdict = judged(made, tmp_path)
    assert ("wrongContainer" in verdict.doubts) == missed
    assert any(mentions(reason, "demo-1", "proxy", "redis") for reason in verdict.reasons) == missed


def test_a_pause_before_a_write_begins_for_each_member_when_it_is_hit(tmp_path: Path) -> None:
    onsets = {"demo-1": at(1900 * MS), "demo-2": at(1200 * MS)}
    made = short_run(action="pause", when="beforeWrite", began_at=onsets["demo-2"], onsets=onsets)
    first, second = (sentence for sentence in recounted(made, tmp_path).story if "paused" in sentence)
    assert_mentions(first, "1.2 s", "demo-2", "before a write", "1.8 s", absent="demo-1")
    assert_mentions(second, "1.9 s", "demo-1", "before a write", "1.1 s", absent="demo-2")


def test_a_kill_names_its_failpoint_and_claims_no_downtime_that_it_did_not_cause(tmp_path: Path) -> None:
    made = short_run(action="kill", when="prepared", nth=11, kept_down=False, onsets={"demo-1": at(S)})
    onset = judged(made, tmp_path).story[0]
    assert_mentions(onset, "1.0 s", "demo-1", "killed", "11th", "prepared", "restart", "2.0 s", absent="down")


def test_overlapping_partitions_add_up_and_their_outage_follows_its_cause(tmp_path: Path) -> None:
    made = short_run(lambda op: 2 * S <= op.time < 3 * S, cut_edges=cut("01 02"))
    (first,) = made.record.faults
    made.change(faults=(first, replace(first, name="second", injected_at=at(2 * S), cut_edges=cut("03"))))
    story = " ".join(recounted(made, tmp_path).story)
    assert_mentions(story, "demo-0", "3 of", "earlier partition", "demo-0", "2 of", "no write")
    assert not mentions(story, "no write", "no write"), "the outage is reported once"


def test_a_pause_that_never_triggered_paused_nobody(tmp_path: Path) -> None:
    made = short_run(action="pause", when="beforeWrite", observed_at=None)
    assert_mentions(judged(made, tmp_path).story[0], "never", "trigger", absent="paused")


def test_a_restart_is_in_the_story_and_at_the_top_of_the_report(tmp_path: Path) -> None:
    made = short_run(action="pause", onsets={"demo-1": at(S)}, restarts={"demo-1": 2})
    verdict = recounted(made, tmp_path)
    warning = find_mention(verdict.story, "demo-1", "restarted", "2 times")
    assert warning in render_report(load_run(tmp_path), verdict).partition("Step by step")[0]


def test_the_restart_of_a_fenced_pod_is_no_warning(tmp_path: Path) -> None:
    made = short_run(action="pause", onsets={"demo-1": at(S)}, restarts={"demo-1": 2})
    made.change(kinds={"demo": "ReplicatedStore"})
    made.say("Fenced", 2 * S, subject="demo-0", facts=Fencing(("demo-1",)).as_json())
    verdict = judged(made, tmp_path)
    assert "liveness probe" not in render_report(load_run(tmp_path), verdict)


@pytest.mark.parametrize(
    ("matched", "nemesis", "spoiled"),
    [(False, False, True), (True, False, False), (None, False, False), (False, True, False)],
    ids=["idle", "busy", "not counted", "drawn by a nemesis"],
)
def test_a_network_fault_that_touched_no_traffic_proves_nothing(
    tmp_path: Path, matched: bool | None, nemesis: bool, spoiled: bool
) -> None:
    made = short_run(kind="NetworkFault", matched_traffic=matched, spec={"ports": [80]})
    if nemesis:
        made.change(spec=made.record.spec | {"nemesis": {"duration": "3s"}})
    verdict = judged(made, tmp_path)
    assert ("noPacketMatched" in verdict.doubts) == spoiled
    assert mentions(" ".join(verdict.reasons), "pods' ports") == spoiled


def test_a_fault_on_a_host_that_nobody_called_says_so_once(tmp_path: Path) -> None:
    fault = {"matched_traffic": False, "observed_at": None, "external_networks": ("192.0.2.1",)}
    made = short_run(kind="NetworkFault", spec={"externalHosts": ["db.test"]}, **fault)
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Inconclusive"
    find_mention(verdict.reasons, "nothing", "db.test")
    assert "noPacketMatched" in verdict.doubts
    assert "noEffect" not in verdict.doubts


def test_the_sides_of_a_large_partition_are_counted_by_workload(tmp_path: Path) -> None:
    workloads = {
        f"{name}-{number}": name for name, count in (("api", 10), ("web", 30)) for number in range(count)
    }
    pods = tuple(workloads)
    left, right = pods[:19], pods[19:]
    edges = [edge for a in left for b in right for edge in (CutEdge(a, b), CutEdge(b, a))]
    made = short_run(cut_off=left, cut_edges=tuple(edges), does="cuts the system in halves")
    made.change(members={"demo": pods}, workloads=workloads)
    made.events.clear()
    story = recounted(made, tmp_path).story
    find_mention(story, "1.0 s", "19 pods", 10, "api", 9, "web", "cut off", "21 pods", "web", "2.0 s")
    assert "→" not in (tmp_path / "events.ndjson").read_text()


@pytest.mark.parametrize("edges", [cut("02"), ()], ids=["partition", "delay"])
def test_a_fault_that_followed_a_successor_names_the_pod_on_which_it_began(
    edges: tuple[CutEdge, ...],
) -> None:
    record = short_run(cut_edges=edges).record
    onsets = {"demo-0": at(S), "demo-1": at(S), "demo-2": at(2 * S)}
    fault = replace(record.faults[0], onsets=onsets, pods=("demo-0", "demo-2"), does="delays demo-0→demo-2")
    replacement = Replacement(
        (RemovedPod("demo-1", "old", "redis", at(2 * S)),),
        (SuccessorPod("demo-2", "new", "redis", at(2 * S)),),
    )
    faults = fault, replace(record.faults[0], replacement=replacement)
    record = replace(record, faults=faults, members={"demo": ("demo-0", "demo-2")})
    (sentence,) = describe_onset(fault, record, Window(S, 3 * S))
    assert_mentions(sentence.text, "demo-0", "demo-1")
    assert "demo-2" not in sentence.text
