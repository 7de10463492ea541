"""Values, counters, sets and lists that converge (Shapiro et al., "Conflict-free Replicated Data Types").

Each is made of multi-value registers, and a command writes one of them:

| type | one register for | a read returns |
|---|---|---|
| value | the whole value | the latest version, or all of them with `keepBoth` |
| counter | each site, with the sum of its increments | their total |
| set | each element | those with a version that is no tombstone, so an add beats a concurrent remove |
| list | each append | the elements by timestamp |

The last three need `merge`. Otherwise an increment reads and writes a value, and conflicts like any other.
"""

import re
from dataclasses import dataclass, field
from typing import NamedTuple

import msgspec

from faultlab.runtime.resp.encoder import Result

from .messages import Clock, DataType, Register, Settings, Version, Write

MAX_SIBLINGS = 100
MAX_ELEMENTS = 10_000
READS = ("GET", "MVGET", "SMEMBERS", "LRANGE")
_COLLECTIONS: dict[str, DataType] = {
    **dict.fromkeys(("SADD", "SREM", "SMEMBERS"), "set"),
    **dict.fromkeys(("RPUSH", "LRANGE"), "list"),
}


class CommandRefused(Exception):
    """The command changed nothing. The text is the error reply."""


class Change(NamedTuple):
    """What a command writes, and its reply."""

    type: DataType
    register_id: bytes
    value: bytes | None
    replaces: Clock
    result: Result


def join_clocks(first: Clock, second: Clock) -> Clock:
    """Returns the clock that covers what either covers: for each site, the later timestamp."""
    return first | {site: max(timestamp, first.get(site, 0)) for site, timestamp in second.items()}


def covers(clock: Clock, version: Version) -> bool:
    """Returns whether the version is among the writes that the clock covers."""
    return version.timestamp <= clock.get(version.site, 0)


def compute_clock(register: Register) -> Clock:
    """Returns the clock of all writes that a register has seen, current or replaced."""
    return join_clocks(register.replaced, {version.site: version.timestamp for version in register.versions})


def merge_write(register: Register, write: Write) -> Register:
    """Returns the register with the write's version, and without the versions that any write has replaced.

    Neither the order of writes nor a repeated one changes the result. That is why sites converge.
    """
    replaced = join_clocks(register.replaced, write.replaces)
    versions = sorted({*register.versions, write.version})
    return Register(tuple(version for version in versions if not covers(replaced, version)), replaced)


@dataclass
class Item:
    """All registers of one key."""

    settings: Settings
    registers: dict[DataType, dict[bytes, Register]] = field(default_factory=dict)
    seen: Clock = field(default_factory=dict)  # The writes to any of the registers.

    def register(self, type_: DataType, register_id: bytes = b"") -> Register:
        """Returns one register, which is empty if it was never written."""
        return self.registers.get(type_, {}).get(register_id) or Register()

    def put(self, type_: DataType, register_id: bytes, register: Register) -> None:
        """Replaces one register, and adds its writes to `seen`, the clock of the whole key."""
        self.registers.setdefault(type_, {})[register_id] = register
        self.seen = join_clocks(self.seen, compute_clock(register))

    def read(self, command: str, args: list[bytes]) -> tuple[Result, int | None]:
        """Returns the reply to a read command and, for a plain value, its version, which is otherwise None.

        Raises `CommandRefused` if the command does not fit the key's type, or has a bad argument.
        """
        match self._resolve_type(command):
            case "counter":
                return b"%d" % self._sum_counter(), None
            case "set":
                return [*self._list_elements("set")], None
            case "list":
                start, stop = map(_parse_integer, args)
                end = None if stop == -1 else stop + 1  # As in Redis, `stop` is included and -1 is the last.
                return [*self._list_elements("list")[start:end]], None
        register = self.register("value")
        values = self._list_values()
        version = register.versions[-1].timestamp if register.versions else None
        if command == "MVGET":
            context = msgspec.json.encode(compute_clock(register)) if version else b""
            return [context, [*values]], version
        latest = values[-1] if values else None
        return latest, version

    def plan_change(self, command: str, args: list[bytes], site: str, timestamp: int) -> Change:
        """Returns the write of one register that a command makes, and its reply, without applying it.

        Raises `CommandRefused` if the command does not fit the key, has a bad argument or exceeds a limit.
        """
        type_ = self._resolve_type(command)
        registers = self.registers.get(type_, {})
        register_id = b""
        value = args[-1] if args else None
        result: Result = 1 if command == "DEL" else "+OK"
        if command in ("INCR", "INCRBY"):
            step = _parse_integer(args[0]) if args else 1
            if type_ == "counter":
                # Each site writes only its own share, so concurrent increments cannot overwrite each other.
                register_id = site.encode()
                value = b"%d" % (self._get_site_share(register_id) + step)
                result = self._sum_counter() + step
            else:
                result = self._get_number() + step
                value = b"%d" % result
            _parse_integer(b"%d" % result)  # Refuses an overflow.
        elif type_ == "set":
            register_id = args[0]
            adds = command == "SADD"
            was_member = bool(_get_live_values(self.register(type_, register_id)))
            value = register_id if adds else None
            result = 0 if adds == was_member else 1  # How many elements the command added or removed.
        elif type_ == "list":
            register_id = timestamp.to_bytes(8)  # Unique, and sorts the same way at every site.
            result = len(registers) + 1
        if register_id not in registers and len(registers) >= MAX_ELEMENTS:
            raise CommandRefused(
                f"-ERR a {type_} has at most {MAX_ELEMENTS} elements, including removed ones"
            )
        if command == "MVSET":
            replaces = self._compute_replaced(_parse_context(args[0]))
        else:
            # A write replaces only what its site has seen, so a concurrent one survives it.
            replaces = compute_clock(self.register(type_, register_id))
        return Change(type_, register_id, value, replaces, result)

    def _compute_replaced(self, context: Clock) -> Clock:
        """Returns the clock of the versions that an MVSET replaces.

        With `keepBoth` those are only the versions that its client has read, and otherwise all. Raises
        `CommandRefused` if `MAX_SIBLINGS` would remain.
        """
        register = self.register("value")
        replaces = seen = compute_clock(register)
        if self.settings.conflicts == "keepBoth":
            replaces = {}
            for site, claimed in context.items():
                # At most what this site has seen, or else a wrong context would replace future writes.
                timestamp = min(claimed, seen.get(site, 0))
                if timestamp > 0:
                    replaces[site] = timestamp
        siblings = [version for version in register.versions if not covers(replaces, version)]
        if len(siblings) >= MAX_SIBLINGS:
            raise CommandRefused(f"-ERR the key has {MAX_SIBLINGS} siblings; write with MVGET's context")
        return replaces

    def _get_site_share(self, site: bytes) -> int:
        """Returns the sum of one site's increments of a counter."""
        versions = self.register("counter", site).versions
        return int(versions[-1].value or 0) if versions else 0

    def _get_number(self) -> int:
        """Returns a plain value as the number that an increment starts from, or 0 if there is none.

        Raises `CommandRefused` if the key has siblings, or its value is not an integer.
        """
        values = self._list_values()
        if len(values) > 1:
            raise CommandRefused(
                f"-CONFLICT the key has {len(values)} values; resolve them by MVGET and MVSET"
            )
        return _parse_integer(values[0]) if values else 0

    def _resolve_type(self, command: str) -> DataType:
        """Returns the type that a command works on, and raises `CommandRefused` if the key has another.

        A key keeps its type. If sites chose different ones at once, the first in the alphabet counts.
        """
        merges = self.settings.conflicts == "merge"
        actual = min(self.registers, default=None)
        required = _COLLECTIONS.get(command, "value")
        if required != "value" and not merges:
            raise CommandRefused(f"-ERR a {required} needs a store with conflicts: merge")
        if merges and (command in ("INCR", "INCRBY") or (command, actual) == ("GET", "counter")):
            required = "counter"
        if actual not in (None, required):
            raise CommandRefused(f"-WRONGTYPE the key holds a {actual}, and {command} needs a {required}")
        return required

    def _list_values(self) -> list[bytes]:
        """Returns all concurrent values with `keepBoth`, and otherwise the last writer's, unless deleted."""
        register = self.register("value")
        if self.settings.conflicts == "keepBoth":
            return _get_live_values(register)
        return _get_live_values(Register(register.versions[-1:]))  # The last writer wins.

    def _list_elements(self, type_: DataType) -> list[bytes]:
        """Returns the latest live value of each register of a data type, in order of register ID."""
        registers = self.registers.get(type_, {})
        return [
            values[-1]
            for register_id in sorted(registers)
            if (values := _get_live_values(registers[register_id]))
        ]

    def _sum_counter(self) -> int:
        """Returns the counter's value, which is the sum of the sites' own counts."""
        return sum(map(int, self._list_elements("counter")))


def _get_live_values(register: Register) -> list[bytes]:
    """Returns the values of a register's versions, without the deletions."""
    return [version.value for version in register.versions if version.value is not None]


def _parse_integer(text: bytes) -> int:
    """Parses a signed 64-bit integer, and raises CommandRefused if the text is not one."""
    if not re.fullmatch(rb"-?\d{1,19}", text) or abs(int(text)) >= 2**63:
        raise CommandRefused("-ERR value is not an integer or out of range")
    return int(text)


def _parse_context(text: bytes) -> Clock:
    """Decodes the context from an MVGET, which may be empty. Raises CommandRefused if it is invalid."""
    try:
        return msgspec.json.decode(text or b"{}", type=Clock)
    except (msgspec.MsgspecError, UnicodeError) as error:
        raise CommandRefused("-ERR the context must be empty or one that MVGET returned") from error
