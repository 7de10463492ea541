"""The store in the simulator. The invariants compare what clients saw with what the sites hold in the end."""

from collections import Counter, defaultdict
from collections.abc import Mapping
from random import Random
from typing import Any

from msgspec.structs import replace

from faultlab.runtime.hosted.protocol import Message, Ready, Request
from faultlab.sim.hosted.clients import Client
from faultlab.sim.hosted.observer import FinalState, Observer, Reply
from faultlab.sim.hosted.options import Options
from faultlab.sim.hosted.run import HostedCase, Simulated, formatter_of
from faultlab.sim.loop import MS

from .datatypes import Item
from .messages import Applied, Batch, Register, Settings
from .system import SYSTEM

MARKS = {
    "conflict": "A write arrived at a site that had written the same key meanwhile.",
    "increment lost": "A counter ended below its acknowledged increments, as last-writer-wins allows.",
    "siblings": "A read returned concurrent values.",
    "add beat remove": "An element stayed although a site removed it after it was last added elsewhere.",
    "effect before cause": "A site showed a write without one that preceded it, as asItComes allows.",
    "arrived before its cause": "With causal delivery, a write had to be held back.",
    "sent again": "A site received a write that it had already applied.",
    "power lost by all": "No member had power, at the same moment.",
}

Fact = tuple[bytes, bytes | int]
"""A key with an element of its list, or with a version of its value."""


class User(Client):
    """A client that uses each data type that the store's conflict setting offers."""

    def draw(self, rng: Random, number: int, last: Reply | None) -> list[bytes]:
        """Returns a random request among those that the store's conflict setting supports."""
        # Some keys are used only briefly, so that later writes do not hide a loss.
        key, value = rng.choice((b"a", b"b", b"d", b"k%d" % (number // 8))), b"v%d" % number
        if self.settings.conflicts == "keepBoth":
            if last is not None and last.request[0] == b"MVGET" and rng.random() < 0.7:
                return [b"MVSET", last.request[1], last.result[0], value]
            return [b"MVGET", key]
        requests = [[b"GET", key], [b"GET", key], [b"SET", key, value], [b"INCR", b"counter"]]
        if self.settings.conflicts == "merge":
            requests += [[b"RPUSH", b"list-" + key, value], [b"LRANGE", b"list-" + key, b"0", b"-1"]] * 2
            element = b"e%d" % (number // 12)
            requests += [[b"SADD", b"set", element], [b"SREM", b"set", element]]
        return [b"DEL", key] if rng.random() < 0.03 else rng.choice(requests)


class Invariants(Observer):
    """Checks what the run's settings guarantee, and marks the anomalies that they allow.

    - The sites converge.
    - A site never shows less than it has shown or acknowledged.
    - Acknowledged writes survive, unless they are replaced or lose a conflict.
    - With causal delivery, a site that shows a write also shows its causes.
    """

    def configured(self, settings: Settings, rules: Mapping[str, str]) -> None:
        """Stores the settings, and starts empty records of what the sites show and the clients request."""
        del rules
        self._settings = settings
        self._shown: dict[str, frozenset[Fact]] = dict.fromkeys(self.members, frozenset())
        """What each site has shown or acknowledged to clients."""
        self._implied = dict(self._shown)
        """What each site has shown, together with all its causes."""
        self._causes: dict[bytes, frozenset[Fact]] = {}
        self._applied: dict[str, dict[str, int]] = defaultdict(dict)
        self._positions: dict[str, dict[str, int]] = defaultdict(dict)
        self._last_read: dict[int, list[bytes]] = {}
        self._replaced: set[bytes] = set()
        self._requested: Counter[tuple[bytes, ...]] = Counter()
        self._acknowledged: list[Reply] = []

    def on_receive(self, member: str, message: Message) -> None:
        """Records the causes of a client's write, and marks a batch that is repeated or comes too early."""
        match message:
            case Request(command="SET" | "MVSET" | "RPUSH", args=args):
                self._causes[args[-1]] = self._implied[member]
            case Batch(sender, _, stream, [first, *_]):
                if first.version.timestamp <= self._positions[member].get(f"{sender}/{stream}", 0):
                    self.reached("sent again")
                elif self._settings.delivery == "causal" and any(
                    timestamp > self._applied[member].get(site, 0) for site, timestamp in first.after.items()
                ):
                    self.reached("arrived before its cause")

    def on_send(self, member: str, ready: Ready) -> None:
        """Records how far a site has applied the others' writes, and marks a conflict that it reports."""
        if durable := ready.state:
            self._applied[member], self._positions[member] = durable.applied, durable.positions  # type: ignore[attr-defined]
        if any(event.type == "Conflicts" for event in ready.events):
            self.reached("conflict")

    def requested(self, client: int, request: list[bytes]) -> Any:
        """Counts a request, and returns what each site has shown and implied so far, to check the reply."""
        if request[0] == b"MVSET":
            self._replaced.update(self._last_read[client])
        self._requested[tuple(request)] += 1
        return dict(self._shown), dict(self._implied)

    def replied(self, reply: Reply) -> None:
        """Checks a read or records an acknowledged write, and adds it to what the site has shown."""
        command, key, *args = reply.request
        values = args[-1:]
        if command in (b"GET", b"MVGET", b"LRANGE"):
            values = reply.result[1] if command == b"MVGET" else reply.result
            values = [reply.result] if command == b"GET" else values
            self._check_read(reply, values)
        else:
            self._acknowledged.append(reply)
        if command in (b"INCR", b"SADD", b"SREM"):
            return
        is_list = command in (b"RPUSH", b"LRANGE")
        facts = frozenset((key, fact) for fact in (values if is_list else [reply.version or 0]))
        self._shown[reply.member] |= facts
        self._implied[reply.member] |= facts.union(*(self._causes.get(value, ()) for value in values))

    def _check_read(self, reply: Reply, values: list[bytes]) -> None:
        """Reports a read that misses what its site has shown or, with causal delivery, a cause of that."""
        command, key = reply.request[:2]
        if command == b"MVGET":
            if len(values) > 1:
                self.reached("siblings")
            if not reply.late:
                self._last_read[reply.client] = values

        def describe_missing(facts: frozenset[Fact]) -> str:
            lacks: list[str] = []
            for fact_key, fact in facts:
                if fact_key != key:
                    continue
                is_missing = fact > (reply.version or 0) if isinstance(fact, int) else fact not in values
                if is_missing:
                    lacks.append(repr(fact))
            return f"a read of {key.decode()} at {reply.member} misses {min(lacks)}" if lacks else ""

        exposed, implied = (by_site[reply.member] for by_site in reply.remembered)
        if problem := describe_missing(exposed):
            self.violated(reply.member, f"monotonic site: {problem}, which the site had shown before")
        elif problem := describe_missing(implied.union(*(self._causes.get(value, ()) for value in values))):
            if self._settings.delivery == "causal":
                self.violated(reply.member, f"causality: {problem}, a cause of what the site has shown")
            self.reached("effect before cause")

    def calm(self, states: Mapping[str, FinalState]) -> None:
        """Reports a violation if the sites differ at the end, or an acknowledged write left no trace."""
        copies: dict[str, dict[Any, Register]] = {}
        for site, state in states.items():
            copies[site] = {name: row for name, row in state.table.items() if isinstance(row, Register)}
        (first, rows), *others = copies.items()
        for site, theirs in others:
            if differing := [name[1] for name in rows | theirs if rows.get(name) != theirs.get(name)]:
                self.violated("", f"convergence: {first} and {site} differ in {min(differing).decode()}")
                return
        items: dict[bytes, Item] = defaultdict(lambda: Item(self._settings))
        for (type_, key, register_id), register in rows.items():
            items[key].put(type_, register_id, register)
        self._check_counter(items[b"counter"])
        for reply in self._acknowledged:
            if self._is_lost(reply, items[reply.request[1]]):
                self.violated("", f"durability: {b' '.join(reply.request).decode()} left no trace")
                return

    def _check_counter(self, item: Item) -> None:
        """Reports a counter above the increments requested or, with `merge`, below those acknowledged."""
        result: Any = item.read("GET", [])[0]
        total = int(result or 0)
        acknowledged = sum(reply.request[0] == b"INCR" for reply in self._acknowledged)
        if total > self._requested[b"INCR", b"counter"]:
            self.violated("", f"durability: the counter is {total}, which is more than was requested")
        elif total < acknowledged and self._settings.conflicts == "merge":
            self.violated(
                "", f"durability: the counter is {total} after {acknowledged} acknowledged increments"
            )
        elif total < acknowledged:
            self.reached("increment lost")

    def _is_lost(self, write: Reply, item: Item) -> bool:
        """Returns whether the final item lacks an acknowledged write that nothing replaced or removed."""
        command = write.request[0]
        key = write.request[1]
        value = write.request[-1]
        stored: Any
        match command:
            case b"RPUSH":
                stored = item.read("LRANGE", [b"0", b"-1"])[0]
                return value not in stored
            case b"MVSET":
                stored = item.read("MVGET", [])[0]
                deleted = self._requested[b"DEL", key] > 0
                return value not in stored[1] and value not in self._replaced and not deleted
            case b"SADD":
                stored = item.read("SMEMBERS", [])[0]
                return value not in stored and not self._requested[b"SREM", key, value]
            case b"SREM":
                versions = item.register("set", value).versions
                if versions and versions[-1].value is None and versions[0].value is not None:
                    self.reached("add beat remove")
                return not versions
            case b"SET" | b"DEL":
                return (item.read("GET", [])[1] or 0) < int(write.version)
        return False


def _adjust_options(rng: Random, options: Options) -> Options:
    """Adds clock jumps, and sometimes a power cut while a slow disk is still writing."""
    if rng.random() < 0.1:
        options = replace(options, disk_ns=50 * MS, faults=options.faults | {"powerAll": 6.0})
    # Longer than a site waits before it sends a batch again.
    return replace(options, faults=options.faults | {"jump": 1.0}, quiet_ns=2500 * MS)


class MultiLeaderCase(HostedCase, frozen=True, kw_only=True, rename="camel", forbid_unknown_fields=True):
    """A reproducible run of the store."""

    simulated = Simulated(
        SYSTEM,
        Invariants,
        MARKS,
        roles={"site": (2, 3, 3)},
        client=User,
        settings={
            "conflicts": ("lastWriterWins", "keepBoth", "merge", "merge"),
            "delivery": ("causal", "asItComes"),
        },
        adjust=_adjust_options,
    )
    formatter = formatter_of(SYSTEM, {"site": "leader"}, routine=Applied)


SIMULATION = MultiLeaderCase.simulation()
