"""Each challenge can be solved, and only because of its weakness."""

import pytest

from faultlab_course.sandbox import Start, link
from faultlab_course.sandbox.challenges import Challenge, load_challenges
from faultlab_course.sandbox.documents import Task, View
from faultlab_course.sandbox.engine import commands

from tests.support.sentences import assert_mentions
from tests.unit.course.sandbox.playing import broken, story

MAX_CLICKS = 35

pytestmark = pytest.mark.slow
for_each_challenge = pytest.mark.parametrize(
    "challenge", load_challenges(), ids=lambda challenge: challenge.name
)


def attempt(name: str, *actions: str) -> View:
    (system,) = (challenge.system for challenge in load_challenges() if challenge.name == name)
    return commands.show(link(Start(system=system, challenge=name, actions=actions)))


def task(view: View) -> Task:
    assert view.task is not None
    return view.task


@for_each_challenge
def test_the_solution_reaches_every_goal_and_with_the_rule_on_it_does_not(challenge: Challenge) -> None:
    solved = attempt(challenge.name, *challenge.solution_actions)
    assert task(solved).solved
    assert "does nothing" not in story(solved)

    safe = commands.go(task(solved).compared_link, solved.position)
    assert safe.position == solved.position
    assert not task(safe).goals[-1].reached
    assert (safe.verdict.result, broken(safe)) == ("valid", [])
    assert task(commands.show(task(safe).compared_link)).solved


@for_each_challenge
def test_the_run_without_the_weakness_opens_where_the_rule_acts(challenge: Challenge) -> None:
    solved = attempt(challenge.name, *challenge.solution_actions)
    safe = commands.show(task(solved).compared_link)
    difference = task(safe).difference
    assert difference is not None
    assert (safe.position, task(safe).text) == (difference.position, challenge.safe_text)
    assert difference.instead not in story(safe)
    assert difference.instead in story(commands.go(solved.link, difference.position))
    # Another action before that step takes the difference away.
    assert task(commands.act(commands.go(safe.link, 0).link, "heal")).difference is None


def test_two_values_is_not_solved_by_proposing_twice_and_waiting() -> None:
    view = attempt("two-values", "write proposer-0", "write proposer-1", "wait 1000")
    assert [goal.reached for goal in task(view).goals] == [True, True, False]


@for_each_challenge
def test_waiting_reaches_no_goal(challenge: Challenge) -> None:
    assert not any(goal.reached for goal in task(attempt(challenge.name, "wait 1000")).goals)


@for_each_challenge
def test_the_solution_takes_few_clicks(challenge: Challenge) -> None:
    # An action on a member takes two: the member, and the button. So does waiting: play, and stop.
    assert sum(1 if action == "step" else 2 for action in challenge.solution_actions) <= MAX_CLICKS


@for_each_challenge
def test_a_replay_narrates_each_part_of_the_solution_and_ends_solved(challenge: Challenge) -> None:
    view = commands.show(task(attempt(challenge.name)).solution_link)
    guides = [task(view).guide]
    assert not task(view).solved
    while view.position < view.end:
        view = commands.step(view.link)
        guides.append(task(view).guide)
    assert list(dict.fromkeys(guides)) == [move.note for move in challenge.solution]
    assert task(view).solved


def test_the_students_own_actions_are_not_called_the_solution_even_if_they_equal_it() -> None:
    challenge = load_challenges()[0]
    assert not task(attempt(challenge.name, *challenge.solution_actions)).guide

    view = commands.show(task(attempt(challenge.name)).solution_link)
    for action in challenge.solution_actions:
        view = commands.act(view.link, action)
    assert task(view).solved
    assert not task(view).guide


def test_going_back_takes_a_goal_back() -> None:
    view = attempt("no-majority", "isolate node-0", "write node-0")
    assert task(view).goals[0].reached
    assert not task(commands.back(view.link)).goals[0].reached


def test_another_way_than_the_solution_counts() -> None:
    crash_as_in_the_paper = [
        *("timeout node-4", "step", "step", "crash node-4"),
        *(f"drop node-4 node-{number}" for number in range(4)),
        *("heal", "wait 200", "timeout node-0", *["step"] * 6, "crash node-0"),
        *("drop node-0 node-2", "drop node-0 node-3", "restart node-4"),
        *("timeout node-4", "wait 100", "timeout node-4", "wait 100"),
    ]
    view = attempt("figure-8", *crash_as_in_the_paper)
    assert task(view).solved
    assert not task(view).guide


def test_a_leader_that_has_lost_its_majority_is_not_healthy() -> None:
    view = attempt("disruptive-member", "isolate node-0", "wait 1000", "heal", "wait 300")
    assert "node-0 steps down" in story(view)
    assert not task(view).goals[-1].reached


def test_a_write_that_was_never_acknowledged_is_not_lost() -> None:
    view = attempt(
        "stale-candidate", "isolate node-0", "write node-0", "timeout node-1", "wait 100", "heal", "wait 500"
    )
    assert [goal.reached for goal in task(view).goals] == [False, False, False]


@for_each_challenge
def test_nothing_is_broken_before_the_student_acts(challenge: Challenge) -> None:
    assert broken(attempt(challenge.name)) == []


def test_a_leader_that_commits_alone_breaks_the_invariant_with_the_students_write() -> None:
    view = attempt("no-majority", "isolate node-0", "write node-0")
    assert_mentions(story(view), "“commitment”: node-0", "term 1", "entry 2")


def test_each_election_of_an_isolated_member_is_narrated_once() -> None:
    text = story(attempt("disruptive-member", "isolate node-2", "wait 2000"))
    assert [text.count(f"node-2 starts an election for term {term},") for term in (2, 3, 4)] == [1, 1, 1]


@for_each_challenge
def test_its_texts_use_only_the_emphasis_that_the_page_knows(challenge: Challenge) -> None:
    for text in (challenge.text, challenge.hint, challenge.lesson):
        assert "*" not in text.replace("**", "")


def test_a_run_is_a_replay_for_as_long_as_it_keeps_a_part_of_the_solution() -> None:
    link = task(attempt("no-majority")).solution_link
    assert task(commands.act(commands.step(link).link, "heal")).replayed
    assert task(commands.forget(commands.step(link).link)).replayed
    assert not task(commands.act(link, "heal")).replayed
