"""The textbook figures follow from their runs, and agree with the text and the facts beside them."""

import json
from pathlib import Path

import pytest

from faultlab_course import catalogue
from faultlab_course.experiments import ExperimentError, run_experiment
from faultlab_course.mechanism import Lane, NodeRing, Quorums, SharedLog, SpaceTime, Table, Timeline
from faultlab_course.run import Run, Step

from tests.unit.course.experiments.test_mechanisms import panel, run_of, step_with, texts

pytestmark = pytest.mark.slow


def client(step: Step, name: str) -> tuple[str, str]:
    return next((member.caption, member.tone) for member in step.members if member.name == name)


@pytest.mark.parametrize("joins_at", [0, 30, 72, 99])
def test_a_node_joins_the_ring_and_takes_only_the_keys_before_it(joins_at: int) -> None:
    table = catalogue.load("consistent-hashing").build_experiment() | {"joins_at": joins_at}
    run = run_experiment(table, 1)
    before, after = panel(step_with(run, "write more"), NodeRing), panel(run.steps[-1], NodeRing)
    assert [node.position for node in after.nodes] == [*(node.position for node in before.nodes), joins_at]
    for ring in (before, after):
        for key in ring.keys:
            distances = {node.name: (node.position - key.position) % ring.size for node in ring.nodes}
            assert distances[key.holder] == min(distances.values())
    moved = [new for old, new in zip(before.keys, after.keys, strict=True) if old.holder != new.holder]
    assert moved == [key for key in after.keys if key.moved]
    assert run.facts["keys_moved"] == pytest.approx(100 * len(moved) / len(after.keys), abs=0.5)


def test_two_nodes_cannot_share_a_position() -> None:
    with pytest.raises(ExperimentError, match="position 5"):
        run_experiment({"system": "ring", "nodes": [5, 50], "joins_at": 5, "keys": 3}, 1)


@pytest.mark.parametrize(("network", "receipts"), [("cut", 2), ("whole", 6)])
def test_each_vector_follows_from_the_drawn_messages(network: str, receipts: int) -> None:
    last = run_of("vector-clocks", network=network).steps[-1]
    diagram = panel(last, SpaceTime)
    vectors = {member: [0, 0, 0] for member in diagram.members}
    for event in diagram.events:
        vector = vectors[event.member]
        if event.cause is not None:
            vector[:] = map(max, vector, json.loads(diagram.events[event.cause].stamp), strict=False)
        vector[diagram.members.index(event.member)] += 1
        assert json.loads(event.stamp) == vector
    assert sum(event.cause is not None for event in diagram.events) == receipts
    assert sum(len(event.lost_to) for event in diagram.events) == 6 - receipts
    assert {member.name: json.loads(member.caption) for member in last.members[:3]} == vectors
    writes = [event.stamp for event in diagram.events if event.cause is None]
    assert list(texts(last, "vector").values()) == writes


def test_each_lamport_time_follows_from_the_drawn_messages() -> None:
    diagram = panel(run_of("lamport-clocks").steps[-1], SpaceTime)
    times = dict.fromkeys(diagram.members, 0)
    for event in diagram.events:
        carried = 0 if event.cause is None else int(diagram.events[event.cause].stamp)
        times[event.member] = max(times[event.member], carried) + 1
        assert int(event.stamp) == times[event.member]
    assert len(diagram.events) == 9


def test_two_projectors_have_their_own_offsets_in_one_log() -> None:
    run = run_of("kafka-or-rabbitmq")
    for words, offsets in (("crashes", [None, 2]), ("starts again", [0, 2]), ("The run ends", [4, 4])):
        log = panel(step_with(run, words), SharedLog)
        assert ([reader.offset for reader in log.readers], len(log.entries)) == (offsets, offsets[1])
    assert not any("inventory" in member.name for step in run.steps for member in step.members)


def lanes(run: Run, words: str) -> dict[str, Lane]:
    return {lane.name: lane for lane in panel(step_with(run, words), Timeline).lanes}


def test_only_on_a_far_too_slow_clock_does_the_lease_outlast_the_promises() -> None:
    far = lanes(run_of("lease-on-a-slow-clock", clock="far"), "That is stale")
    lease, promise = far["Lease of node-0"], far["Promise of node-1"]
    assert lease.spans[0].end > far["node-1 leads"].spans[0].start > promise.spans[0].end
    assert (lease.tone, promise.dial) == ("bad", 1)
    assert 0 < (lease.dial or 0) < 0.5

    slightly = lanes(run_of("lease-on-a-slow-clock", clock="slightly"), "The run ends")
    (span,) = slightly["Lease of node-0"].spans
    assert span.end < slightly["Promise of node-1"].spans[0].end
    assert span.end - span.start == pytest.approx(0.27 / 0.95, abs=0.005)


@pytest.mark.parametrize("moment", ["prepared", "decided"])
def test_a_coordinator_that_has_crashed_has_no_votes(moment: str) -> None:
    run = run_of("two-phase-commit-decides", moment=moment)
    assert panel(step_with(run, "vote yes"), Quorums).quorums[0].count == 4
    steps = [step_with(run, "crashes"), step_with(run, "starts again")]
    if moment == "prepared":  # After a commit, the votes are no longer shown.
        steps.append(run.steps[-1])
    for step in steps:
        (votes,) = panel(step, Quorums).quorums
        assert votes.count == 0
        assert all("lost" in vote.text for vote in votes.votes)


@pytest.mark.parametrize("name", ["cap", "causal", "last-writer-wins", "lease-on-a-slow-clock", "sessions"])
def test_the_reads_that_are_marked_as_stale_are_those_that_the_facts_count(name: str) -> None:
    lesson = catalogue.load(name)
    for settings in (lesson.resolve(), lesson.get_comparison_settings()):
        run = run_of(name, **settings)
        stale = [step for step in run.steps if "That is stale" in step.text]
        assert len(stale) == run.facts["stale_reads"]
        for step in stale:
            assert any(member.caption.startswith("stale") and member.tone == "bad" for member in step.members)


def test_a_client_does_not_show_an_earlier_ok_while_it_waits() -> None:
    assert client(step_with(run_of("unacknowledged-write"), "loses power"), "Ana") == ("waits", "plain")


def test_a_slow_link_is_drawn_for_as_long_as_it_is_slow() -> None:
    run = run_of("slow-links")
    assert {link.label for link in step_with(run, "longer").slow} == {"50 ms delay"}
    assert run.steps[0].slow == step_with(run, "fast again").slow == ()


def test_decisions_that_differ_are_not_green() -> None:
    last = run_of("byzantine-failure").steps[-1]
    assert {member.tone for member in last.members if member.caption.startswith("chose")} == {"bad"}


@pytest.mark.parametrize("name", ["consistent-hashing", "kafka-or-rabbitmq"])
def test_a_released_lesson_whose_picture_has_changed_still_plays(name: str) -> None:
    lesson = catalogue.read(Path(__file__).parents[1] / "released" / f"{name}.toml")
    assert all(step.state for step in run_experiment(lesson.build_experiment(), lesson.seed).steps)


@pytest.mark.parametrize(
    ("name", "settings", "alice", "bob"),
    [
        ("linearizability", {"reads": "stale"}, "- good - good -", "good - bad - good"),
        ("linearizability", {"reads": "linearizable"}, "- good - good -", "good - warn - good"),
        ("sequential", {"leaders": "one"}, "good - bad - good -", "- good - good - good"),
        ("sequential", {"leaders": "many"}, "good - bad - good -", "- good - bad - good"),
    ],
)
def test_each_operation_is_on_its_clients_time_line_with_its_outcome(
    name: str, settings: dict[str, str], alice: str, bob: str
) -> None:
    history = panel(run_of(name, **settings).steps[-1], Table)
    for row, expected in zip(history.rows, (alice, bob), strict=True):
        assert [cell.tone if cell.text else "-" for cell in row.cells] == expected.split()
