"""The shop's lessons show what they are about, and their facts mean what they say."""

import pytest

from faultlab.contract.facts.shop import InDoubt, Resolution
from faultlab.history.operations import Operation
from faultlab_course import catalogue
from faultlab_course.experiments import run_experiment
from faultlab_course.facts.shop import (
    ModelState,
    Report,
    compute_replay_facts,
    compute_report_facts,
    compute_request_facts,
)

S = 1_000_000_000


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "value", "expected", "step"),
    [
        ("two-phase-commit-blocks", 6, {"orders_blocked": 1, "orders_confirmed_in_fault": 1}, "is locked"),
        ("two-phase-commit-decides", "decided", {"doubt_outcome": "committed"}, "to commit o1"),
        ("saga", "saga", {"half_done_seen": 1, "compensations": 1}, "releases the reservation of o1"),
        ("delivery", "at_least_once", {"steps_repeated": 1, "paid_not_shipped": 0}, "ships a parcel"),
        ("delivery", "at_most_once", {"steps_repeated": 0, "paid_not_shipped": 1}, "acknowledges"),
        ("outbox", "queueFirst", {"orders_invented": 1, "orders_half_done": 0}, "publishes the event"),
        ("event-sourcing", False, {"earlier_states_compared": 4, "mails_repeated": 1}, "mails"),
        ("cqrs", False, {"own_orders_missed": 1}, "no orders"),
        ("cqrs", True, {"own_orders_missed": 0}, "back for 0.9 s"),
        ("kafka-or-rabbitmq", "log", {"orders_misread": 0}, "projector-1 applies the event at offset 0"),
        ("kafka-or-rabbitmq", "queue", {"orders_misread": 2}, "applies an event about o1"),
    ],
)
def test_a_lessons_run_shows_its_point(name, value, expected, step):
    lesson = catalogue.load(name)
    run = run_experiment(lesson.build_experiment({lesson.settings[0].name: value}), lesson.seed)
    assert {fact: run.facts[fact] for fact in expected} == expected
    assert any(step in run_step.text for run_step in run.steps)
    assert not any("-db-" in member.name for run_step in run.steps for member in run_step.members)


@pytest.mark.slow
def test_the_saga_is_compared_by_its_final_answer():
    lesson = catalogue.load("saga")
    saga, two_phase = (
        run_experiment(lesson.build_experiment(settings), lesson.seed).facts
        for settings in (lesson.resolve(), lesson.get_comparison_settings())
    )
    assert [name for name in lesson.comparison.facts if "_ms" in name] == ["order_outcome_ms_in_fault"]
    # The order is placed 0.9 s before payments resumes, and neither design can reject it earlier.
    assert saga["order_outcome_ms_in_fault"] > two_phase["order_outcome_ms_in_fault"] >= 900
    assert two_phase["order_outcome_ms_in_fault"] == two_phase["order_answer_ms_in_fault"]
    assert saga["order_answer_ms_in_fault"] < 100


def doubt(order, began_s, *endings):
    reports = [Report(began_s * S, "InDoubt", InDoubt(order, ()))]
    return reports + [
        Report(at_s * S, "DoubtResolved", Resolution(order, commit)) for at_s, commit in endings
    ]


@pytest.mark.parametrize(
    ("reports", "length_s", "outcome"),
    [
        ([], None, None),
        (doubt("slow", 1, (2, True)) + doubt("crashed", 3, (8, False), (9, False)), 6, "aborted"),
        (doubt("o1", 1, (2, True), (3, False)), 2, "split"),
        (doubt("o1", 1), None, "never decided"),
    ],
)
def test_the_longest_doubt_counts(reports, length_s, outcome):
    facts = compute_report_facts(reports)
    assert (facts.get("in_doubt_s"), facts.get("doubt_outcome")) == (length_s, outcome)


def test_only_another_process_rebuilds_a_state():
    states = [ModelState("old", 1, "a"), ModelState("old", 2, "b")]
    states += [ModelState("new", 1, "a"), ModelState("new", 2, "x"), ModelState("new", 3, "c")]
    assert compute_replay_facts(states) == {"earlier_states_compared": 2, "earlier_states_differing": 1}


def test_a_read_misses_an_order_only_if_that_was_accepted_before_it_began():
    def read(start, value):
        return Operation(2, 1, "read", "ann", value, {}, "ok", start, 9 * S)

    placed = Operation(1, 0, "order", "ann", {"order": "o1"}, "pending", "ok", 0, 2 * S)
    operations = [placed, read(1 * S, ["o1"]), read(3 * S, ["o1"]), read(0, None)]
    facts = compute_request_facts(operations, None)
    assert (facts["own_orders_missed"], facts["slowest_order_read_ms"]) == (1, 8000)
