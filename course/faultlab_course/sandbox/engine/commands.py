"""The commands that the page sends to the sandbox. Each takes the link of a view, and returns the next view.

The link is the only state that matters: the latest session is kept only to avoid replaying it. All commands
raise CourseError for a bad link or action, and then change nothing.
"""

from collections.abc import Callable
from typing import Final

from msgspec.structs import replace

from faultlab_course.errors import CourseError
from faultlab_course.run import format_setting_value
from faultlab_course.sandbox.documents import View
from faultlab_course.sandbox.links import link as link_to
from faultlab_course.sandbox.links import parse_link, resolve_setup

from .session import Session
from .view import build_view

_MAX_TICKS: Final = 50

_latest: dict[str, Session] = {}
"""At most one session, under the link of its latest view."""


def show(link: str) -> View:
    """Returns the view that a link describes."""
    return _run(link, lambda _: None)


def act(link: str, action: str) -> View:
    """Performs a new action, such as `crash node-0`, and returns the next view.

    Recorded actions after the current position are dropped.
    """
    return _run(link, lambda session: session.act(*session.setup.parse(action)))


def step(link: str) -> View:
    """Advances to the next event, and returns the view there."""
    return _run(link, Session.step)


def back(link: str) -> View:
    """Goes back to the previous event, or else to the start, and returns the view there."""
    return _run(link, Session.back)


def play(link: str, ticks: int) -> View:
    """Lets `ticks` times 10 ms pass, and returns the next view.

    `ticks` is clamped to between 1 and `_MAX_TICKS`.
    """
    return _run(link, lambda session: session.play(max(1, min(ticks, _MAX_TICKS))))


def go(link: str, position: int) -> View:
    """Goes to a position among the recorded actions, or to the nearest end, and returns the view there."""
    return _run(link, lambda session: session.seek(position))


def forget(link: str) -> View:
    """Forgets all actions after the current position."""
    return _run(link, Session.forget_future)


def configure(link: str, name: str, value: str) -> View:
    """Replays the same actions with one setting changed.

    If that changes the members, it drops the actions.
    """
    start = parse_link(link)
    before = resolve_setup(start)
    after = resolve_setup(replace(start, settings=start.settings | {name: value}))
    defaults = after.system.resolve({})
    settings = {
        name: format_setting_value(value) for name, value in after.settings.items() if value != defaults[name]
    }
    changed = replace(start, settings=settings)
    if after.system.machines(after.settings) != before.system.machines(before.settings):
        changed = replace(changed, actions=(), at=None)
    return show(link_to(changed))


def _run(link: str, command: Callable[[Session], None]) -> View:
    """Runs a command on the session of a link, replaying it if it is not the latest, and returns the view."""
    if link not in _latest:
        start = parse_link(link)
        while _latest:
            _latest.popitem()[1].close()
        _latest[link] = Session(start)
    # An exception other than CourseError might leave the session half changed, so it is then discarded.
    session = _latest.pop(link)
    try:
        command(session)
    except CourseError:
        _latest[link] = session
        raise
    next_view = build_view(session)
    _latest[next_view.link] = session
    return next_view
