"""The systems that the sandbox offers: their members, their settings, and the actions that apply to them."""

from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Final, NamedTuple

from faultlab_course.errors import CourseError
from faultlab_course.run import Value, format_setting_value

from .actions import VERBS, quote

Settings = Mapping[str, Value]

SPARES: Final = 2
"""How many members a Raft cluster can grow by."""
PROPOSERS: Final = 2


class Setting(NamedTuple):
    """Something that a student can choose."""

    name: str
    title: str
    default: Value
    choices: dict[Value, str]
    """Each value with its title."""


class System(NamedTuple):
    """One protocol in the sandbox."""

    name: str
    title: str
    about: str
    settings: tuple[Setting, ...]
    machines: Callable[[Settings], tuple[str, ...]]
    """Names all members that an action may name, also those that have not been added yet."""
    lacks: tuple[str, ...]
    """The verbs that do not apply."""
    why_it_lacks: str
    first_settings: Settings = MappingProxyType({})
    """The settings with which the menu opens free play. The defaults cannot change, as links omit them."""

    @property
    def verbs(self) -> tuple[str, ...]:
        """The verbs of all actions except those that this system lacks."""
        return tuple(verb for verb in VERBS if verb not in self.lacks)

    def resolve(self, given: Settings) -> dict[str, Value]:
        """Returns a value for every setting: the given one, or else the default.

        Those given may be spelled as in a link. Raises CourseError for a setting or value that is not
        offered, or for invalid quorums.
        """
        resolved = {setting.name: setting.default for setting in self.settings}
        for name, value in given.items():
            setting = next((candidate for candidate in self.settings if candidate.name == name), None)
            if setting is None:
                raise CourseError(f"{self.name} has no setting {quote(name)}; it has {', '.join(resolved)}")
            offered = {format_setting_value(choice): choice for choice in setting.choices}
            if format_setting_value(value) not in offered:
                raise CourseError(
                    f"the setting {name} cannot be {quote(format_setting_value(value))}; "
                    f"it can be {', '.join(offered)}"
                )
            resolved[name] = offered[format_setting_value(value)]
        if self.name == "quorum":
            _check_quorums(resolved)
        return resolved


def get_system(name: str) -> System:
    """Returns the title, settings and allowed actions of the sandbox's protocol with this name.

    Raises CourseError if there is none.
    """
    if name not in SYSTEMS:
        raise CourseError(f"the sandbox has no system {quote(name)}; choose from {', '.join(SYSTEMS)}")
    return SYSTEMS[name]


def _check_quorums(settings: Settings) -> None:
    """Raises CourseError if N exceeds the members, W or R exceeds N, or a sloppy quorum lacks hints."""
    members, n, w, r = (int(settings[name]) for name in ("members", "n", "w", "r"))
    if n > members:
        raise CourseError(f"N cannot be {n} with {members} members, because each copy needs its own member")
    if max(w, r) > n:
        raise CourseError(f"W and R must be at most N, but W is {w}, R is {r} and N is {n}")
    if settings["sloppy"] and not settings["hints"]:
        raise CourseError("a sloppy quorum needs hinted handoff")


def _name_members(role: str, count: Value) -> tuple[str, ...]:
    """Returns `count` names such as `node-0` and `node-1`, with the role as the prefix."""
    return tuple(f"{role}-{number}" for number in range(int(count)))


def _make_count_setting(name: str, title: str, default: int, *counts: int) -> Setting:
    """Returns a setting whose choices are the given numbers."""
    return Setting(name, title, default, {count: str(count) for count in counts})


def _make_switch_setting(name: str, title: str, *, default: bool) -> Setting:
    """Returns a setting whose choices are `on` and `off`."""
    return Setting(name, title, default, {True: "on", False: "off"})


_RAFT = System(
    "raft",
    "Raft",
    "The members elect a leader, which copies each write to their logs. A write is committed once a"
    " majority has it.",
    (
        Setting(
            "rule",
            "Rule to switch off",
            "none",
            {
                "none": "none: Raft is safe",
                "electStale": "vote check: vote for any log",
                "forgetVote": "one vote per term: vote for everybody",
                "commitOldTerms": "commit rule: count copies of old terms",
                "commitWithoutMajority": "majority: the leader commits alone",
                "appendAnywhere": "log check: append after any entry",
                "staleReads": "read check: the leader reads alone",
            },
        ),
        _make_switch_setting("pre_vote", "PreVote", default=True),
        _make_switch_setting("check_quorum", "CheckQuorum", default=True),
        Setting("reads", "Reads", "linearizable", {"linearizable": "ReadIndex", "stale": "local"}),
        Setting("election_timeout_ms", "Election timeout", 300, {300: "0.3 to 0.6 s", 3000: "3 to 6 s"}),
        _make_count_setting("members", "Members", 5, 3, 5),
    ),
    lambda settings: _name_members("node", int(settings["members"]) + SPARES),
    ("clock",),
    "There is no clock to set, because Raft's safety does not depend on the time of day.",
    # Raft as the paper has it. PreVote and CheckQuorum are later additions.
    {"pre_vote": False, "check_quorum": False},
)
_QUORUM = System(
    "quorum",
    "Quorum store",
    "There is no leader. Any member sends a request to the N copies, and answers once W have stored the"
    " write or R have replied to the read.",
    (
        _make_count_setting("n", "Copies, N", 3, 1, 2, 3, 4, 5),
        _make_count_setting("w", "Write quorum, W", 2, 1, 2, 3, 4, 5),
        _make_count_setting("r", "Read quorum, R", 2, 1, 2, 3, 4, 5),
        Setting(
            "versions",
            "Order of writes",
            "lastWriterWins",
            {"lastWriterWins": "timestamps: the last writer wins", "vectorClocks": "vector clocks"},
        ),
        Setting(
            "read_repair",
            "Read repair",
            "blocking",
            {"blocking": "before the answer", "background": "after the answer", "none": "off"},
        ),
        _make_switch_setting("sloppy", "Sloppy quorum", default=False),
        _make_switch_setting("hints", "Hinted handoff", default=True),
        _make_switch_setting("anti_entropy", "Anti-entropy", default=False),
        _make_count_setting("members", "Members", 3, 3, 5),
    ),
    lambda settings: _name_members("node", settings["members"]),
    ("timeout", "add", "remove"),
    "This store has no election timers. Its members are fixed, so choose their number in the settings.",
)
_PAXOS = System(
    "paxos",
    "Paxos",
    "Proposers ask the acceptors for promises, and then to accept a value. A value is chosen for ever once"
    " a majority has accepted it in one ballot.",
    (
        Setting(
            "rule",
            "Rule to switch off",
            "none",
            {
                "none": "none: Paxos is safe",
                "ignoreAccepted": "value rule: always propose your own value",
                "forgetPromise": "promise: accept lower ballots too",
            },
        ),
        _make_count_setting("acceptors", "Acceptors", 3, 3, 5),
    ),
    lambda settings: (
        *_name_members("proposer", PROPOSERS),
        *_name_members("acceptor", settings["acceptors"]),
    ),
    ("add", "remove", "clock"),
    "Only proposers take requests and have a timer. Paxos uses no time of day. Its members are fixed, so"
    " choose the number of acceptors in the settings.",
)
SYSTEMS: Final = {system.name: system for system in (_RAFT, _QUORUM, _PAXOS)}
