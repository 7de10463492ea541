"""Turns a session into the document that the page shows."""

from itertools import combinations
from typing import Final

from msgspec.structs import replace

from faultlab_course.run import format_setting_value
from faultlab_course.sandbox.actions import MEMBER_VERBS, Action
from faultlab_course.sandbox.challenges import Challenge
from faultlab_course.sandbox.documents import Control, Option, Progress, Task, View, Wire
from faultlab_course.sandbox.links import Setup, Start, format_link

from .playground import Playground
from .session import Session
from .tape import TICK, Tape

_MAX_NOTES: Final = 40


def build_view(session: Session) -> View:
    """Returns all that the sandbox's page shows at the session's current position: the members, messages in
    flight, timers, available actions, requests and verdict.
    """
    setup = session.setup
    playground = session.playground
    start = session.to_start()
    verbs = [verb for verb in setup.verbs if verb in MEMBER_VERBS]
    return View(
        link=format_link(start),
        start_link=format_link(replace(start, actions=(), at=None, safe=False, replay=False)),
        system=setup.system.name,
        controls=_build_controls(setup),
        task=None if setup.challenge is None else _build_task(setup.challenge, session, start),
        position=session.position,
        end=session.tape.end,
        waits_next=session.position == session.tape.end
        or session.tape.get_action_after(session.position) is TICK,
        now_ms=playground.now_ms,
        members=tuple(map(playground.show_member, playground.list_names())),
        offers={
            name: _list_possible_verbs(playground, name, verbs) for name in playground.simulation.machines
        },
        verbs=setup.verbs,
        left_column=playground.get_left_column(),
        timers=playground.read_timers(),
        wires=_build_wires(playground),
        flights=playground.transport.list_flights(),
        state=playground.build_panels(),
        notes=session.list_notes(_MAX_NOTES),
        requests=playground.history.list_requests(playground.origin_ns),
        verdict=playground.build_verdict(),
    )


def _list_possible_verbs(playground: Playground, name: str, verbs: list[str]) -> tuple[str, ...]:
    """Returns the verbs that would have an effect on a machine now."""
    return tuple(verb for verb in verbs if not playground.find_obstacle(Action(verb, (name,))))


def _build_wires(playground: Playground) -> tuple[Wire, ...]:
    """Returns the links to draw: between all members, or only across columns if there are two."""
    left = playground.get_left_column()
    return tuple(
        Wire(one=first, other=second, cut=playground.links.is_cut(first, second))
        for first, second in combinations(playground.list_names(), 2)
        if not left or (first in left) != (second in left)
    )


def _build_controls(setup: Setup) -> tuple[Control, ...]:
    """Returns a control for each of the system's settings, with its options and chosen value."""
    controls: list[Control] = []
    for setting in setup.system.settings:
        options = tuple(
            Option(spelled=format_setting_value(value), title=title)
            for value, title in setting.choices.items()
        )
        chosen = format_setting_value(setup.settings[setting.name])
        controls.append(Control(name=setting.name, title=setting.title, chosen=chosen, options=options))
    return tuple(controls)


def _build_task(challenge: Challenge, session: Session, start: Start) -> Task:
    """Returns a challenge for the page, with the goals reached and links to its variant and solution."""
    outcomes = session.playground.outcomes
    goals = tuple(Progress(text=goal.text, reached=goal.outcome in outcomes) for goal in challenge.goals)
    solution = replace(start, safe=False, replay=True, actions=challenge.solution_actions, at=0)
    solved = all(goal.reached for goal in goals)
    difference = session.find_difference() if solved or start.safe else None
    # A solved challenge opens without its weakness at the step in which that first matters.
    compared_at = difference.position if difference and not start.safe else None
    return Task(
        name=challenge.name,
        title=challenge.title,
        text=challenge.safe_text if start.safe else challenge.text,
        hint=challenge.hint,
        lesson=challenge.lesson,
        goals=goals,
        solved=solved,
        replayed=start.replay,
        safe=start.safe,
        safe_title=challenge.safe_title,
        compared_link=format_link(replace(start, safe=not start.safe, at=compared_at)),
        solution_link=format_link(solution),
        guide=_find_guide_note(challenge, session) if replace(start, at=0) == solution else "",
        difference=difference if start.safe else None,
    )


def _find_guide_note(challenge: Challenge, session: Session) -> str:
    """Returns the note of the solution's move that covers the current position.

    Returns an empty string beyond the end of the solution.
    """
    played = Tape()
    for move in challenge.solution:
        for action in session.setup.parse(*move.actions):
            played.append(action)
        if session.position <= played.end:
            return move.note
    return ""
