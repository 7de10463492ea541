"""Runs the `transcript` blocks of a Markdown page. Time and messages move only on command."""

import inspect
import itertools
import re
from collections.abc import Callable

from faultlab.systems.raft.core.config import CoreConfig
from faultlab.systems.raft.core.configuration import Configuration
from faultlab.systems.raft.core.messages import Message
from faultlab.systems.raft.errors import RaftError

from .formatting import format_message
from .member import TranscriptMember

_ELECTION_TICKS = 10
_MAX_ROUNDS = 100
_FEATURES = ("pre-vote", "check-quorum", "lease", "small-appends")


class TranscriptError(ValueError):
    """A command cannot be run as written."""


def run_page(page: str) -> str:
    """Returns the page with the actual output below each command.

    All its blocks share one cluster. Raises TranscriptError, with the line number, for an invalid command.
    """
    interpreter = Interpreter()
    lines: list[str] = []
    in_block = False
    for number, line in enumerate(page.splitlines(), 1):
        if line.startswith("```"):
            in_block = line.rstrip() == "```transcript"
        elif in_block and line.startswith("  "):
            continue
        elif in_block and line.strip():
            try:
                lines += [line, *(f"  {output}" for output in interpreter.run(line))]
            except ValueError as error:
                raise TranscriptError(f"line {number}: {line}: {error}") from error
            continue
        lines.append(line)
    return "\n".join(lines) + "\n"


class Interpreter:
    """A cluster of cores, the messages in flight between them, and the commands that drive both."""

    def __init__(self) -> None:
        self._members: dict[str, TranscriptMember] = {}
        self._features: set[str] = set()
        self._in_flight: list[Message] = []
        self._cuts: set[tuple[str, str]] = set()
        self._now_ns = 0
        self._read_ids = itertools.count(1)
        self._output: list[str] = []
        self.commands: dict[str, Callable[..., object]] = {
            "enable": self._enable,
            "cluster": lambda *names: self._start(names, Configuration(names)),
            "start": lambda *names: self._start(names, Configuration()),
            "restart": lambda name: self._get_member(name).restart(),
            "timeout": self._timeout,
            "tick": self._tick,
            "wait": self._wait,
            "deliver": self._deliver,
            "settle": self._settle,
            "partition": self._partition,
            "heal": lambda: self._partition(*self._members),
            "propose": lambda name, *values: self._get_member(name).core.propose(
                list(map(str.encode, values))
            ),
            "read": lambda name: self._get_member(name).core.read_index(next(self._read_ids)),
            "configure": self._configure,
            "transfer": lambda name, to: self._get_member(name).core.transfer_leadership(to),
            "snapshot": lambda name: self._get_member(name).take_snapshot(),
            "status": lambda: self._output.extend(
                member.format_status() for member in self._members.values()
            ),
        }

    def run(self, line: str) -> list[str]:
        """Runs commands separated by `;` and returns their output; none if the line begins with `quietly`.

        Raises ValueError for an invalid command. A refusal by the core is a line of output, or a
        TranscriptError in a quiet line.
        """
        quiet = line.startswith("quietly ")
        self._output = []
        for command in filter(str.strip, line.removeprefix("quietly ").split(";")):
            try:
                self._execute(*command.split())
            except RaftError as error:
                if quiet:  # A hidden refusal would make the rest of the page misleading.
                    raise TranscriptError(f"refused: {error}") from error
                self._output.append(f"refused: {type(error).__name__}")
            self._drain()
        return [] if quiet else self._output

    def _execute(self, verb: str, *args: str) -> None:
        """Runs one transcript command; raises TranscriptError for an unknown verb or wrong argument count."""
        if verb not in self.commands:
            raise TranscriptError(f"unknown command {verb!r}; use one of {', '.join(self.commands)}")
        try:
            inspect.signature(self.commands[verb]).bind(*args)
        except TypeError as error:
            raise TranscriptError(str(error)) from error
        self.commands[verb](*args)

    def _get_member(self, name: str) -> TranscriptMember:
        """Returns the member with this name; raises TranscriptError if there is none."""
        if name not in self._members:
            raise TranscriptError(f"unknown member {name!r}; create it with `cluster` or `start`")
        return self._members[name]

    def _drain(self) -> None:
        """Lets every member handle its Readys, adds their lines to the output, and puts their messages in
        flight. A message that cannot be delivered is dropped silently.
        """
        for member in self._members.values():
            for output in member.drain():
                if isinstance(output, str):
                    self._output.append(output)
                elif self._is_delivered(output):
                    self._output.append(format_message(output))
                    self._in_flight.append(output)

    def _is_delivered(self, message: Message) -> bool:
        """Returns whether the network carries the message, and prints it as lost otherwise."""
        lost = (message.sender, message.to) in self._cuts
        if lost:
            self._output.append(f"{format_message(message)} (lost)")
        return not lost

    def _enable(self, *features: str) -> None:
        """Turns on features such as pre-vote; raises TranscriptError if unknown or if members exist."""
        if self._members or not set(features) <= set(_FEATURES):
            raise TranscriptError(f"`enable` goes before `cluster` and takes {', '.join(_FEATURES)}")
        self._features.update(features)

    def _start(self, names: tuple[str, ...], initial: Configuration) -> None:
        """Creates members with the enabled features; raises TranscriptError for a name already in use."""
        for name in names:
            if name in self._members:
                raise TranscriptError(f"member {name!r} already exists")
            config = CoreConfig(
                id=name,
                election_ticks=_ELECTION_TICKS,
                heartbeat_ticks=1,
                pre_vote="pre-vote" in self._features,
                check_quorum="check-quorum" in self._features,
                reads="lease" if "lease" in self._features else "linearizable",
                max_entries_bytes_per_message=1 if "small-appends" in self._features else 1024,
            )
            self._members[name] = TranscriptMember(config, initial, lambda: self._now_ns)

    def _timeout(self, name: str) -> None:
        """Ticks a member until its election timer fires, or adds a line that it does not campaign.

        Raises TranscriptError for a leader.
        """
        core = self._get_member(name).core
        if core.role == "leader":
            raise TranscriptError(f"{name} leads and has no election timer; use `tick`")
        for _ in range(2 * _ELECTION_TICKS):
            core.tick()
            if core.has_ready():
                return
        self._output.append(f"{name} does not campaign")

    def _tick(self, name: str, count: str = "1") -> None:
        """Ticks one member `count` times, and handles all members' output after each tick."""
        for _ in range(_parse_number(count)):
            self._get_member(name).core.tick()
            self._drain()

    def _wait(self, duration: str) -> None:
        """Advances the members' clock by a duration such as `50ms`, without ticking any member."""
        self._now_ns += _parse_number(duration.removesuffix("ms")) * 1_000_000

    def _deliver(self, *names: str) -> None:
        """Delivers the messages in flight among the named members, or among all if none is named."""
        chosen = {self._get_member(name).name for name in names or self._members}
        due = [message for message in self._in_flight if {message.sender, message.to} <= chosen]
        self._in_flight = [message for message in self._in_flight if message not in due]
        for message in due:
            self._members[message.to].core.step(message)
            self._drain()

    def _settle(self) -> None:
        """Delivers messages until none is in flight; raises TranscriptError after `_MAX_ROUNDS` rounds."""
        for _ in range(_MAX_ROUNDS):
            if not self._in_flight:
                return
            self._deliver()
        raise TranscriptError(f"messages are still in flight after {_MAX_ROUNDS} rounds")

    def _partition(self, *words: str) -> None:
        """Replaces the current cuts by cuts between the groups of members, which are separated by `|`.

        A member in no group is isolated, and messages in flight across a cut are dropped.
        """
        self._cuts = set(itertools.permutations(self._members, 2))
        for group in map(self._parse_names, " ".join(words).split("|")):
            self._cuts -= set(itertools.permutations(group, 2))
        self._in_flight = list(filter(self._is_delivered, self._in_flight))

    def _configure(self, name: str, *words: str) -> None:
        """Has member `name` propose the configuration `voters NAME... [learners NAME...]`."""
        match = re.fullmatch(r"voters (.+?)(?: learners (.+))?", " ".join(words))
        if match is None:
            raise TranscriptError("expected `configure LEADER voters NAME... [learners NAME...]`")
        voters, learners = map(self._parse_names, match.groups(""))
        self._get_member(name).core.propose_configuration(Configuration(voters, (), learners))

    def _parse_names(self, text: str) -> tuple[str, ...]:
        """Splits text into member names; raises TranscriptError for an unknown member."""
        return tuple(self._get_member(name).name for name in text.split())


def _parse_number(text: str) -> int:
    """Returns a number of one to four digits; raises TranscriptError for any other text."""
    if not re.fullmatch(r"\d{1,4}", text):
        raise TranscriptError(f"expected a number from 0 to 9999, got {text!r}")
    return int(text)
