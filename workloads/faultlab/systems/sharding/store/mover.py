"""Drives a group's outgoing moves on its leader; steps.py defines the steps.

The mover has no durable state. The next leader finds in the group's state that a move is under way, asks the
target how far it has come, and continues from there.
"""

from collections.abc import Callable
from typing import NamedTuple, TypeAlias

import msgspec

from faultlab.runtime.moments import moment
from faultlab.runtime.peers.frames import MAX_FRAME_BYTES
from faultlab.runtime.resp.encoder import Result

from ..placement.intervals import Intervals
from ..placement.shard_map import GroupId
from . import steps
from .items import bytes_of
from .ownership import Giving, key_filter
from .rules import Rule
from .shard_store import ShardStore
from .steps import Item

MAX_ROUNDS = 20
"""The most catch-up rounds; if writes outpace the copying, the cutover pause is longer."""
MAX_LARGE_CHANGES = 2
"""How often a part that needs chunks is sent again for changes. A large value is always sent whole, so more
rounds would not shorten the stop."""
MAX_UNCHUNKED_BYTES = MAX_FRAME_BYTES - 1024 * 1024
"""The longest step for nodes that do not know chunks; the rest of the frame is for what travels with it."""
RETRY_S = 0.02
BLOCKED_RETRY_S = 1.0
_TERM_SHIFT = 32

Reply: TypeAlias = Callable[[Result], None]


class Pace(msgspec.Struct, frozen=True):
    """How fast keys are copied."""

    bytes_per_second: float = 8 * 1024 * 1024
    part_bytes: int = 128 * 1024
    part_keys: int = 1000
    """The most keys in one part, unless a single command has more."""
    few_changes: int = 100
    """This many are left for the cutover pause."""
    chunk_bytes: int = 512 * 1024
    """A longer part is sent in chunks of this size."""


class Channels(NamedTuple):
    """How a mover speaks. Each calls back once, with an error line where a command did not happen, or nobody
    knows whether it did."""

    here: Callable[[bytes, Reply], None]
    """Submits a write to the mover's own group."""
    there: Callable[[GroupId, bytes, Reply], None]
    """Sends a command to another group."""
    chunk_problem: Callable[[GroupId], str | None] = lambda _group: None
    """Why that group must not be sent chunks; None if it may."""
    on_blocked: Callable[[int, str], None] = lambda _move, _reason: None
    """Reports why a move cannot continue, once for each reason."""


class _Part(msgspec.Struct):
    """An encoded `copy` or `finish` on its way to the target."""

    number: int
    command: bytes
    final: bool = False
    paced_bytes: int = 0
    """The bytes counted against `Pace.bytes_per_second`."""
    chunks_sent: int = 0
    blocked_by: str | None = None


class _Progress(msgspec.Struct):
    """This member's view of the progress of one move."""

    move: int
    begun: bool = False
    """The target has reported its progress."""
    keys: list[bytes] | None = None
    """Still to be copied, the next one last; None: not listed yet."""
    copied: bytes | None = None
    """The target has every key up to this one, as it was at some time since the move began."""
    since: int = 0
    """The target has all changes up to this index of the source's log."""
    rounds: int = 0
    round_ends_at: int = 0
    """The index of the source's log at which the current round of changes began."""
    large_changes: int = 0
    part: _Part | None = None


class Mover:
    """Drives the outgoing moves of one group from one of its members."""

    def __init__(
        self,
        group: GroupId,
        store: ShardStore,
        channels: Channels,
        time: Callable[[], float],
        pace: Pace,
        on_stop: Callable[[Intervals, GroupId | None], None],
        break_rule: Rule | None = None,
    ) -> None:
        """`time()`: in seconds, never going back. `on_stop(places, target)`: with None, the places are about
        to be closed; with a group, the final changes have been sent, so requests sent there now arrive after
        them."""
        self._group = group
        self._store = store
        self._channels = channels
        self._time = time
        self._pace = pace
        self._on_stop = on_stop
        self._rule = break_rule
        self._progress: _Progress | None = None
        self._asked: object | None = None
        """The outstanding request."""
        self._rest_until_s = 0.0
        self._number = 0

    @property
    def left(self) -> int | None:
        """Keys that are still to be copied; None where nothing is being copied."""
        progress = self._progress
        return None if progress is None or progress.keys is None else len(progress.keys)

    def stop(self) -> None:
        """This member is no longer the leader."""
        self._progress = self._asked = None

    def advance(self, term: int) -> None:
        """Takes the next step, if there is one to be taken now. The leader of `term` calls this
        periodically."""
        self._number = max(self._number, term << _TERM_SHIFT)
        self._go_on()

    def _go_on(self) -> None:
        giving = self._store.ownership.giving
        if giving is None:
            self._progress = None
        elif self._asked is None and self._time() >= self._rest_until_s:
            if self._progress is None or self._progress.move != giving.move:
                self._progress = _Progress(giving.move)
            self._step(giving, self._progress)

    def _step(self, giving: Giving, progress: _Progress) -> None:
        if not progress.begun:
            self._ask_target(giving, steps.take(giving.move, giving.places, self._group))
            return
        if progress.keys is None:
            progress.keys = self._store.keys_in(giving.places, progress.copied)
        if progress.part is None:
            progress.part = (
                self._next_keys(giving, progress.keys)
                if progress.keys
                else self._next_changes(giving, progress)
            )
        if progress.part is None:
            self._on_stop(giving.places, None)
            self._ask_here(steps.close(giving.move))
        else:
            self._send(giving, progress, progress.part)

    def _next_keys(self, giving: Giving, keys: list[bytes]) -> _Part:
        items: list[Item] = []
        size = 0
        while keys and size < self._pace.part_bytes and len(items) < self._pace.part_keys:
            item = self._store.item(keys.pop())
            items.append(item)
            size += bytes_of(item)
        number = self._next_number()
        return _Part(number, steps.copy(giving.move, number, items[-1][0], items), paced_bytes=size)

    def _next_changes(self, giving: Giving, progress: _Progress) -> _Part | None:
        """None when it is time to close the places."""
        items, up_to, complete = self._changes(giving, progress.since)
        outrun = progress.rounds >= MAX_ROUNDS or progress.large_changes >= MAX_LARGE_CHANGES
        due = outrun or (complete and len(items) <= self._pace.few_changes)
        # The guard that finishBeforeClose switches off: does anybody still write here?
        closed = giving.closed or (due and self._rule == "finishBeforeClose")
        if due and not closed:
            return None
        number = self._next_number()
        if complete and closed:
            known = self._store.ownership.map_version
            return _Part(number, steps.finish(giving.move, number, items, known), final=True)
        progress.since = up_to
        if up_to >= progress.round_ends_at:
            progress.rounds += 1
            progress.round_ends_at = self._store.applied_index
        command = steps.copy(giving.move, number, None, items)
        progress.large_changes += len(command) > self._pace.chunk_bytes
        return _Part(number, command)

    def _send(self, giving: Giving, progress: _Progress, part: _Part) -> None:
        """Sends the part, or its next chunk."""
        command, size = part.command, self._pace.chunk_bytes
        count = -(-len(command) // size)
        problem = self._channels.chunk_problem(giving.to) if count > 1 else None
        if problem is not None:
            if len(command) > MAX_UNCHUNKED_BYTES:
                self._blocked(giving, part, problem)
                return
            count = 1
        if not giving.closed:
            self._rest_until_s = self._time() + part.paced_bytes / count / self._pace.bytes_per_second
        if count > 1:
            at = part.chunks_sent
            command = steps.chunk(giving.move, part.number, at, count, command[at * size : (at + 1) * size])
            if at + 1 < count:
                self._ask_midway(giving, part, command, chunks=1)
                return
        progress.part = None
        moment("cutover" if part.final else "copying")
        self._ask_target(giving, command)
        if part.final:
            self._on_stop(giving.places, giving.to)

    def _blocked(self, giving: Giving, part: _Part, problem: str) -> None:
        """Waits for the target's nodes; but closed places are served by nobody, so then it gives up."""
        if problem != part.blocked_by:
            part.blocked_by = problem
            size = f"{len(part.command) / 2**20:.0f} MiB"
            self._channels.on_blocked(
                giving.move, f"a value of {size} has to be sent in chunks, but {problem}"
            )
        if giving.closed:
            self._ask_target(giving, steps.refuse(giving.move))
        else:
            # Queries the move's state, in case it is cancelled meanwhile.
            self._rest_until_s = self._time() + BLOCKED_RETRY_S
            self._ask_midway(giving, part, steps.take(giving.move, giving.places, self._group), chunks=0)

    def _ask_midway(self, giving: Giving, part: _Part, command: bytes, chunks: int) -> None:
        """Sends a command that does not complete the part. Without an answer it is simply sent again."""

        def answered(answer: list[Result] | None) -> None:
            if answer is None:
                return
            if answer[0] == b"taking":
                part.chunks_sent += chunks
            else:
                self._progress = None

        self._ask(lambda reply: self._channels.there(giving.to, command, reply), answered)

    def _changes(self, giving: Giving, since: int) -> tuple[list[Item], int, bool]:
        """Returns at most one part of the changes that the target lacks, oldest first; the index that they
        reach; and whether that is all."""
        # In a split, keys that stay are noted too.
        moves = key_filter(self._store.ownership.space, giving.places)
        changed = sorted(
            (index, key) for key, index in giving.changed.items() if index > since and moves(key)
        )
        items: list[Item] = []
        size, up_to = 0, since
        for index, key in changed:
            # Keys that one command has changed are not torn apart: what is known is known by its index.
            if index != up_to and (size >= self._pace.part_bytes or len(items) >= self._pace.part_keys):
                return items, up_to, False
            up_to = index
            item = self._store.item(key)
            items.append(item)
            size += bytes_of(item)
        return items, self._store.applied_index, True

    def _next_number(self) -> int:
        self._number += 1
        return self._number

    def _ask_target(self, giving: Giving, command: bytes) -> None:
        def answered(answer: list[Result] | None) -> None:
            progress = self._progress
            if answer is None or progress is None:
                # The outcome is unknown: query the target's progress.
                self._progress = None
                if self._rule == "reopenUnasked" and giving.closed:
                    self._ask_here(steps.keep(giving.move))
            elif answer[0] == b"took":
                moment("handedOver")
                self._ask_here(steps.gave(giving.move))
            elif answer[0] == b"refused":
                self._ask_here(steps.keep(giving.move))
            elif not progress.begun:
                copied = answer[2]
                progress.begun, progress.copied = True, copied if isinstance(copied, bytes) else None
            elif answer[1] != self._number:
                self._progress = None

        self._ask(lambda reply: self._channels.there(giving.to, command, reply), answered)

    def _ask_here(self, command: bytes) -> None:
        """Submits a step to this group, whose state then determines the next step."""
        self._ask(lambda reply: self._channels.here(command, reply), lambda _: None)

    def _ask(self, submit: Callable[[Reply], None], then: Callable[[list[Result] | None], None]) -> None:
        """One thing at a time; what comes back when this member has stopped meanwhile means nothing."""
        asked = self._asked = object()

        def answered(result: Result) -> None:
            if self._asked is not asked:
                return
            self._asked = None
            if isinstance(result, list):
                then(result)
            else:
                self._rest_until_s = self._time() + RETRY_S
                then(None)
            if self._asked is None:
                self._go_on()

        submit(answered)
