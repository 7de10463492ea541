"""Checks the sends and polls of append-only logs, such as Kafka's partitions. Pure.

A `send` has a key, its message as value, and the offset as result. A `poll` has `{key: offset}` as value, and
`{key: [[offset, message], ...]}` as result. Offsets grow, and may have gaps. A poll may stop early.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator
from typing import Literal, NamedTuple

from faultlab.history.operations import Operation

Kind = Literal["unsent", "refused", "conflict", "duplicate", "wentBack", "skipped", "sentBelow"]


class Violation(NamedTuple):
    """One way in which the sends and polls contradict an append-only log."""

    kind: Kind
    message: str
    """One sentence without its full stop."""
    operations: tuple[Operation, ...]


class Sighting(NamedTuple):
    """A send or a poll that shows a message at an offset."""

    key: str
    offset: int
    message: int
    operation: Operation

    def __str__(self) -> str:
        by = f"{self.operation.member}'s {self.operation.f} at {_at(self.operation)}"
        return f"{by} has message {self.message} at offset {self.offset}"


def _at(operation: Operation) -> str:
    return f"{operation.start / 1e9:.3f} s"


class Logs:
    """The sends and the successful polls of a history."""

    def __init__(self, operations: Iterable[Operation]) -> None:
        """`operations` are ordered by start."""
        self.sends: dict[tuple[str | None, int], Operation] = {}
        """The send operations, by key and message."""
        self.polls: list[Operation] = []
        self.sightings: list[Sighting] = []
        for operation in operations:
            if operation.f == "send":
                self.sends[operation.key, operation.value] = operation
                if operation.outcome == "ok":
                    observation = Sighting(str(operation.key), operation.result, operation.value, operation)
                    self.sightings.append(observation)
            elif operation.f == "poll" and operation.outcome == "ok":
                self.polls.append(operation)
                for key, pairs in operation.result.items():
                    self.sightings += (Sighting(key, offset, message, operation) for offset, message in pairs)

    def misplaced(self) -> Iterator[Violation]:
        """Yields the violations of the rule that each offset has one message that was sent, and each message
        one offset.

        A message at an offset counts once, however often it was seen.
        """
        by_offset: dict[tuple[str, int], Sighting] = {}
        by_message: dict[tuple[str, int], Sighting] = {}
        known: set[tuple[str, int, int]] = set()
        for observation in self.sightings:
            key, operation = observation.key, observation.operation
            if (key, observation.offset, observation.message) in known:
                continue
            known.add((key, observation.offset, observation.message))
            where, send = f"in the log of key {key}", self.sends.get((key, observation.message))
            if send is None or send.start > (operation.end or 0):
                yield Violation("unsent", f"{where}, {observation}, but nobody had sent that", (operation,))
            elif send.outcome == "fail":
                sentence = f"{where}, {observation}, but its send had ended in {send.error}"
                yield Violation("refused", sentence, (send, operation))
            first = by_offset.setdefault((key, observation.offset), observation)
            if first is not observation:
                yield Violation(
                    "conflict", f"{where}, {first}, but {observation}", (first.operation, operation)
                )
            first = by_message.setdefault((key, observation.message), observation)
            if first is not observation:
                yield Violation(
                    "duplicate", f"{where}, {first}, but {observation}", (first.operation, operation)
                )

    def out_of_order(self) -> Iterator[Violation]:
        """Yields the sends of one client that went back, and then the polls that went back or skipped."""
        first: dict[str, dict[int, Sighting]] = {}
        latest_send: dict[tuple[int | str, str], Sighting] = {}
        for observation in self.sightings:
            first.setdefault(observation.key, {}).setdefault(observation.offset, observation)
            if observation.operation.f == "send":
                before = latest_send.get((observation.operation.process, observation.key))
                if before and before.offset > observation.offset:
                    sentence = (
                        f"one client's sends to key {observation.key} went back: {before}, "
                        f"and then {observation}"
                    )
                    yield Violation("wentBack", sentence, (before.operation, observation.operation))
                latest_send[observation.operation.process, observation.key] = observation
        known = {key: sorted(offsets) for key, offsets in first.items()}
        for poll in self.polls:
            for key, pairs in poll.result.items():
                next_offset = poll.value[key]
                for offset, _ in pairs:
                    if offset < next_offset:
                        yield Violation(
                            "wentBack", f"{_poll_of(poll, key)} went back to offset {offset}", (poll,)
                        )
                        break
                    if (due := known[key][bisect_left(known[key], next_offset)]) < offset:
                        yield self._skipped(poll, offset, first[key][due])
                        break
                    next_offset = offset + 1

    def _skipped(self, poll: Operation, returned: int, seen: Sighting) -> Violation:
        """Returns the violation for a poll that skipped a message.

        If the send began after the poll ended, the send is blamed.
        """
        send = self.sends.get((seen.key, seen.message))
        if send and send.start > (poll.end or 0):
            sentence = (
                f"{send.member}'s send to key {seen.key} at {_at(send)} got offset {seen.offset}, "
                f"although {poll.member}'s poll at {_at(poll)} had already returned offset {returned}"
            )
            return Violation("sentBelow", sentence, (poll, send))
        sentence = (
            f"{_poll_of(poll, seen.key)} skipped offset {seen.offset} and returned {returned}, "
            f"although {seen}"
        )
        return Violation("skipped", sentence, (seen.operation, poll))


def _poll_of(poll: Operation, key: str) -> str:
    return f"{poll.member}'s poll of key {key} from offset {poll.value[key]}, at {_at(poll)},"
