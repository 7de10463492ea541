"""Checks the sends and polls of append-only logs, such as Kafka's partitions. Pure.

A `send` has a key, its message as value, and the offset as result. A `poll` has `{key: offset}` as value, and
`{key: [[offset, message], ...]}` as result. Offsets grow, and may have gaps. A poll may stop early.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator
from typing import Literal, NamedTuple

from faultlab.history.operations import Operation

Kind = Literal["unsent", "refused", "conflict", "duplicate", "wentBack", "skipped", "sentBelow"]


class LogViolation(NamedTuple):
    """One way in which the sends and polls contradict an append-only log."""

    kind: Kind
    message: str
    """One sentence without its full stop."""
    operations: tuple[Operation, ...]


class Observation(NamedTuple):
    """A send or a poll that shows a message at an offset."""

    key: str
    offset: int
    message: int
    operation: Operation

    def __str__(self) -> str:
        by = f"{self.operation.member}'s {self.operation.f} at {_format_start(self.operation)}"
        return f"{by} has message {self.message} at offset {self.offset}"


def _format_start(operation: Operation) -> str:
    """Returns the operation's start in seconds, such as "1.250 s"."""
    return f"{operation.start / 1e9:.3f} s"


class LogHistory:
    """The sends and the successful polls of a history."""

    def __init__(self, operations: Iterable[Operation]) -> None:
        """`operations` are ordered by start."""
        self.sends: dict[tuple[str | None, int], Operation] = {}
        """The send operations, by key and message."""
        self.polls: list[Operation] = []
        self.observations: list[Observation] = []
        for operation in operations:
            if operation.f == "send":
                self.sends[operation.key, operation.value] = operation
                if operation.outcome == "ok":
                    observation = Observation(
                        str(operation.key), operation.result, operation.value, operation
                    )
                    self.observations.append(observation)
            elif operation.f == "poll" and operation.outcome == "ok":
                self.polls.append(operation)
                for key, pairs in operation.result.items():
                    self.observations += (
                        Observation(key, offset, message, operation) for offset, message in pairs
                    )

    def find_misplaced(self) -> Iterator[LogViolation]:
        """Yields the violations of the rule that each offset has one message that was sent, and each message
        one offset.

        A message at an offset counts once, however often it was seen.
        """
        by_offset: dict[tuple[str, int], Observation] = {}
        by_message: dict[tuple[str, int], Observation] = {}
        known: set[tuple[str, int, int]] = set()
        for observation in self.observations:
            key = observation.key
            operation = observation.operation
            if (key, observation.offset, observation.message) in known:
                continue
            known.add((key, observation.offset, observation.message))
            where = f"in the log of key {key}"
            send = self.sends.get((key, observation.message))
            if send is None or send.start > (operation.end or 0):
                yield LogViolation(
                    "unsent", f"{where}, {observation}, but nobody had sent that", (operation,)
                )
            elif send.outcome == "fail":
                sentence = f"{where}, {observation}, but its send had ended in {send.error}"
                yield LogViolation("refused", sentence, (send, operation))
            first = by_offset.setdefault((key, observation.offset), observation)
            if first is not observation:
                yield LogViolation(
                    "conflict", f"{where}, {first}, but {observation}", (first.operation, operation)
                )
            first = by_message.setdefault((key, observation.message), observation)
            if first is not observation:
                yield LogViolation(
                    "duplicate", f"{where}, {first}, but {observation}", (first.operation, operation)
                )

    def find_out_of_order(self) -> Iterator[LogViolation]:
        """Yields a violation for each send that got a lower offset than its client's previous one, and then
        for each poll that went back or skipped a known offset.
        """
        first: dict[str, dict[int, Observation]] = {}
        latest_send: dict[tuple[int | str, str], Observation] = {}
        for observation in self.observations:
            first.setdefault(observation.key, {}).setdefault(observation.offset, observation)
            if observation.operation.f == "send":
                before = latest_send.get((observation.operation.process, observation.key))
                if before and before.offset > observation.offset:
                    sentence = (
                        f"one client's sends to key {observation.key} went back: {before}, "
                        f"and then {observation}"
                    )
                    yield LogViolation("wentBack", sentence, (before.operation, observation.operation))
                latest_send[observation.operation.process, observation.key] = observation
        known = {key: sorted(offsets) for key, offsets in first.items()}
        for poll in self.polls:
            for key, pairs in poll.result.items():
                next_offset = poll.value[key]
                for offset, _ in pairs:
                    if offset < next_offset:
                        yield LogViolation(
                            "wentBack", f"{_describe_poll(poll, key)} went back to offset {offset}", (poll,)
                        )
                        break
                    if (due := known[key][bisect_left(known[key], next_offset)]) < offset:
                        yield self._explain_skip(poll, offset, first[key][due])
                        break
                    next_offset = offset + 1

    def _explain_skip(self, poll: Operation, returned: int, observation: Observation) -> LogViolation:
        """Returns the violation for a poll that skipped a message.

        If the send began after the poll ended, the send is blamed.
        """
        send = self.sends.get((observation.key, observation.message))
        if send and send.start > (poll.end or 0):
            sentence = (
                f"{send.member}'s send to key {observation.key} at {_format_start(send)} got offset "
                f"{observation.offset}, "
                f"although {poll.member}'s poll at {_format_start(poll)} had already returned offset "
                f"{returned}"
            )
            return LogViolation("sentBelow", sentence, (poll, send))
        sentence = (
            f"{_describe_poll(poll, observation.key)} skipped offset {observation.offset} and returned "
            f"{returned}, although {observation}"
        )
        return LogViolation("skipped", sentence, (observation.operation, poll))


def _describe_poll(poll: Operation, key: str) -> str:
    """Returns a sentence's subject that names a poll by its member, key, offset and time."""
    return f"{poll.member}'s poll of key {key} from offset {poll.value[key]}, at {_format_start(poll)},"
