"""Going back, going on, and the link that reproduces both."""

from collections.abc import Callable
from random import Random

import pytest

from faultlab_course.errors import CourseError
from faultlab_course.sandbox import Start
from faultlab_course.sandbox.actions import Action
from faultlab_course.sandbox.engine import commands
from faultlab_course.sandbox.engine.checkpoint import Checkpoint
from faultlab_course.sandbox.engine.playground import Playground
from faultlab_course.sandbox.engine.session import Session
from faultlab_course.sandbox.systems import SYSTEMS

from tests.support.budget import seeds
from tests.support.sentences import assert_mentions
from tests.unit.course.sandbox.playing import answers, played, random_action, replayed, roles

pytestmark = pytest.mark.slow


@pytest.mark.seeds
@pytest.mark.parametrize("seed", seeds(2))
@pytest.mark.parametrize("system", SYSTEMS)
def test_a_session_that_jumps_about_shows_what_its_link_shows(system: str, seed: int) -> None:
    rng, view = Random(seed), played(system)
    for _ in range(6):
        control = rng.choice(view.controls)
        try:
            view = commands.configure(view.link, control.name, rng.choice(control.options).spelled)
        except CourseError:
            continue  # N, W and R do not fit together.
    for _ in range(3):
        for _ in range(40):
            view = commands.act(view.link, random_action(rng, view))
        view = commands.go(view.link, rng.randrange(view.end // 2, view.end))
        for command in rng.choices((commands.back, commands.step), k=4):
            view = command(view.link)
    assert view == replayed(view)


def test_an_action_in_the_past_replaces_what_followed() -> None:
    view = played("raft", "write node-0, wait 1000, crash node-0, wait 1000")
    earlier = commands.go(view.link, 2)
    assert (roles(earlier)["node-0"], answers(earlier), earlier.end) == ("leader", ["waiting"], view.end)
    assert commands.go(earlier.link, view.end) == view

    other = commands.act(earlier.link, "crash node-1")
    assert other.link == "#sandbox=raft&do=write+node-0,wait+10,crash+node-1"
    assert commands.forget(earlier.link).link == "#sandbox=raft&do=write+node-0,wait+10"


def test_back_and_step_stop_at_the_events_inside_a_wait() -> None:
    view = played("raft", "write node-0, wait 1000")
    view = commands.back(view.link)
    assert_mentions(view.notes[-2].text, "node-0 acknowledges", "x = 1")
    view = commands.back(view.link)
    assert answers(view) == ["waiting"]
    assert answers(commands.step(view.link)) == ["OK"]


def test_playing_makes_one_wait_and_a_replay_shows_each_action() -> None:
    view = played("paxos", "write proposer-0, heal")
    for _ in range(3):
        view = commands.play(view.link, 10)
    assert view.link.endswith("do=write+proposer-0,heal,wait+300")
    view, positions = commands.go(view.link, 0), []
    for _ in range(4):
        view = commands.play(view.link, 10)
        positions.append(view.position)
    assert positions == [1, 2, 12, 22]


def test_another_setting_runs_the_same_actions_and_other_members_start_again() -> None:
    view = played("raft", "isolate node-0, write node-0")
    assert answers(view) == ["waiting"]
    changed = commands.configure(view.link, "rule", "commitWithoutMajority")
    assert answers(changed) == ["OK"]
    assert commands.configure(changed.link, "rule", "none") == view
    assert commands.configure(view.link, "members", "3").link == "#sandbox=raft&members=3"


def test_a_refused_action_changes_nothing() -> None:
    view = played("quorum", ",".join(["heal"] * 999 + ["wait 10"]))
    with pytest.raises(CourseError, match=r"1000 actions.*go back"):
        commands.act(view.link, "step")
    assert commands.show(view.link) == view
    assert commands.play(view.link, 1).now_ms == view.now_ms + 10


def test_steps_cannot_go_beyond_the_time_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("faultlab_course.sandbox.engine.playground.MAX_TIME_MS", 1200)
    view = played("quorum", "step, step, step, step, wait 100", n=2)
    assert view.now_ms == 1200
    with pytest.raises(CourseError, match="are over; go back"):
        commands.step(view.link)
    assert commands.back(view.link).now_ms == 1000


def test_going_back_late_in_a_run_replays_little(monkeypatch: pytest.MonkeyPatch) -> None:
    session = Session(Start(system="raft", actions=("wait 5000",)))
    applied: list[Action] = []
    apply = Playground.apply

    def counted(playground: Playground, action: Action) -> None:
        applied.append(action)
        apply(playground, action)

    monkeypatch.setattr(Playground, "apply", counted)
    for position in (499, 250, 480):
        applied.clear()
        session.seek(position)
        assert len(applied) < 50


def test_restarts_do_not_make_a_checkpoint_grow() -> None:
    def size_after(restarts: int) -> int:
        actions = ("crash node-1", "restart node-1", "wait 100") * restarts
        return len(Checkpoint(Session(Start(system="raft", actions=actions)).playground)._data)

    assert size_after(30) < 1.3 * size_after(3)


def test_a_checkpoint_copies_what_closures_hold() -> None:
    def counter() -> tuple[Callable[[], None], Callable[[], int]]:
        count = 0

        def add() -> None:
            nonlocal count
            count += 1

        return add, lambda: count

    add, read = counter()
    add()
    saved = Checkpoint((add, read))
    add_to_copy, read_copy = saved.restore()
    add_to_copy()
    assert (read(), read_copy(), saved.restore()[1]()) == (1, 2, 1)
