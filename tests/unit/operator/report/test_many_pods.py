"""The report and the replay of a system with many pods, some of which are replaced."""

import re
from pathlib import Path

import msgspec
import pytest

from faultlab.contract.replacement import RemovedPod, Replacement, SuccessorPod
from faultlab.contract.run import CutEdge, FaultRecord
from faultlab.contract.web_ui import Change, Fault, System
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.replay.playback import build_replay
from faultlab_operator.report import pods
from faultlab_operator.report.series import RoleSpan

from tests.unit.operator.judge.sample import S, at
from tests.unit.operator.judge.service_run import NOT_FOUND, between, service_run

WEB, API = ([f"{name}-{number}" for number in range(20)] for name in ("web", "api"))
CUT_OFF = (*WEB[:15], *API[:5])
REST = (*WEB[15:], *API[5:])
CUT = tuple(CutEdge(*edge) for a in CUT_OFF for b in REST for edge in ((a, b), (b, a)))
REPLACEMENT = Replacement(
    removed=(RemovedPod("web-0", "1", "web", at(10 * S), at(11 * S)),),
    successors=(SuccessorPod("web-new", "2", "web", at(11 * S), at(13 * S)),),
)


def fault(name: str, kind: str, from_s: int, until_s: int, **fields: object) -> FaultRecord:
    began, ended = at(from_s * S), at(until_s * S)
    return msgspec.structs.replace(FaultRecord(name, kind, began, began, ended, ended), **fields)


@pytest.fixture(scope="module")
def run(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A partition in halves, and then web-new replaces web-0."""
    made = service_run(between(0, 0, NOT_FOUND), '{check: errorRate, during: fault, atMost: "0.01"}')
    deletion = {"action": "delete", "duration": "1m", "mode": "one"}
    made.change(
        members={"shop": (*WEB[1:], "web-new", *API)},
        passing={"shop": ("web-0",)},
        workloads={pod: pod[:3] for pod in (*WEB, *API, "web-new")},
        faults=(
            fault("cut", "NetworkPartition", 6, 9, cut_off=CUT_OFF, cut_edges=CUT, pods=(*WEB, *API)),
            fault("delete", "PodFault", 10, 13, pods=("web-0",), replacement=REPLACEMENT, spec=deletion),
        ),
    )
    made.say("PodLeft", 10 * S, source="scenario", subject="web-0")
    made.say("PodJoined", 11 * S, source="scenario", subject="web-new")
    folder = made.write(tmp_path_factory.mktemp("many"))
    judge_directory(folder)
    return folder


def rows(run: Path) -> list[str]:
    found = re.findall(r"<tr.*?</tr>", (run / "report.html").read_text(), flags=re.DOTALL)
    return [" ".join(re.sub(r"<[^>]+>", " ", row).split()) for row in found]


def test_the_report_shows_a_cut_between_groups_of_pods(run: Path) -> None:
    assert [row for row in rows(run) if "✕" in row] == [
        "1. api: 5 pods, cut off ✕ ✕",
        "2. web: 15 pods, cut off ✕ ✕",
        "3. api: 15 pods ✕ ✕",
        "4. web: 5 pods ✕ ✕",
    ]


def test_the_report_counts_each_workloads_pods_and_says_what_became_of_replaced_ones(run: Path) -> None:
    expected = {"web 20 15 1 1 20", "web 1 gone after 1.0 s 1 Ready after 3.0 s"}
    assert expected <= set(rows(run))


def test_a_replay_has_each_pod_only_while_it_is_a_member(run: Path) -> None:
    changes: tuple[Change, ...] = build_replay(run).changes
    states = [
        {member.name: member.reachable for member in change.members if member.name in ("web-0", "web-new")}
        for change in changes
        if isinstance(change, System)
    ]
    assert states[-4:] == [{"web-0": True}, {}, {"web-new": False}, {"web-new": True}]
    system = next(change for change in changes if isinstance(change, System))
    assert {member.workload for member in system.members} == {"web", "api"}
    faults = {change.kind: change for change in changes if isinstance(change, Fault)}
    assert (faults["PodFault"].members, faults["PodFault"].makes) == (("web-0",), "deleted")
    cut = faults["NetworkPartition"]
    assert (cut.edges, len(cut.bundles)) == ((), 2)
    assert {CutEdge(a, b) for bundle in cut.bundles for a in bundle.sources for b in bundle.targets} == set(
        CUT
    )


def test_successors_that_are_not_ready_are_counted() -> None:
    replacement = Replacement(
        removed=tuple(RemovedPod(name, name, "web", at(0), at(2 * S)) for name in WEB),
        successors=tuple(SuccessorPod(f"{name}n", name, "web", at(0), None) for name in WEB),
    )
    assert pods.build_replacement_rows(fault("roll", "PodFault", 0, 9, replacement=replacement)) == [
        ("web", "20 gone after 2.0 s", "20 of 20 not Ready"),
    ]


def test_pods_with_the_same_fate_share_a_lane_and_a_leader_keeps_its_own() -> None:
    lanes = {pod: [RoleSpan(0, 9, "replica", None, False)] for pod in WEB}
    lanes["web-3"] = [RoleSpan(0, 9, "master", None, True)]
    found = pods.pick_representatives(
        lanes, {pod: [(1.0, 2.0)] for pod in WEB[10:]}, dict.fromkeys(WEB, "web")
    )
    assert list(found) == ["web-0 +8", "web-3", "web-10 +9"]
