"""Split counters in a shard's replicated state. The functions apply the steps that steps.py lists for them.

A counter is split for an *epoch*. Its key then holds a base, and its parts, which lie on other shards, take
increments. Parts are records beside the keys, so no listing shows them. The invariant is:

    While an epoch is open, the counter's value is its base plus its parts of that epoch. The key exists, has
    no deadline and no lease, and the value is a canonical 64-bit integer. Otherwise the key is the counter.

These rules keep it, whichever node sends a step, however late and however often:

- The key's shard opens an epoch only for such a key. Until it is closed, the shard refuses with `SPLIT` every
  command that depends on the value or could break the invariant.
- The base and the parts are bounded, so no sum overflows. An increment beyond a bound is refused likewise.
- To *fold* the counter, a node seals all parts, which fixes their values, and sends their sum to the key's
  shard. The first such entry adds it to the base and closes the epoch, and later ones do nothing.
- A key's epochs increase, and each opens after the one before was closed. So a part that meets a later epoch
  starts from 0 again, and refuses earlier ones.
- A shard that forgets a record refuses to create one for the epochs that it could have had (`min_epoch`).
"""

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

import msgspec

from faultlab.runtime.resp.encoder import Result
from faultlab.systems.raft.kv.data.instruction import Op, parse_integer
from faultlab.systems.raft.kv.data.keyspace import Keyspace

from .steps import FIRST_STEP, Step

SPLIT = "-SPLIT "
"""The prefix of the refusal of a command that needs a counter's parts. No client sees it."""
MAX_BASE = 2**62
MAX_PART = 2**54
"""The bound on a part of a counter. A base and up to 256 parts then add up to less than 2**63."""
_VERSION_SHIFT = 32
"""An epoch has a map version in its high bits, so that the epochs of different keys can be compared."""
_INDEPENDENT_OF_VALUE = frozenset((Op.EXISTS, Op.TYPE, Op.TTL))


class Split(NamedTuple):
    """What a `SPLIT` refusal says about a counter."""

    key: bytes
    epoch: int
    parts: int
    """The number of places that count, including the key."""
    base: int


class Record(msgspec.Struct, array_like=True):
    """The latest epoch of a counter's key, or of one of its parts."""

    epoch: int
    is_open: bool = True
    parts: int = 0
    """The number of places that count; 0 in the record of a part."""
    value: int = 0
    """The sum of a part's increments."""


class Counters(msgspec.Struct, array_like=True):
    """One shard's records, by the name of the key or part."""

    records: dict[bytes, Record] = {}
    min_epoch: int = 0

    def is_split(self, key: bytes) -> bool:
        """Returns whether the key is a counter with an open epoch."""
        record = self.records.get(key)
        return record is not None and record.is_open and record.parts > 0

    def check(self, data: Keyspace, args: list[Any], keys: slice) -> str | None:
        """Returns the refusal of a decoded command that cannot run on a base alone, or else None."""
        op = args[0]
        if op >= FIRST_STEP or op in _INDEPENDENT_OF_VALUE:
            return None
        for key in filter(self.is_split, args[keys]):
            if op != Op.INCR or abs(_get_base(data, key) + args[2]) > MAX_BASE:
                return self.make_refusal(data, key)
        return None

    def make_refusal(self, data: Keyspace, key: bytes) -> str:
        """Returns the `SPLIT` refusal for a split key."""
        record = self.records[key]
        return f"{SPLIT}{key.hex()} {record.epoch} {record.parts} {_get_base(data, key)}"

    def select(self, is_selected: Callable[[bytes], bool]) -> Counters:
        """Returns the state with only the records whose names are selected."""
        return Counters(
            {name: kept for name, kept in self.records.items() if is_selected(name)}, self.min_epoch
        )

    def merge(self, other: Counters) -> None:
        """Takes over the records that arrive with a move."""
        self.records.update(other.records)
        self.min_epoch = max(self.min_epoch, other.min_epoch)

    def read_part(self, name: bytes, epoch: int) -> int | None:
        """Returns a part's value in an epoch; None if it can no longer tell."""
        record = self.records.get(name)
        if record is not None and record.epoch >= epoch:
            return record.value if record.epoch == epoch else None
        return 0 if epoch >= self.min_epoch else None

    def enter_epoch(self, name: bytes, epoch: int) -> Record | None:
        """Returns a part's record for an epoch, which starts at 0; None if the part is past that epoch."""
        if self.read_part(name, epoch) is None:
            return None
        if name not in self.records or self.records[name].epoch < epoch:
            self.records[name] = Record(epoch)
        return self.records[name]


def parse_split(result: Result) -> Split | None:
    """Returns what a `SPLIT` refusal says; None for any other reply."""
    if not isinstance(result, str) or not result.startswith(SPLIT):
        return None
    key, *numbers = result.removeprefix(SPLIT).split(" ")
    return Split(bytes.fromhex(key), *map(int, numbers))


def add_up(values: list[Any]) -> bytes | None:
    """Returns the value of an unmigrated counter from those of its key and parts.

    That is their sum, or the first value if it is alone or any is not an integer; None if there is none.
    """
    present: list[bytes] = [value for value in values if value is not None]
    try:
        return b"%d" % sum(map(int, present)) if len(present) > 1 else next(iter(present), None)
    except ValueError:
        return present[0]


def _get_base(data: Keyspace, key: bytes) -> int:
    """Returns the integer that a split key holds."""
    value = data[key]
    assert isinstance(value, bytes)
    return int(value)


def _open(counters: Counters, data: Keyspace, key: bytes, parts: int, map_version: int) -> Result:
    """Opens an epoch, unless one is open, the key's value or deadline forbids it, or the rule was dropped."""
    value = data.get(key)
    base = parse_integer(value) if isinstance(value, bytes) and key not in data.expires else None
    epoch = map_version << _VERSION_SHIFT
    if base is not None and abs(base) <= MAX_BASE and epoch >= counters.min_epoch:
        last = counters.records.get(key, Record(0, is_open=False))
        if not last.is_open:
            counters.records[key] = Record(max(epoch, last.epoch + 1), parts=parts)
    return "+OK"


def _add(counters: Counters, _data: Keyspace, name: bytes, epoch: int, step: int) -> Result:
    """Adds to a part and returns its value; None, without adding, if it is sealed or would be too large."""
    record = counters.enter_epoch(name, epoch)
    if record is None or not record.is_open or abs(record.value + step) > MAX_PART:
        return None
    record.value += step
    return record.value


def _seal(counters: Counters, _data: Keyspace, name: bytes, epoch: int) -> Result:
    """Ends a part's increments and returns its value.

    A part that is past the epoch returns 0: either the epoch is closed, or the part never took part in it.
    """
    record = counters.enter_epoch(name, epoch)
    if record is None:
        return 0
    record.is_open = False
    return record.value


def _fold(counters: Counters, data: Keyspace, key: bytes, epoch: int, total: int) -> Result:
    """Adds the sum of the sealed parts to the base and closes the epoch, unless it is closed already."""
    if counters.is_split(key) and counters.records[key].epoch == epoch:
        counters.records[key].is_open = False
        data.assign(key, b"%d" % (_get_base(data, key) + total))
    return "+OK"


def _forget(counters: Counters, data: Keyspace, name: bytes, map_version: int) -> Result:
    """Lets no epoch of an earlier map begin, and drops the record of one. A split key returns `SPLIT`."""
    first_kept = map_version << _VERSION_SHIFT
    counters.min_epoch = max(counters.min_epoch, first_kept)
    if counters.is_split(name):
        return counters.make_refusal(data, name)
    if name in counters.records and counters.records[name].epoch < first_kept:
        del counters.records[name]
    return "+OK"


def _absorb(counters: Counters, data: Keyspace, key: bytes, total: bytes | None) -> Result:
    """Adds the sum of an unmigrated counter's parts to its key, once.

    No record is forgotten while such a counter is left, so a `min_epoch` also says that this has happened.
    """
    if key not in counters.records and not counters.min_epoch:
        counters.records[key] = Record(0, is_open=False)
        value = data.get(key)
        if (value is None or isinstance(value, bytes)) and (whole := add_up([value, total])) is not None:
            data.assign(key, whole)
    return "+OK"


COUNTER_STEPS: Mapping[int, Callable[..., Result]] = {
    Step.OPEN: _open,
    Step.ADD: _add,
    Step.SEAL: _seal,
    Step.FOLD: _fold,
    Step.FORGET: _forget,
    Step.ABSORB: _absorb,
}
"""The function that applies each step, given the records, the keys and the step's arguments."""
