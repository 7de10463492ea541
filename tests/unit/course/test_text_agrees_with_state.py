"""A step's picture shows what its text says: no less, and nothing that belongs to the next step."""

from itertools import pairwise

import msgspec
import pytest

from faultlab.contract.shop import SERVICES
from faultlab_course import catalogue, play
from faultlab_course.lesson_calls import simulate
from faultlab_course.mechanism import Cycle, Quorums, Schedule, SharedLog
from faultlab_course.run import Run

from tests.support.sentences import assert_mentions
from tests.unit.course.experiments.test_mechanisms import (
    answers,
    column,
    panel,
    quorum,
    run_of,
    step_with,
    texts,
)
from tests.unit.course.sandbox.playing import played

pytestmark = pytest.mark.slow

COMMIT_LESSONS = ["two-phase-commit-blocks", "two-phase-commit-decides"]
ELECTION = "timeout node-1, step, step"


def read_recording(name: str) -> Run:
    path = catalogue.FOLDER.parent / "recordings" / f"{name}.json"
    return msgspec.json.decode(path.read_bytes(), type=Run)


def test_the_log_grows_exactly_when_an_event_is_published() -> None:
    steps = run_of("kafka-or-rabbitmq").steps
    for before, step in pairwise(steps):
        growth = len(panel(step, SharedLog).entries) - len(panel(before, SharedLog).entries)
        assert growth == ("publishes" in step.text), step.text
    assert len(panel(steps[-1], SharedLog).entries) == 4


@pytest.mark.parametrize("name", COMMIT_LESSONS)
def test_the_coordinator_is_unchanged_until_it_crashes(name: str) -> None:
    steps = run_of(name).steps
    crash = next(index for index, step in enumerate(steps) if "crashes" in step.text)
    first, last = (
        next(member for member in step.members if member.name == "coordinator-0")
        for step in (steps[0], steps[crash - 1])
    )
    assert last == first


@pytest.mark.parametrize("name", COMMIT_LESSONS)
def test_a_prepare_shows_no_effect_yet_and_a_decision_shows_all_of_its_effect(name: str) -> None:
    labels = set()
    for step in run_of(name).steps:
        for message in step.messages:
            if message.label in ("prepare", "commit", "abort"):
                labels.add(message.label)
                order = step.text.removesuffix(".").split()[-1]
                service = next(service for service in SERVICES if message.target.startswith(service))
                assert texts(step, order)[service] != "prepared", step.text
    assert {"prepare", "abort"} <= labels


def test_an_acceptor_whose_value_stays_the_same_is_explained() -> None:
    step = step_with(run_of("paxos"), "Accept 1.1")
    assert_mentions(step.text, "acceptor-1 already had")
    assert texts(step, "accepted ballot") == {"acceptor-0": "1.0", "acceptor-1": "1.1", "acceptor-2": "1.1"}


def test_a_vote_that_was_not_needed_is_not_shown_as_missing() -> None:
    view = played("raft", ELECTION, members=3, pre_vote=False, check_quorum=False)
    election = next(state for state in view.state if isinstance(state, Quorums)).quorums[0]
    assert sorted(vote.answer for vote in election.votes) == ["spare", "yes", "yes"]
    assert election.count == 2


@pytest.mark.parametrize("name", ["write-skew.repeatableRead", "read-skew.readCommitted", "long-fork.true"])
def test_followed_transactions_name_both_ends_of_each_arrow_and_count_no_other_writes(name: str) -> None:
    steps = read_recording(name).steps
    arrows = panel(steps[-1], Cycle).dependencies
    for arrow, following in pairwise([*arrows, arrows[0]]):
        assert_mentions(arrow.why, f"{arrow.name} must come before {following.name}")
    for step in steps:
        if any(isinstance(state, Schedule) for state in step.state):
            assert not any(member.caption for member in step.members)


def test_an_acceptance_counts_only_from_the_step_that_sends_it() -> None:
    run = run_of("paxos")
    assert not answers(quorum(step_with(run, "(Accept 1.1)"), "Accepted 1.1"))
    assert len(answers(quorum(step_with(run, "(Accepted 1.1)"), "Accepted 1.1"))) == 2


def test_the_commit_record_comes_and_goes_in_steps_that_say_so() -> None:
    steps = run_of("two-phase-commit-decides", moment="decided").steps
    changes = [
        step.text
        for before, step in pairwise(steps)
        if texts(step, "log on its disk") != texts(before, "log on its disk")
    ]
    written, deleted = changes
    assert_mentions(written, "writes", "o1")
    assert_mentions(deleted, "deletes", "o1")
    assert not panel(steps[-1], Quorums).quorums
    assert list(texts(steps[-1], "o1")) == list(SERVICES)


def test_a_projector_that_shares_a_queue_neither_loses_nor_awaits_what_the_other_got() -> None:
    run = run_of("kafka-or-rabbitmq", messages="queue")
    for step in (step_with(run, "crashes"), run.steps[-1]):
        cell = column(step, "o1")["projector-0"]
        assert cell.text == "missing"
        assert_mentions(cell.detail, "projector-1")
    assert_mentions(step_with(run, "applies").text, "compete")
    assert_mentions(run.steps[-1].text, "projector-0 has no orders")


def test_a_projector_s_box_counts_all_of_its_orders() -> None:
    members = run_of("kafka-or-rabbitmq", messages="log").steps[-1].members
    assert {member.caption for member in members if member.role == "projector"} == {"2 orders"}


@pytest.mark.parametrize("name", ["write-skew.repeatableRead", "read-skew.readCommitted"])
def test_a_cycle_explains_only_the_labels_that_it_has(name: str) -> None:
    cycle = panel(read_recording(name).steps[-1], Cycle)
    for label in ("rw", "wr"):
        assert (f"label {label}" in cycle.note) == any(
            f"({label})" in arrow.why for arrow in cycle.dependencies
        )


def test_a_frozen_leader_wakes_up_as_leader_and_steps_down_in_the_step_that_says_so() -> None:
    run = run_of("timing-failure")
    woken, deposed = step_with(run, "runs again"), step_with(run, "stops leading")
    assert (woken.members[0].role, woken.members[0].state) == ("leader", "up")
    assert deposed.members[0].role == "follower"


def test_a_stale_answer_beside_a_repaired_copy_is_explained() -> None:
    repaired = step_with(run_of("read-repair"), "stale")
    assert texts(repaired, "value")["node-2"] == "12"
    assert answers(quorum(repaired, "Read")) == {"node-2": "had 10"}
    assert_mentions(repaired.text, "node-2 has received newer data")
    assert "newer" not in step_with(run_of("eventual"), "stale").text


def test_overlapping_quorums_promise_no_copy_of_a_write_that_was_ignored() -> None:
    step = step_with(run_of("last-writer-wins"), "stale")
    assert "15" not in texts(step, "value").values()
    assert "copy of" not in panel(step, Quorums).note


def test_a_client_s_box_shows_an_old_answer_as_an_answer_and_not_as_the_state() -> None:
    captions = {member.name: member.caption for member in run_of("kafka-or-rabbitmq").steps[10].members}
    assert (captions["ann"], captions["orders-0"]) == ("saw pending", "o1 confirmed")


def test_a_member_is_down_in_the_recorded_step_that_kills_it() -> None:
    states = {}
    for path in (catalogue.FOLDER.parent / "recordings").glob("*.json"):
        for step in read_recording(path.stem).steps:
            for member in step.members:
                if step.text in (f"{member.name} is killed.", f"{member.name} loses power."):
                    states[path.stem, step.at_ms] = member.state
    assert states
    assert [place for place, state in states.items() if state != "down"] == []


def test_the_sandbox_says_that_an_uncommitted_entry_was_overwritten() -> None:
    view = played(
        "raft", "isolate node-0, write node-0, wait 1500, heal, wait 300", members=3, pre_vote=False
    )
    (note,) = [note.text for note in view.notes if "overwrites" in note.text]
    assert_mentions(note, "node-0", "uncommitted entry 2 of term 1")
    assert_mentions(view.requests[0].answer, "overwritten", absent="leader")


def test_the_verdict_on_a_read_of_two_values_says_that_the_model_allows_siblings() -> None:
    actions = "write node-0, write node-1, wait 200, read node-2, wait 200"
    view = played("quorum", actions, versions="vectorClocks")
    assert (view.requests[-1].answer, view.verdict.result) == ("1 and 2", "valid")
    assert view.verdict.allows_siblings
    assert_mentions(view.verdict.text, "allows siblings")
    assert "siblings" not in played("quorum", actions).verdict.text


@pytest.mark.parametrize("quorums", ["w2r2", "w1r1", "w2r1", "w1r3", "w3r1"])
def test_the_quorum_lesson_explains_a_read_of_a_write_that_failed(quorums: str) -> None:
    run = simulate("quorums", {"quorums": quorums}, 1)["run"]
    for reply in play.build_outcome(catalogue.load("quorums"), run).predictions:
        text = " ".join(reply.paragraphs)
        assert ("not undone" in text) == (run.facts["failed_writes_read"] != 0)
        assert ("prediction was wrong" in text) != reply.right
