"""Plays the sandbox as its page does."""

from random import Random

from faultlab_course.run import Value
from faultlab_course.sandbox import Start, link
from faultlab_course.sandbox.documents import View
from faultlab_course.sandbox.engine import commands
from faultlab_course.sandbox.engine.session import Session
from faultlab_course.sandbox.engine.view import build_view
from faultlab_course.sandbox.links import parse_link


def played(system: str, actions: str = "", **settings: Value) -> View:
    """Returns the view after the actions, which are separated by commas."""
    texts = tuple(action.strip() for action in actions.split(",") if action)
    return commands.show(link(Start(system=system, settings=settings, actions=texts)))


def replayed(view: View) -> View:
    """Returns the view that a straight run of the link gives, without any going back."""
    start = parse_link(view.link)
    whole = Session(Start(system=start.system, settings=start.settings))
    for action in whole.setup.parse(*start.actions):
        whole.tape.append(action)
    whole.seek(view.position)
    return build_view(whole)


def answers(view: View) -> list[str]:
    return [request.answer for request in view.requests]


def roles(view: View) -> dict[str, str]:
    return {member.name: member.role if member.state == "up" else member.state for member in view.members}


def broken(view: View) -> list[str]:
    return [check.name for check in view.verdict.checks if check.broken]


def story(view: View) -> str:
    return " ".join(note.text for note in view.notes)


def random_action(rng: Random, view: View) -> str:
    """Returns an action that the page offers, or now and then one that it does not."""
    kind = rng.random()
    if kind < 0.2:
        return "step"
    if kind < 0.4:
        return f"wait {rng.choice((10, 20, 50, 200))}"
    if kind < 0.5 and view.flights:
        flight = rng.choice(view.flights)
        return f"{rng.choice(('drop', 'delay'))} {flight.source} {flight.target} {flight.place}"
    if kind < 0.56 and view.wires:
        wire = rng.choice(view.wires)
        return rng.choice(("heal", f"{'mend' if wire.cut else 'cut'} {wire.one} {wire.other}"))
    member = rng.choice(list(view.offers))
    offered = view.offers[member]
    if kind > 0.97 or not offered:
        return f"{rng.choice(('write', 'crash', 'restart', 'resume', 'reconnect'))} {member}"
    # Without these weights most members would soon be down, and nothing would happen.
    weights = [6 if verb in ("write", "read", "restart", "resume", "reconnect") else 1 for verb in offered]
    (verb,) = rng.choices(offered, weights)
    return f"clock {member} {rng.choice((-500, 500))}" if verb == "clock" else f"{verb} {member}"
