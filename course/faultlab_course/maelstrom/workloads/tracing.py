"""Traces a value of a set through the nodes' messages, to say why a final read lacks it.

A node is blamed only for what it had in time: a message that came during its final read, or just before,
shows that the sender was late.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from faultlab.history import Operation
from faultlab.sim.loop import MS
from faultlab_course.maelstrom.formatting import format_list, format_seconds, format_times
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.router.journal import ARRIVED, Message
from faultlab_course.maelstrom.workloads.carriers import CarryingMessages

_HANDLING_NS: Final = 250 * MS
"""A node with threads may answer a read before it has handled a message that came this much earlier."""
_MAX_HOLDERS_BLAMED: Final = 2
_DROP_PHRASES: Final = {
    "partition": "into the partition",
    "one-way": "into the one-way cut",
    "loss": "where the network lost it",
    "kill": "while it was down",
    "pause": "when its buffer was full",
}


class LossExplanation(NamedTuple):
    """The story of how a value failed to reach a node."""

    story: str
    messages: Sequence[Message] = ()
    """The messages that show what happened."""
    blamed: Sequence[tuple[str, int]] = ()
    """The blamed nodes, each with the time at which its log is of interest."""


class ValueTrace:
    """Follows one value towards the node whose final read lacks it."""

    def __init__(
        self,
        record: Record,
        adds: Sequence[Operation],
        reads: Sequence[Operation],
        final: Operation,
        carried: CarryingMessages,
    ) -> None:
        """`adds` are the value's adds that may have happened, and `reads` are all reads that returned it."""
        self._record = record
        self._adds = adds
        self._reads = reads
        self._final = final
        self._value = adds[0].value
        self._node = final.member
        self._carriers, self._ambiguous = carried
        self._add_clause = f"{adds[0].member} took it at {format_seconds(adds[0].start)}"

    def explain(self) -> LossExplanation:
        """Returns the first explanation that the messages support: the node had the value and forgot it, or
        the value came late, was dropped, or was never sent to it. With incomplete evidence, only states the
        loss.
        """
        to_node = [message for message in self._carriers if message.dest == self._node]
        late = [message for message in to_node if self._is_late(message)]
        if forgotten := self._explain_forgotten(to_node):
            return forgotten
        if self._is_incomplete():
            return LossExplanation(
                f"{self._node}'s final read lacks {self._value}, although {self._add_clause}", to_node
            )
        if late:
            return self._explain_late(late[0])
        if to_node:
            return self._explain_dropped(to_node)
        evidence = self._carriers or self._find_next_peer_message()
        return LossExplanation(
            f"{self._node} never got {self._value}: {self._describe_unsent()}", evidence, self._find_holders()
        )

    def _find_next_peer_message(self) -> list[Message]:
        """Returns the first message that the client's node sent another node after it took the value."""
        add = self._adds[0]
        nodes = self._record.options.nodes
        for message in self._record.journal.messages:
            if message.sent_ns >= add.start and message.origin == add.member and message.dest in nodes:
                return [message]
        return []

    def _find_holders(self) -> list[tuple[str, int]]:
        """Returns the nodes that got the value from another, and when they first did, the latest first."""
        got_ns: dict[str, int] = {}
        for message in self._carriers:
            if message.fate == ARRIVED and message.dest in self._record.options.nodes:
                got_ns.setdefault(message.dest, message.ended_ns)
        return list(reversed(got_ns.items()))[:_MAX_HOLDERS_BLAMED]

    def _is_late(self, message: Message) -> bool:
        """Returns whether a message was not dropped, but had not arrived in time for the final read."""
        deadline_ns = self._final.start - _HANDLING_NS
        return not message.dropped and (message.fate != ARRIVED or message.ended_ns > deadline_ns)

    def _is_incomplete(self) -> bool:
        """Returns whether the value may have travelled unseen, as in a bit set or after a full journal."""
        reached = {add.member for add in self._adds} | {message.dest for message in self._carriers}
        unexplained = any(read.member not in reached for read in self._reads)
        return unexplained or self._ambiguous or self._record.journal.full_at_ns is not None

    def _explain_forgotten(self, to_node: Sequence[Message]) -> LossExplanation | None:
        """Explains that the node had the value and lost it, mentioning a kill that came after.

        Returns None if no read, add or message shows that it had the value.
        """
        node = self._node
        began_ns = self._final.start
        signs: list[tuple[str, int, Sequence[Message]]] = [
            ("returned", read.start, ())
            for read in self._reads
            if read.member == node and (read.end or 0) < began_ns
        ]
        signs += [("was given", add.start, ()) for add in self._adds if add.member == node]
        signs += [
            (f"got a message from {message.origin} with", message.ended_ns, [message])
            for message in to_node
            if message.fate == ARRIVED and not self._is_late(message)
        ]
        if not signs:
            return None
        killed_ns = self._record.last_kill_ns(node)
        since_restart = [sign for sign in signs if killed_ns is None or sign[1] > killed_ns]
        verb_phrase, when_ns, messages = (since_restart or signs)[0]
        story = (
            f"{node} {verb_phrase} the value {self._value} at {format_seconds(when_ns)}, "
            "but its final read lacks it"
        )
        if killed_ns is not None and not since_restart:
            story += f": it was killed at {format_seconds(killed_ns)}"
            if not self._is_incomplete():
                story += ", and nobody sent it the value again" + " in time" * any(
                    map(self._is_late, to_node)
                )
        return LossExplanation(story, messages, [(str(node), when_ns)])

    def _explain_late(self, last: Message) -> LossExplanation:
        """Explains why the value came too late for the final read, by the longest wait on its way: at a node,
        or in the network. `last` is the late message that was to bring it.
        """
        path = [*_find_path(self._carriers, last.origin), last]
        given_ns = min((add.start for add in self._adds if add.member == path[0].origin), default=0)
        had_ns = [given_ns, *(message.ended_ns for message in path[:-1])]
        since_ns, slow = max(zip(had_ns, path, strict=True), key=lambda hop: hop[1].sent_ns - hop[0])
        story = f"{self._node}'s final read at {format_seconds(self._final.start)} lacks {self._value}: "
        travel_ns = sum((hop.ended_ns or self._record.end_ns) - hop.sent_ns for hop in path)
        if travel_ns > slow.sent_ns - since_ns:
            return LossExplanation(
                f"{story}{self._add_clause}, and the network's latency kept it from arriving in time", path
            )
        story += f"{slow.origin} had it from {format_seconds(since_ns)}, "
        link = (slow.origin, slow.dest)
        before = self._carriers[: self._carriers.index(slow)]
        dropped = [
            message for message in before if message.dropped and (message.origin, message.dest) == link
        ]
        if dropped:
            story += f"sent it to {slow.dest} {_DROP_PHRASES[dropped[-1].fate]}, and again"
        else:
            story += f"but sent it to {slow.dest}"
        story += f" only at {format_seconds(slow.sent_ns)}"
        if slow.sent_ns >= self._record.final_ns:
            story += ", once the final reads had begun"
        else:
            story += ", too late for that read"
        return LossExplanation(story, [*dropped[-1:], *path], [(slow.origin, since_ns)])

    def _explain_dropped(self, to_node: Sequence[Message]) -> LossExplanation:
        """Returns the explanation, with its messages, for a value whose every message to the node was
        dropped.
        """
        senders = list(dict.fromkeys(message.origin for message in to_node))
        first, last = to_node[0], to_node[-1]
        when = f"at {format_seconds(first.sent_ns)}"
        if format_seconds(last.sent_ns) != format_seconds(first.sent_ns):
            when = f"from {format_seconds(first.sent_ns)} to {format_seconds(last.sent_ns)}"
        how_often = "once each" if len(to_node) == len(senders) > 1 else format_times(len(to_node))
        story = (
            f"{self._node} never got {self._value}: {format_list(senders)} sent it {how_often}, {when}, "
            f"{_DROP_PHRASES[last.fate]}, and never again"
        )
        messages: list[Message] = []
        for sender in senders:
            messages += _find_path(self._carriers, sender)
        return LossExplanation(story, [*messages, *to_node])

    def _describe_unsent(self) -> str:
        """Says how far a value came that nobody sent to the node."""
        took = self._add_clause
        add = self._adds[0]
        timely = [message for message in self._carriers if not self._is_late(message)]
        reached = sorted({message.dest for message in timely if message.fate == ARRIVED} - {add.member})
        if dropped := next((message for message in timely if message.dropped), None):
            rest = f"only {format_list(reached)} got it" if reached else "no other node got it"
            if len(timely) < len(self._carriers):
                rest += " in time"
            return (
                f"{took}, {dropped.origin} sent it to {dropped.dest} {_DROP_PHRASES[dropped.fate]}, "
                f"and {rest}"
            )
        if late := next(
            (message for message in self._carriers if message.dest not in (*reached, add.member)), None
        ):
            sent = f"{late.origin} sent it to {late.dest} at {format_seconds(late.sent_ns)}"
            return f"{took}, and it was still spreading when the final reads began: {sent}"
        if not reached:
            return self._describe_never_left()
        if any(recipient in self._record.options.nodes for recipient in reached):
            return f"{took} and it reached {format_list(reached)}, but nobody passed it on from there"
        return f"{took} and sent it to {format_list(reached)}, but {self._node} never read it from there"

    def _describe_never_left(self) -> str:
        """Describes a value that stayed at the node which took it."""
        took = self._add_clause
        add = self._adds[0]
        nodes = self._record.options.nodes
        killed_ns = self._record.last_kill_ns(add.member)
        if killed_ns is not None and killed_ns > add.start:
            took += f", was killed at {format_seconds(killed_ns)}"
        messages = self._record.journal.messages
        if any(message.origin == add.member and message.dest in nodes for message in messages):
            return f"{took}, and none of its messages to other nodes has that number"
        return f"{took}, and no message to another node contained it"


def _find_path(carriers: Sequence[Message], node: str) -> list[Message]:
    """Returns the chain of messages by which the value first came to a node."""
    path: list[Message] = []
    for _ in carriers:
        before_ns = path[0].sent_ns if path else None
        arrival = next(
            (message for message in carriers if message.dest == node and message.fate == ARRIVED), None
        )
        if arrival is None or (before_ns is not None and arrival.sent_ns >= before_ns):
            break
        path.insert(0, arrival)
        node = arrival.origin
    return path
