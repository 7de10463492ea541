"""The store in the simulator. The invariants use only what clients saw, not the store's own merge."""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from random import Random
from typing import Any, NamedTuple

from msgspec.structs import replace

from faultlab.runtime.hosted.protocol import Message
from faultlab.sim.hosted.clients import Client
from faultlab.sim.hosted.observer import FinalState, Observer, Reply
from faultlab.sim.hosted.options import ClientOptions, Options
from faultlab.sim.hosted.run import HostedCase, Simulated, formatter_of
from faultlab.sim.loop import MS

from .messages import HandedOff, Ping, Put, Repair, Row, Settings
from .protocol import preference_list
from .system import SYSTEM

MARKS = {
    "stale read": "A read missed an acknowledged write, as the settings allow.",
    "read went back": "A read returned less than an earlier one, as the settings allow.",
    "read went back despite background repair": "The same with overlapping quorums and background repair.",
    "write lost to a clock": "A write got a lower timestamp than one acknowledged before it began.",
    "siblings": "A read returned concurrent values.",
    "substitute": "A member took a write for an unreachable owner.",
    "hint delivered": "An owner confirmed a hint.",
    "anti-entropy": "Merkle trees found records that differ.",
    "power lost by all": "No member had power, at the same moment.",
}
_KEYS = (b"a", b"a", b"a", b"b", b"c", b"d")


class User(Client):
    """A client that reads, writes and deletes at random or, with vector clocks, reads a key and then updates
    it.
    """

    def draw(self, rng: Random, number: int, last: Reply | None) -> list[bytes]:
        """Returns a random GET, SET or DEL or, with vector clocks, an MVGET or the MVSET that follows it."""
        # Some keys are used only briefly, so that later writes do not hide a loss.
        key, value = rng.choice((*_KEYS, *[b"k%d" % (number // 8)] * 3)), b"v%d" % number
        if self.settings.versions == "lastWriterWins":
            return rng.choices(([b"GET", key], [b"SET", key, value], [b"DEL", key]), (12, 4, 1))[0]
        if last is not None and last.request[0] == b"MVGET" and rng.random() < 0.5:
            return [b"MVSET", last.request[1], last.result[0], value]
        return [b"MVGET", key]


class KeyKnowledge(NamedTuple):
    """Knowledge of a key: its latest timestamp (last-writer-wins), or its values (vector clocks)."""

    timestamp: int = 0
    values: frozenset[bytes] = frozenset()

    def merge(self, other: KeyKnowledge) -> KeyKnowledge:
        """Returns the later of the two timestamps with the union of the values."""
        return KeyKnowledge(max(self.timestamp, other.timestamp), self.values | other.values)


class Invariants(Observer):
    """Checks what the run's settings guarantee, and marks the anomalies that they allow.

    - Reads show acknowledged writes, if W+R>N and quorums are not sloppy.
    - Reads never go back, if 2R>N, read repair is blocking and quorums are not sloppy.
    - Acknowledged writes survive until they are replaced, under all settings.
    - The copies converge, if anti-entropy is on.
    """

    def configured(self, settings: Settings, rules: Mapping[str, str]) -> None:
        """Works out from the quorums whether reads must overlap writes and each other."""
        del rules
        self._settings = settings
        needed = settings.copies - settings.read_quorum
        self._reads_meet_writes = not settings.sloppy and settings.write_quorum > needed
        self._reads_meet_reads = not settings.sloppy and settings.read_quorum > needed
        self._written: dict[bytes, KeyKnowledge] = defaultdict(KeyKnowledge)
        self._read: dict[bytes, KeyKnowledge] = defaultdict(KeyKnowledge)
        self._last_read: dict[int, Iterable[bytes]] = {}
        self._replaced: set[bytes] = set()
        self._deletes: set[int] = set()

    def on_receive(self, member: str, message: Message) -> None:
        """Marks a write to a substitute, a delivered hint or a repair as a situation reached."""
        match message:
            case Put(owner=owner) if owner != member:
                self.reached("substitute")
            case HandedOff():
                self.reached("hint delivered")
            case Repair(records=records) if records:
                self.reached("anti-entropy")

    def requested(self, client: int, request: list[bytes]) -> Any:
        """Returns what has been written and read of the key so far, and records what an MVSET replaces."""
        if request[0] == b"MVSET":
            self._replaced.update(self._last_read.get(client, ()))
        return self._written[request[1]], self._read[request[1]]

    def replied(self, reply: Reply) -> None:
        """Checks a read, and adds the read or acknowledged write to what is known of its key."""
        command, key, *args = reply.request
        values = reply.result[1] if command == b"MVGET" else args[1:]
        observed = KeyKnowledge(reply.version or 0, frozenset(values))
        if command.endswith(b"GET"):
            self._check_read(reply, key, observed)
            self._read[key] = self._read[key].merge(observed)
            if not reply.late:
                self._last_read[reply.client] = values
            return
        if observed.timestamp < reply.remembered[0].timestamp:
            self.reached("write lost to a clock")
        if command == b"DEL":
            self._deletes.add(observed.timestamp)
        self._written[key] = self._written[key].merge(observed)

    def calm(self, states: Mapping[str, FinalState]) -> None:
        """Reports a violation if a key's owners have lost a write, or differ despite anti-entropy."""
        for key, written in self._written.items():
            owners = preference_list(key, tuple(self.members))[: self._settings.copies]
            copies = [states[owner].table.get((owner, key), Row()).record for owner in owners]
            values: set[bytes] = set()
            for copy in copies:
                values.update(copy.values)
            stored = KeyKnowledge(max(copy.timestamp for copy in copies), frozenset(values))
            if lost := self._describe_missing(written, stored):
                self.violated("", f"durability: no owner of {key.decode()} has {lost}")
            elif self._settings.anti_entropy_ms and copies.count(copies[0]) < len(copies):
                self.violated("", f"convergence: {', '.join(owners)} end with different {key.decode()}")

    def _check_read(self, reply: Reply, key: bytes, observed: KeyKnowledge) -> None:
        """Marks a read that is stale or goes back, and reports a violation if the settings rule that out."""
        written, read = reply.remembered
        repair = self._settings.read_repair
        subject = f"a read of {key.decode()} at {reply.member}"
        if len(observed.values) > 1:
            self.reached("siblings")
        if missing := self._describe_missing(written, observed):
            if self._reads_meet_writes:
                self.violated(reply.member, f"fresh reads: {subject} misses {missing}")
            self.reached("stale read")
        elif missing := self._describe_missing(read, observed):
            if self._reads_meet_reads and repair == "blocking":
                self.violated(reply.member, f"monotonic reads: {subject} no longer shows {missing}")
            if self._reads_meet_reads and self._reads_meet_writes and repair == "background":
                self.reached("read went back despite background repair")
            self.reached("read went back")

    def _describe_missing(self, expected: KeyKnowledge, observed: KeyKnowledge) -> str:
        """Describes a write that is expected but was not observed, or returns "" if none is missing."""
        if observed.timestamp < expected.timestamp:
            kind = "delete" if expected.timestamp in self._deletes else "write"
            return f"the {kind} with timestamp {expected.timestamp}"
        lost = expected.values - observed.values - self._replaced
        return f"{min(lost).decode()}, which no writer replaced" if lost else ""


def _adjust_options(rng: Random, options: Options) -> Options:
    """Adds clock jumps, and sharpens some seeds for two races that are otherwise rare."""
    race = rng.random()
    if race < 0.3:  # Reads meet writes that have reached a single copy.
        network = replace(options.network, delay_ns=MS, loss=0.4, reorder=0.3)
        clients = ClientOptions(count=16, operations=600, pause_ns=MS, timeout_ns=20 * MS)
        options = replace(options, network=network, clients=clients, disk_ns=MS // 5, chaos_ns=600 * MS)
    elif race < 0.4:  # The power fails while all copies are still being written.
        options = replace(options, disk_ns=50 * MS, faults=options.faults | {"powerAll": 6.0})
    # Long enough for each member to compare its tree with every other's.
    quiet_ms = len(options.names) * options.settings["antiEntropyMs"] + 3 * options.settings["timeoutMs"]
    return replace(options, faults=options.faults | {"jump": 1.0}, quiet_ns=quiet_ms * MS)


class LeaderlessCase(HostedCase, frozen=True, kw_only=True, rename="camel", forbid_unknown_fields=True):
    """A reproducible run of the store."""

    simulated = Simulated(
        SYSTEM,
        Invariants,
        MARKS,
        roles={"node": (3, 4, 5)},
        client=User,
        settings={
            "writeQuorum": (1, 2, 2, 2, 3),
            "readQuorum": (1, 2, 2, 2, 3),
            "versions": ("lastWriterWins", "vectorClocks"),
            "readRepair": ("blocking", "blocking", "background", "background", "none"),
            "sloppy": (False, False, True),
            "hints": (False, True, True),
            "antiEntropyMs": (0, 200),
            "tombstonesMs": (86_400_000,),  # Longer than any clock jump.
            "timeoutMs": (200,),
        },
        adjust=_adjust_options,
    )
    formatter = formatter_of(SYSTEM, {"node": "follower"}, routine=Ping)


SIMULATION = LeaderlessCase.simulation()
