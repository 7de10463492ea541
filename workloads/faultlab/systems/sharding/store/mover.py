"""Drives a group's outgoing moves on its leader; steps.py defines the steps.

The mover sends the keys in batches, then the keys that changed meanwhile in catch-up rounds. When few changes
are left, it closes the ranges and sends the rest (the cutover).

The mover has no durable state. The next leader sees in the group's state that a move is in progress, asks the
target how far it has got, and continues from there.
"""

from collections.abc import Callable
from typing import NamedTuple

import msgspec

from faultlab.runtime.failpoints import moment
from faultlab.runtime.peers.frames import MAX_FRAME_BYTES
from faultlab.runtime.resp.encoder import Result

from ..placement.intervals import Intervals
from ..placement.shard_map import GroupId
from . import steps
from .items import estimate_bytes
from .ownership import OutgoingMove, make_key_filter
from .rules import Rule
from .shard_store import ShardStore
from .steps import Item

MAX_ROUNDS = 20
"""The limit on catch-up rounds. If writes outpace the copying, the cutover pause is longer instead."""
MAX_LARGE_CHANGES = 2
"""The limit on catch-up batches that need chunks.

A large value is always sent whole, so more rounds would not shorten the cutover pause.
"""
MAX_UNCHUNKED_BYTES = MAX_FRAME_BYTES - 1024 * 1024
"""The size limit of a step for nodes that do not support chunks.

The rest of the frame is for its envelope.
"""
RETRY_S = 0.02
BLOCKED_RETRY_S = 1.0
MIN_RESEND_S = 0.25
"""The shortest wait for the reply to a chunk, before the chunk is sent again."""
_TERM_SHIFT = 32
"""A batch number has the leader's term in its high bits, so that a later leader's batches rank higher."""

type OnReply = Callable[[Result], None]


class Pace(msgspec.Struct, frozen=True):
    """Limits on how fast a move copies keys, and in how large batches."""

    bytes_per_second: float = 8 * 1024 * 1024
    part_bytes: int = 128 * 1024
    """The size at which a batch is full."""
    part_keys: int = 1000
    """The limit on the keys in one batch, unless a single command changed more."""
    few_changes: int = 100
    """The cutover begins when at most this many changed keys are left."""
    chunk_bytes: int = 512 * 1024
    """A larger batch is sent in chunks of this size."""


class MoverChannels(NamedTuple):
    """The functions through which a mover sends commands.

    Each send calls its callback once, with an error reply if the command failed or its outcome is unknown.
    """

    submit_local: Callable[[bytes, OnReply], None]
    """Submits a write to the mover's own group."""
    send_to_group: Callable[[GroupId, bytes, OnReply], None]
    """Sends a command to another group."""
    chunk_problem: Callable[[GroupId], str | None] = lambda _group: None
    """Returns the reason why a group cannot be sent chunks, or None if it can."""
    on_blocked: Callable[[int, str], None] = lambda _move, _reason: None
    """Reports why a move cannot continue, once for each reason."""
    room_problem: Callable[[GroupId, int], str | None] = lambda _group, _bytes: None
    """Returns the reason why a group's nodes cannot take so many more bytes, or None if they can."""


class _Batch(msgspec.Struct):
    """An encoded `encode_copy` or `encode_finish` step that is being sent to the target."""

    number: int
    command: bytes
    final: bool = False
    paced_bytes: int = 0
    """The bytes counted against `Pace.bytes_per_second`."""
    chunks_sent: int = 0


class _Progress(msgspec.Struct):
    """This member's view of the progress of one move."""

    move: int
    begun: bool = False
    """Whether the target has reported its progress."""
    keys: list[bytes] | None = None
    """The keys still to be copied, with the next one last; None if they have not been listed yet."""
    copied: bytes | None = None
    """The target has every key up to this one, as it was at some time since the move began."""
    since: int = 0
    """The target has all changes up to this index of the source's log."""
    rounds: int = 0
    round_ends_at: int = 0
    """The index of the source's log at which the current round of changes began."""
    large_changes: int = 0
    part: _Batch | None = None
    """The batch that is being sent, if any."""
    blocked_by: str | None = None


class Mover:
    """Drives the outgoing moves of one group from one of its members."""

    def __init__(
        self,
        group: GroupId,
        store: ShardStore,
        channels: MoverChannels,
        time: Callable[[], float],
        pace: Pace,
        on_cutover: Callable[[Intervals, GroupId | None], None],
        break_rule: Rule | None = None,
    ) -> None:
        """Takes the group's store and the node's callbacks. `time()` returns monotonic seconds.

        `on_cutover(ranges, None)` is called just before the ranges are closed. `on_cutover(ranges, target)`
        is called once the final changes have been sent, so that requests sent to the target from then on
        arrive after them.
        """
        self._group = group
        self._store = store
        self._channels = channels
        self._time = time
        self._pace = pace
        self._on_cutover = on_cutover
        self._rule = break_rule
        self._progress: _Progress | None = None
        self._pending_request: object | None = None
        """A token that identifies the outstanding request; None if there is none."""
        self._resend_at_s: float | None = None
        """When to give up the outstanding request; None to wait for the router's own timeout."""
        self._resend_after_s = MIN_RESEND_S
        self._wait_until_s = 0.0
        self._batch_number = 0

    def stop(self) -> None:
        """Forgets the move's progress, because this member is no longer the leader."""
        self._progress = self._resend_at_s = self._pending_request = None

    def advance(self, term: int) -> None:
        """Takes the next step if one is due. The leader of `term` calls this periodically."""
        self._batch_number = max(self._batch_number, term << _TERM_SHIFT)
        if self._resend_at_s is not None and self._time() >= self._resend_at_s:
            # Backing off keeps a target that is only slow from getting every chunk several times.
            self._resend_after_s *= 2
            self._resend_at_s = self._pending_request = None
        self._continue()

    def _continue(self) -> None:
        """Takes the next step of the outgoing move, unless a request is outstanding or the pace forbids it.

        Forgets the progress if there is no outgoing move.
        """
        giving = self._store.ownership.giving
        if giving is None:
            self._progress = None
        elif self._pending_request is None and self._time() >= self._wait_until_s:
            if self._progress is None or self._progress.move != giving.move:
                self._progress = _Progress(giving.move)
            self._step(giving, self._progress)

    def _step(self, giving: OutgoingMove, progress: _Progress) -> None:
        """Announces the move to the target, sends the next batch, or closes the ranges for the cutover."""
        if not progress.begun:
            self._send_to_target(giving, steps.encode_take(giving.move, giving.places, self._group))
            return
        if progress.keys is None:
            progress.keys = self._store.list_keys_in(giving.places, progress.copied)
        if progress.part is None and progress.keys and not giving.closed:
            left_share = len(progress.keys) / max(len(progress.keys), len(self._store))
            problem = self._channels.room_problem(giving.to, int(left_share * self._store.used_bytes))
            if problem is not None:
                self._handle_blocked(giving, progress, problem)
                return
        if progress.part is None:
            progress.part = (
                self._make_key_batch(giving, progress.keys)
                if progress.keys
                else self._make_change_batch(giving, progress)
            )
        if progress.part is None:
            self._on_cutover(giving.places, None)
            self._submit_local(steps.encode_close(giving.move))
        else:
            self._send(giving, progress, progress.part)

    def _make_key_batch(self, giving: OutgoingMove, keys: list[bytes]) -> _Batch:
        """Removes the next keys from `keys`, and returns them as a batch with their current values."""
        items: list[Item] = []
        size = 0
        while keys and size < self._pace.part_bytes and len(items) < self._pace.part_keys:
            item = self._store.export_key(keys.pop())
            items.append(item)
            size += estimate_bytes(item)
        number = self._next_number()
        return _Batch(number, steps.encode_copy(giving.move, number, items[-1][0], items), paced_bytes=size)

    def _make_change_batch(self, giving: OutgoingMove, progress: _Progress) -> _Batch | None:
        """Returns the next batch of changed keys and records it in `progress`; None if it is time to close
        the ranges. That time comes when few changes are left or the writes outpace the copying. Once the
        ranges are closed, the batch that completes the changes is the final one.
        """
        items, up_to, complete = self._collect_changes(giving, progress.since)
        is_outpaced = progress.rounds >= MAX_ROUNDS or progress.large_changes >= MAX_LARGE_CHANGES
        cutover_due = is_outpaced or (complete and len(items) <= self._pace.few_changes)
        # The deliberate bug finishBeforeClose sends the final batch while the source still accepts writes.
        closed = giving.closed or (cutover_due and self._rule == "finishBeforeClose")
        if cutover_due and not closed:
            return None
        number = self._next_number()
        if complete and closed:
            ownership = self._store.ownership
            counters = ownership.counters.select(make_key_filter(ownership.space, giving.places))
            extra = [counters] if counters.records or counters.min_epoch else []
            command = steps.encode_finish(giving.move, number, items, ownership.map_version, *extra)
            return _Batch(number, command, final=True)
        progress.since = up_to
        if up_to >= progress.round_ends_at:
            progress.rounds += 1
            progress.round_ends_at = self._store.applied_index
        command = steps.encode_copy(giving.move, number, None, items)
        progress.large_changes += len(command) > self._pace.chunk_bytes
        return _Batch(number, command)

    def _send(self, giving: OutgoingMove, progress: _Progress, batch: _Batch) -> None:
        """Sends the batch, or its next chunk, and paces the next send while the ranges are open.

        If the target cannot take chunks, sends the batch whole, or blocks the move if it is too large. The
        final batch redirects the cutover's requests to the target.
        """
        command = batch.command
        size = self._pace.chunk_bytes
        count = -(-len(command) // size)
        problem = self._channels.chunk_problem(giving.to) if count > 1 else None
        if problem is not None:
            if len(command) > MAX_UNCHUNKED_BYTES:
                value = f"a value of {len(command) / 2**20:.0f} MiB"
                self._handle_blocked(giving, progress, f"{value} has to be sent in chunks, but {problem}")
                return
            count = 1
        if not giving.closed:
            self._wait_until_s = self._time() + batch.paced_bytes / count / self._pace.bytes_per_second
        if count > 1:
            position = batch.chunks_sent
            command = steps.encode_chunk(
                giving.move, batch.number, position, count, command[position * size : (position + 1) * size]
            )
            if position + 1 < count:
                self._send_intermediate(giving, command, batch)
                return
        progress.part = None
        moment("cutover" if batch.final else "copying")
        self._send_to_target(giving, command)
        if batch.final:
            self._on_cutover(giving.places, giving.to)

    def _handle_blocked(self, giving: OutgoingMove, progress: _Progress, problem: str) -> None:
        """Waits until the target's nodes can take the keys, or aborts the move if its ranges are closed.

        Nobody serves closed ranges, so waiting then would make their keys unavailable.
        """
        if problem != progress.blocked_by:
            progress.blocked_by = problem
            self._channels.on_blocked(giving.move, problem)
        if giving.closed:
            self._send_to_target(giving, steps.encode_refuse(giving.move))
        else:
            # Queries the move's state, in case it is cancelled meanwhile.
            self._wait_until_s = self._time() + BLOCKED_RETRY_S
            self._send_intermediate(giving, steps.encode_take(giving.move, giving.places, self._group))

    def _send_intermediate(self, giving: OutgoingMove, command: bytes, batch: _Batch | None = None) -> None:
        """Sends a command that completes no batch; if it succeeds, counts it as a chunk of `batch`, if given.

        Without a reply the command is sent again, after a wait that follows the last round trip. A large
        value has many chunks, and the router's timeout for each lost chunk would add up.
        """
        sent_at_s = self._time()
        self._resend_at_s = sent_at_s + self._resend_after_s

        def on_response(response: list[Result] | None) -> None:
            if response is None:
                return
            self._resend_after_s = max(MIN_RESEND_S, 4 * (self._time() - sent_at_s))
            if response[0] != b"taking":
                self._progress = None
            elif batch is not None:
                batch.chunks_sent += 1

        self._request(lambda reply: self._channels.send_to_group(giving.to, command, reply), on_response)

    def _collect_changes(self, giving: OutgoingMove, since: int) -> tuple[list[Item], int, bool]:
        """Collects up to one batch of the keys that changed after index `since`, oldest first.

        Returns the items, the index up to which they cover the changes, and whether these are all changes.
        """
        # During a split, changes are also recorded for the keys that stay, so filter them out.
        is_moving = make_key_filter(self._store.ownership.space, giving.places)
        changed = sorted(
            (index, key) for key, index in giving.changed.items() if index > since and is_moving(key)
        )
        items: list[Item] = []
        size = 0
        up_to = since
        for index, key in changed:
            # Progress is tracked by index, so the keys that one command changed must stay in one batch.
            if index != up_to and (size >= self._pace.part_bytes or len(items) >= self._pace.part_keys):
                return items, up_to, False
            up_to = index
            item = self._store.export_key(key)
            items.append(item)
            size += estimate_bytes(item)
        return items, self._store.applied_index, True

    def _next_number(self) -> int:
        """Increments the batch number, by which the target detects late batches, and returns the number."""
        self._batch_number += 1
        return self._batch_number

    def _send_to_target(self, giving: OutgoingMove, command: bytes) -> None:
        """Sends a step to the target, and acts on the state of the move that it replies with.

        The source gives up the ranges once the target has taken them, and keeps them if it refuses. An
        unknown outcome or an unexpected batch number makes the mover ask for the target's progress again.
        """

        def on_response(response: list[Result] | None) -> None:
            progress = self._progress
            if response is None or progress is None:
                # The outcome is unknown: query the target's progress.
                self._progress = None
                if self._rule == "reopenUnasked" and giving.closed:
                    self._submit_local(steps.encode_keep(giving.move))
            elif response[0] == b"took":
                moment("handedOver")
                self._submit_local(steps.encode_gave(giving.move))
            elif response[0] == b"refused":
                self._submit_local(steps.encode_keep(giving.move))
            elif not progress.begun:
                copied = response[2]
                progress.begun = True
                progress.copied = copied if isinstance(copied, bytes) else None
            elif response[1] != self._batch_number:
                self._progress = None

        self._request(lambda reply: self._channels.send_to_group(giving.to, command, reply), on_response)

    def _submit_local(self, command: bytes) -> None:
        """Submits a step to this group, whose state then determines the next step."""
        self._request(lambda reply: self._channels.submit_local(command, reply), lambda _: None)

    def _request(
        self, submit: Callable[[OnReply], None], on_result: Callable[[list[Result] | None], None]
    ) -> None:
        """Starts the only outstanding request, and passes its reply to `on_result`; None stands for an error.

        A reply that arrives after `stop` is ignored.
        """
        token = self._pending_request = object()

        def on_reply(result: Result) -> None:
            if self._pending_request is not token:
                return
            self._resend_at_s = self._pending_request = None
            if isinstance(result, list):
                on_result(result)
            else:
                self._wait_until_s = self._time() + RETRY_S
                on_result(None)
            if self._pending_request is None:
                self._continue()

        submit(on_reply)
