"""Three replicas of the leaderless store, and three sites of the multi-leader store."""

from collections.abc import Callable
from random import Random
from typing import Any, Final

from faultlab.runtime.hosted.protocol import Answer, Message, Ready
from faultlab.systems.leaderless import messages as leaderless
from faultlab.systems.leaderless.system import SYSTEM as LEADERLESS
from faultlab.systems.leaderless.versions import Record
from faultlab.systems.multileader.messages import Batch
from faultlab.systems.multileader.system import SYSTEM as MULTILEADER
from faultlab.text import join_names, pluralize
from faultlab_course.run import Member

from .harness import Disaster, Invariant, Move
from .hosted import CLIENT, HostedHarness

_NAMES: Final = ("A", "B", "C")
_KEY: Final = "x"
_VALUES: Final = ("red", "blue", "pink", "gray", "teal", "gold")
"""The values are not in alphabetical order, so that comparing them cannot replace comparing times."""
_FRESH_READS: Final = Invariant(
    "fresh reads", "A read sees every write that was acknowledged before it began."
)
_AVAILABLE: Final = Invariant("liveness", "A read is answered while a quorum of replicas can be reached.")
_CONVERGENCE: Final = Invariant(
    "convergence", "Replicas that have received the same writes hold the same value."
)
_LAST_WRITER: Final = Invariant("last writer wins", "The write that stays is one with the highest timestamp.")
_CAUSALITY: Final = Invariant("causal order", "A site shows a post only with all that its author had seen.")
_DELIVERY: Final = Invariant("liveness", "Once all messages have arrived, every site shows every post.")


class _ReplicaHarness(HostedHarness):
    """One key. Nothing repairs a copy in the background, which would hide mistakes."""

    def __init__(self, forget: Callable[[], None], write_quorum: int) -> None:
        settings = {"write_quorum": write_quorum, "read_repair": "none", "hints": False, "anti_entropy_ms": 0}
        super().__init__(forget, LEADERLESS, {"node": _NAMES}, settings)

    def copy(self, name: str) -> Record:
        """Returns the record that a replica holds for the harness's only key."""
        record: Record = self.running[name].read(_KEY.encode())
        return record

    def format_label(self, message: Message) -> str:
        """Returns the text on a message's arrow: `read`, `stored`, or the record that the message carries."""
        match message:
            case leaderless.Put(record=record):
                return f"store {_format_record(record)}"
            case leaderless.Got(record=record):
                return _format_record(record)
            case leaderless.Get():
                return "read"
        return "stored"

    def describe_members(self) -> list[Member]:
        """Returns each replica with its copy of the key as the caption, and the client."""
        replicas = [
            Member(name=name, role="replica", caption=_format_record(self.copy(name))[:16]) for name in _NAMES
        ]
        return [*replicas, Member(name=CLIENT, role="client")]


class QuorumReads(_ReplicaHarness):
    """N = 3, W = 2, R = 2, with clocks that agree."""

    seeds = 120
    opening = "Three replicas hold x. A write needs two of them, and so does a read."

    def __init__(self, forget: Callable[[], None]) -> None:
        super().__init__(forget, write_quorum=2)
        self._written: dict[int, str] = {0: "nothing"}
        """The written values by timestamp."""
        self._acknowledged = 0
        self._writes: dict[str, int] = {}
        self._reads: dict[str, tuple[str, int]] = {}
        """Maps each open read to its coordinator and the latest write that was acknowledged when it began."""

    @classmethod
    def schedule(cls, rng: Random) -> list[Move]:
        """Returns random writes, deletes and reads, each delivered to one or two of the other replicas."""
        moves: list[Move] = []
        for kind in rng.choices(("SET", "DEL", "GET"), (4, 1, 4), k=len(_VALUES)):
            coordinator, other, third = rng.sample(_NAMES, 3)
            moves += [Move(kind, coordinator), Move("deliver", coordinator, other)]
            if rng.random() < 0.2:
                moves.append(Move("deliver", coordinator, third))
        return moves

    def play(self, move: Move) -> None:
        """Begins a client's read, write or delete, or exchanges a coordinator's latest waiting message."""
        if move.kind == "deliver":
            if waiting := self.list_waiting(move.member, move.other):
                self.exchange(waiting[-1])
        elif move.kind == "GET":
            self._read(move.member)
        else:
            client = self.make_client()
            self.clock_us = self.clock_us + 1
            value = [_VALUES[self.clock_us - 1]] if move.kind == "SET" else []
            self._writes[client] = self.clock_us
            self._written[self.clock_us] = value[0] if value else "deleted"
            request_text = f"set x to {value[0]}" if value else "delete x"
            self.add_arrow(CLIENT, move.member, request_text)
            self.request(client, move.member, move.kind, _KEY, *value)
            self.end_step(f"At time {self.clock_us} the client asks {move.member} to {request_text}.")

    def finish(self) -> None:
        """Makes two last reads that each reach two replicas, and raises Disaster if either gets no answer."""
        self.in_flight.clear()
        self._reads.clear()
        for coordinator, other in (("A", "B"), ("C", "A")):
            self._read(coordinator)
            self.exchange(self.list_waiting(coordinator, other)[-1])
            if self._reads:
                description = f"{coordinator} has its own reply and {other}'s, but the client gets no answer."
                raise Disaster(_AVAILABLE, description, coordinator)

    def on_answer(self, answer: Answer) -> None:
        """Records an acknowledged write, or reports a violation if a read returns a stale value."""
        if answer.to in self._writes:
            self._acknowledged = max(self._acknowledged, self._writes[answer.to])
            self.add_arrow(answer.sender, CLIENT, "OK")
            self.add_consequence("The write is acknowledged.")
            return
        coordinator, required = self._reads.pop(answer.to)
        value_read = "nothing" if answer.result is None else answer.result.decode(errors="replace")[:20]
        self.add_arrow(answer.sender, CLIENT, value_read)
        self.add_consequence(f"The client reads {value_read}.")
        allowed = [value for timestamp, value in self._written.items() if timestamp >= required]
        if value_read not in [value.replace("deleted", "nothing") for value in allowed]:
            description = (
                f"The client reads {value_read}, though it had been told that x is {self._written[required]}."
            )
            self.report_violation(_FRESH_READS, description, coordinator)

    def _read(self, coordinator: str) -> None:
        """Begins a read at the coordinator, and records the latest write that was acknowledged before it."""
        client = self.make_client()
        self._reads[client] = coordinator, self._acknowledged
        self.add_arrow(CLIENT, coordinator, "read x")
        self.request(client, coordinator, "GET", _KEY)
        self.end_step(f"The client asks {coordinator} for x. The first reply is {coordinator}'s own copy.")


class Convergence(_ReplicaHarness):
    """W = 1, with coarse clocks that disagree. Each of them only moves forward."""

    seeds = 150
    opening = "Three replicas hold x. Each takes writes, and stamps them by its own clock."

    def __init__(self, forget: Callable[[], None]) -> None:
        super().__init__(forget, write_quorum=1)
        self._clocks = dict.fromkeys(_NAMES, 0)
        self._writes: list[tuple[int, bytes]] = []

    @classmethod
    def schedule(cls, rng: Random) -> list[Move]:
        """Returns two to four writes at random replicas, each followed by up to two deliveries."""
        moves: list[Move] = []
        for _ in range(rng.randint(2, 4)):
            moves.append(Move("write", rng.choice(_NAMES), number=rng.randint(1, 2)))
            for _ in range(rng.randrange(3)):
                sender, to = rng.sample(_NAMES, 2)
                moves.append(Move("deliver", sender, to))
        return moves

    def play(self, move: Move) -> None:
        """Writes at a replica after advancing its clock, or exchanges its latest waiting message."""
        if move.kind == "write":
            self._clocks[move.member] += move.number
            self.clock_us, value = self._clocks[move.member], _VALUES[len(self._writes)]
            self._writes.append((self.clock_us, value.encode()))
            self.add_arrow(CLIENT, move.member, f"set x to {value}")
            self.request(self.make_client(), move.member, "SET", _KEY, value)
            self.end_step(
                f"The client sets x to {value} at {move.member}, whose clock shows {self.clock_us}."
            )
        elif waiting := self.list_waiting(move.member, move.other):
            self.exchange(waiting[-1])

    def send(self, message: Message) -> None:
        """Sends a message unless it is the confirmation of a write."""
        if not isinstance(message, leaderless.Stored):  # With W = 1 nobody waits for it.
            super().send(message)

    def finish(self) -> None:
        """Delivers all messages, and raises Disaster unless all replicas keep the same, latest write."""
        self.deliver_all()
        copies = {name: self.copy(name) for name in _NAMES}
        if len({tuple(copy.values) for copy in copies.values()}) > 1:
            held = join_names(f"{name} has {_format_record(copy)}" for name, copy in copies.items())
            raise Disaster(_CONVERGENCE, f"Every write has reached every replica, but {held}.", *_NAMES)
        if self._writes:
            latest = max(timestamp for timestamp, _ in self._writes)
            survivor = copies["A"].versions[-1]
            if survivor.timestamp != latest or (survivor.timestamp, survivor.value) not in self._writes:
                description = (
                    f"All replicas keep {_format_record(copies['A'])}, but the last write was at {latest}."
                )
                raise Disaster(_LAST_WRITER, description, *_NAMES)


class CausalDelivery(HostedHarness):
    """Each post is a key of its own. The keys travel in several streams, so posts can overtake each other."""

    seeds = 120
    opening = "Three sites take posts, and send them to each other in the background."

    def __init__(self, forget: Callable[[], None]) -> None:
        super().__init__(forget, MULTILEADER, {"site": _NAMES}, {"delivery": "causal"})
        self._causes: dict[int, set[int]] = {}
        """Maps each post to the posts that its site showed when it was written."""
        self._visible: dict[str, set[int]] = {name: set() for name in _NAMES}

    @classmethod
    def schedule(cls, rng: Random) -> list[Move]:
        """Returns five posts at random sites, each followed by up to three deliveries."""
        moves: list[Move] = []
        for _ in range(5):
            author = rng.choice(_NAMES)
            # A site's clock may be far ahead of the others', so that a timestamp alone says little.
            moves.append(Move("post", author, number=rng.choice((0, 0, 100))))
            for _ in range(rng.randrange(4)):
                sender = rng.choice((author, rng.choice(_NAMES)))
                moves.append(
                    Move(
                        "deliver",
                        sender,
                        rng.choice([name for name in _NAMES if name != sender]),
                        rng.randrange(2),
                    )
                )
        return moves

    def play(self, move: Move) -> None:
        """Writes a post that depends on all that its site shows, or delivers the oldest or newest batch."""
        if move.kind == "post":
            post = len(self._causes) + 1
            causes = set(self._visible[move.member])
            self._causes[post] = causes
            self.clock_us = move.number
            self.request(self.make_client(), move.member, "SET", str(post), "text")
            reading = f"reads {_format_posts(causes)} and " if causes else ""
            self.end_step(f"Somebody at {move.member} {reading}writes post {post}.")
        elif waiting := [
            message for message in self.list_waiting(move.member, move.other) if isinstance(message, Batch)
        ]:
            self.exchange(waiting[-1 if move.number else 0])

    def finish(self) -> None:
        """Delivers all messages, and raises Disaster if a site still lacks a post."""
        self.deliver_all()
        for name, visible in self._visible.items():
            if missing := self._causes.keys() - visible:
                raise Disaster(
                    _DELIVERY,
                    f"Nothing is on its way any more, but {name} lacks {_format_posts(missing)}.",
                    name,
                )

    def observe(self, name: str, ready: Ready) -> None:
        """Records the posts that a site shows, and reports a violation if a new post lacks a cause."""
        del ready
        visible = {int(key) for key, stored in self.running[name].items.items() if stored.registers}
        for post in sorted(visible - self._visible[name]):
            if missing := self._causes[post] - visible:
                description = (
                    f"{name} shows post {post} without {_format_posts(missing)}, which its author had read."
                )
                self.report_violation(_CAUSALITY, description, name)
        self._visible[name] = visible

    def format_label(self, message: Any) -> str:
        """Returns the text on a message's arrow: the posts of a batch, or else `applied`."""
        return (
            _format_posts({int(write.key) for write in message.writes})
            if isinstance(message, Batch)
            else "applied"
        )

    def describe_members(self) -> list[Member]:
        """Returns each site with the posts that it shows as the caption."""
        return [
            Member(
                name=name, role="site", caption=f"shows {' '.join(map(str, sorted(visible))) or 'nothing'}"
            )
            for name, visible in self._visible.items()
        ]


def _format_record(record: Record) -> str:
    """Returns a record's last value and its timestamp, such as `deleted @3`, or `nothing` if empty."""
    if not record.versions:
        return "nothing"
    value = record.versions[-1].value
    return f"{'deleted' if value is None else repr(value[:20])[2:-1]} @{record.timestamp}"


def _format_posts(posts: set[int]) -> str:
    """Returns the numbers of the posts as a phrase, such as `posts 1 and 2`."""
    return f"{pluralize(len(posts), 'post')} {join_names(sorted(posts))}"
