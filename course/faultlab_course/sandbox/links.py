"""A state of the sandbox, and the link that leads to it. A link is untrusted: everything in it has a limit.

#sandbox=raft&members=3&pre_vote=false&do=isolate+node-0,write+node-0,wait+600
#sandbox=raft&challenge=figure-8

The state is a function of the link, so a change to a protocol's timing can change what an old link shows.
"""

from typing import Final, NamedTuple
from urllib.parse import parse_qsl, urlencode

import msgspec

from faultlab_course.errors import CourseError
from faultlab_course.run import Value, format_setting_value

from .actions import MAX_TIME_MS, TICK_MS, Action, parse_action, parse_number, quote
from .challenges import Challenge, get_challenge
from .systems import System, get_system

MAX_ACTIONS: Final = 1000
MAX_REQUESTS: Final = 100
MAX_CHARACTERS: Final = 36_000
"""The limit on a link's length. It is enough for the most actions, each of the longest kind."""
_POSITIONS: Final = range(MAX_ACTIONS + MAX_TIME_MS // TICK_MS + 1)


class Start(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A state of the sandbox, as a link or a lesson names it."""

    system: str
    settings: dict[str, Value] = {}
    """The settings that differ from the defaults. A challenge has its own."""
    challenge: str = ""
    safe: bool = False
    """Whether the challenge runs without its weakness, for comparison."""
    replay: bool = False
    """Whether the actions begin with a replay of the challenge's solution, which earns no tick."""
    actions: tuple[str, ...] = ()
    at: int | None = None
    """The position to show, by default the end. Each action counts as one, and so do 10 ms of waiting."""


class Setup(NamedTuple):
    """What a sandbox runs, apart from the student's actions."""

    system: System
    settings: dict[str, Value]
    """The value of every setting."""
    challenge: Challenge | None

    @property
    def verbs(self) -> tuple[str, ...]:
        """The verbs that the student may use: the system's, except those that the challenge forbids."""
        without = self.challenge.without if self.challenge else ()
        return tuple(verb for verb in self.system.verbs if verb not in without)

    def parse(self, *texts: str) -> list[Action]:
        """Parses a student's actions.

        Raises CourseError if one is malformed, or has a verb or member that this setup lacks.
        """
        verbs = self.verbs
        machines = self.system.machines(self.settings)
        return [parse_action(text, verbs, machines) for text in texts]


def resolve_setup(start: Start) -> Setup:
    """Looks up the system, settings and challenge that a start names.

    A challenge brings its own settings. Raises CourseError for an unknown name, for settings beside a
    challenge, and for `safe` or `replay` without one.
    """
    system = get_system(start.system)
    if not start.challenge:
        if start.safe:
            raise CourseError("only a challenge can be run as safe")
        if start.replay:
            raise CourseError("only a challenge has a solution to replay")
        return Setup(system, system.resolve(start.settings), None)
    challenge = get_challenge(start.challenge, system.name)
    if start.settings:
        raise CourseError(f"the challenge {challenge.name} has its own settings, and takes no others")
    settings = challenge.settings | (challenge.safe_settings if start.safe else {})
    return Setup(system, system.resolve(settings), challenge)


def check_limits(actions: list[Action]) -> None:
    """Raises CourseError if the actions exceed a sandbox's limit on actions, requests or simulated time."""
    if len(actions) > MAX_ACTIONS:
        raise CourseError(f"a sandbox takes at most {MAX_ACTIONS} actions")
    if sum(action.verb in ("read", "write") for action in actions) > MAX_REQUESTS:
        raise CourseError(f"a sandbox takes at most {MAX_REQUESTS} reads and writes")
    if sum(action.number or 0 for action in actions if action.verb == "wait") > MAX_TIME_MS:
        raise CourseError(f"a sandbox runs for at most {MAX_TIME_MS // 1000} s of simulated time")


def check(start: Start) -> None:
    """Raises CourseError unless the state's setup, actions and position are valid and within the limits."""
    actions = resolve_setup(start).parse(*start.actions)
    check_limits(actions)
    end = sum((action.number or 0) // TICK_MS if action.verb == "wait" else 1 for action in actions)
    if start.at is not None and not 0 <= start.at <= end:
        raise CourseError(f"there is no position {start.at}, because the actions end at position {end}")


def link(start: Start) -> str:
    """Returns the fragment that leads to this state from the course's page. Raises CourseError."""
    check(start)
    return format_link(start)


def format_link(start: Start) -> str:
    """Returns the fragment for a state that is known to be valid, without checking it as `link` does."""
    fields = {"sandbox": start.system} | {
        name: format_setting_value(value) for name, value in start.settings.items()
    }
    if start.challenge:
        fields["challenge"] = start.challenge
    if start.safe:
        fields["safe"] = "true"
    if start.replay:
        fields["replay"] = "true"
    if start.at is not None:
        fields["at"] = str(start.at)
    fragment = f"#{urlencode(fields)}"
    if start.actions:
        # Valid actions have nothing to escape, and this runs with every click.
        fragment += f"&do={','.join(start.actions).replace(' ', '+')}"
    return fragment


def parse_link(fragment: str) -> Start:
    """Returns the state that a link's fragment names.

    Raises CourseError if the fragment is malformed or too long, or the sandbox cannot show that state.
    """
    if len(fragment) > MAX_CHARACTERS:
        raise CourseError(f"the link is longer than {MAX_CHARACTERS} characters")
    fields: dict[str, str] = {}
    for name, value in parse_qsl(fragment.removeprefix("#"), keep_blank_values=True):
        if name in fields:
            raise CourseError(f"the link has {quote(name)} twice")
        fields[name] = value
    system, challenge, actions = (fields.pop(name, "") for name in ("sandbox", "challenge", "do"))
    safe, replay = (_parse_flag(name, fields.pop(name, "false")) for name in ("safe", "replay"))
    at = fields.pop("at", None)
    start = Start(
        system=system,
        settings=dict(fields),
        challenge=challenge,
        safe=safe,
        replay=replay,
        actions=_split_actions(actions),
        at=None if at is None else parse_number(at, _POSITIONS, "the position"),
    )
    check(start)
    return start


def _split_actions(text: str) -> tuple[str, ...]:
    """Splits at commas, ignoring the extra spaces and commas of a link that was typed by hand."""
    return tuple(" ".join(action.split()) for action in text.split(",") if action.strip())


def _parse_flag(name: str, text: str) -> bool:
    """Converts `true` or `false` to a bool, and raises CourseError for any other text."""
    if text not in ("true", "false"):
        raise CourseError(f"{name} must be true or false, not {quote(text)}")
    return text == "true"
