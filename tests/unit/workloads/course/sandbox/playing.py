"""Plays the sandbox as its page does."""

from random import Random

from faultlab.course.run import Value
from faultlab.course.sandbox import Start, link
from faultlab.course.sandbox.documents import View
from faultlab.course.sandbox.engine import commands
from faultlab.course.sandbox.engine.session import Session
from faultlab.course.sandbox.engine.view import build_view
from faultlab.course.sandbox.links import parse_link


def played(system: str, actions: str = "", **settings: Value) -> View:
    """The view after actions with commas between them."""
    texts = tuple(action.strip() for action in actions.split(",") if action)
    return commands.show(link(Start(system=system, settings=settings, actions=texts)))


def replayed(shown: View) -> View:
    """What a straight run of the link shows, without any going back."""
    start = parse_link(shown.link)
    whole = Session(Start(system=start.system, settings=start.settings))
    for action in whole.setup.parse(*start.actions):
        whole.tape.append(action)
    whole.seek(shown.position)
    return build_view(whole)


def answers(shown: View) -> list[str]:
    return [request.answer for request in shown.requests]


def roles(shown: View) -> dict[str, str]:
    return {member.name: member.role if member.state == "up" else member.state for member in shown.members}


def broken(shown: View) -> list[str]:
    return [check.name for check in shown.verdict.checks if check.broken]


def story(shown: View) -> str:
    return " ".join(note.text for note in shown.notes)


def random_action(rng: Random, shown: View) -> str:
    """Mostly something that the page offers, and now and then something that it does not."""
    kind = rng.random()
    if kind < 0.2:
        return "step"
    if kind < 0.4:
        return f"wait {rng.choice((10, 20, 50, 200))}"
    if kind < 0.5 and shown.flights:
        flight = rng.choice(shown.flights)
        return f"{rng.choice(('drop', 'delay'))} {flight.source} {flight.target} {flight.place}"
    if kind < 0.56 and shown.wires:
        wire = rng.choice(shown.wires)
        return rng.choice(("heal", f"{'mend' if wire.cut else 'cut'} {wire.one} {wire.other}"))
    member = rng.choice(list(shown.offers))
    offered = shown.offers[member]
    if kind > 0.97 or not offered:
        return f"{rng.choice(('write', 'crash', 'restart', 'resume', 'reconnect'))} {member}"
    # Without these weights most members would soon be down, and nothing would happen.
    weights = [6 if verb in ("write", "read", "restart", "resume", "reconnect") else 1 for verb in offered]
    (verb,) = rng.choices(offered, weights)
    return f"clock {member} {rng.choice((-500, 500))}" if verb == "clock" else f"{verb} {member}"
