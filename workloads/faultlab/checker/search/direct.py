"""Proves an ordinary history of registers valid straight from its events.

Pairing, validating and partitioning cost several times as much as finding an easy order, so this does all
three in one loop. If times never decrease from line to line, the order of lines can replace them, and any
uncertainty only allows more orders. On anything unusual it gives up, and the general path decides or reports
the error.

Most operations are *alone*: nothing else on their key is open meanwhile. They have only one possible order,
so they are applied at once, and a run of them is recorded as one write of the value that it leaves. Any order
of the recorded accesses gives one of all operations: put the run in the place of that write, and leave out
the unknown writes directly before it, which nobody saw.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterator, Sequence
from itertools import chain
from math import inf

from msgspec.structs import replace

from faultlab.checker.search.witness import accesses_have_order
from faultlab.checker.search.zones import NO_VALUE, Access
from faultlab.checker.values import are_equal, freeze
from faultlab.history.events import Event
from faultlab.history.gaps import GAP
from faultlab.history.operations import NEMESIS


class _Register:
    """The open operations of one key, and the accesses that still need an order."""

    __slots__ = ("accesses", "alone", "clock", "overlapping", "recorded", "value")

    def __init__(self) -> None:
        self.alone: Event | None = None
        """The open invocation, if no other has been open at the same time."""
        self.overlapping: dict[int | str, tuple[int, Event]] = {}
        """The start and the invocation of each process's open operation, if operations overlap."""
        self.value: Hashable = None
        """The present value; NO_VALUE if it depends on the order of the accesses."""
        self.recorded: Hashable = None
        """What `value` was after the last access."""
        self.accesses: list[Access] = []
        self.clock = 0
        """Numbers the starts and ends of the accesses."""

    def add_overlapping(self, invoke: Event) -> None:
        """Opens an operation while others are open."""
        if self.alone is not None:
            self.overlapping[self.alone.process] = (self.end_run(), self.alone)
            self.alone = None
        self.clock += 1
        self.overlapping[invoke.process] = (self.clock, invoke)

    def end_run(self) -> int:
        """Ends a run of operations that were alone, records it as one write if it changed the value, and
        returns a start time after it.
        """
        self.clock += 3
        if self.value != self.recorded:
            self.accesses.append((self.clock - 2, self.clock - 1, NO_VALUE, self.value))
        self.value = self.recorded = NO_VALUE
        return self.clock

    def record_unknown(self, start: int, need: Hashable, make: Hashable) -> None:
        """Records a write that may take effect at any later time, or never. `start` is 0 if it was alone."""
        self.accesses.append((start or self.end_run(), inf, need, make))

    def begin_run(self, need: Hashable, make: Hashable) -> None:
        """Records an operation that was alone, but needs a value that is not known to be there.

        The search for an order has to explain it. The value after it is known, so a new run begins.
        """
        start = self.end_run()
        self.clock += 1
        self.accesses.append((start, self.clock, need, make))
        self.value = self.recorded = need if make is NO_VALUE else make


def prove_registers(events: Sequence[Event], *, cas: bool) -> tuple[int, int] | None:
    """Tries to prove a history of registers linearizable without the full search.

    Returns its numbers of operations and of keys, or None if it is not proven, which does not make it
    invalid.
    """
    registers: defaultdict[str | None, _Register] = defaultdict(_Register)
    count = _apply_events(events, registers, cas=cas)
    if count is None or None in registers:  # Without a key, the values may be [key, value] tuples.
        return None
    for register in registers.values():
        if not accesses_have_order(sorted(register.accesses)):
            return None
    return count, len(registers)


def _apply_events(
    events: Sequence[Event], registers: dict[str | None, _Register], *, cas: bool
) -> int | None:
    """Fills in the registers and returns the number of operations, or None to give up.

    This is one long loop because a call for each event would add a third to its time.
    """
    # The register of each process's open operation; None for a process that may not invoke any.
    opened: dict[int | str, _Register | None] = {NEMESIS: None}
    count = 0
    now = events[0].time if events else 0
    need: Hashable
    make: Hashable
    for event in chain(events, _time_out_open_operations(opened, events)):
        if event.time < now or event.uncertainty_ns < 0:
            return None
        now = event.time
        process = event.process
        kind = event.type

        # An invocation opens an operation.
        if kind == "invoke":
            if process in opened or event.model is not None:
                return None
            invoked = opened[process] = registers[event.key]
            if invoked.alone is None and not invoked.overlapping:
                invoked.alone = event
            else:
                invoked.add_overlapping(event)
            continue

        # A completion closes it. Its `start` is 0 if it was alone.
        register = opened.pop(process, None)
        if register is None:
            if process != NEMESIS or event.f == GAP:
                return None
            opened[process] = None
            continue
        invoke = register.alone
        if invoke is None:
            start, invoke = register.overlapping.pop(process)
        else:
            start = 0
            register.alone = None
        f = event.f
        if invoke.f != f or invoke.key != event.key:
            return None
        count += 1

        # The operation needs one value to be there, and makes another; either may be NO_VALUE.
        result = event.value if kind == "ok" else None
        if f == "read":
            need = result if type(result) is int or type(result) is str else freeze(result)
            make = NO_VALUE
        else:
            value = invoke.value
            if f == "write":
                need = NO_VALUE
                make = value if type(value) is int or type(value) is str else freeze(value)
            elif f == "cas" and cas and type(value) is list and len(value) == 2:
                need = freeze(value[0])
                make = freeze(value[1])
            else:
                return None
            if result is not None and result is not value and not are_equal(result, value):
                return None

        # Apply it at once if it was alone and fits the value, otherwise record it. A failed one did nothing.
        if kind != "ok":
            if kind == "info":
                opened[process] = None
                if make is not NO_VALUE:
                    register.record_unknown(start, need, make)
        elif start:
            register.clock += 1
            register.accesses.append((start, register.clock, need, make))
        elif need is NO_VALUE or need == register.value:
            if make is not NO_VALUE:
                register.value = make
        else:
            register.begin_run(need, make)
    return count


def _time_out_open_operations(
    opened: dict[int | str, _Register | None], events: Sequence[Event]
) -> Iterator[Event]:
    """Yields an `info` for each operation that is still open when this generator starts."""
    for process, register in list(opened.items()):
        if register is not None:
            invoke = register.alone or register.overlapping[process][1]
            yield replace(invoke, type="info", time=events[-1].time)
