"""Checks the systems' invariants against their members' events. Pure.

The invariants are the systems' own (`System.checks`). Always checked, whatever a scenario expects, of each
system by itself and of each of its parts: what the members of one say proves nothing of another.
"""

import time
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, Literal, NamedTuple

import msgspec

from faultlab.contract.run import CheckRecord, RunEvent
from faultlab.history.events import Event
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.validity import FaultWindow
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.contract import Account, Judge, MembersCheck, System, SystemRun

MAX_GUILTY_EVENTS = 20
"""Evidence is for reading: the first violations say it all."""

PROMISES: Final[Mapping[str, MembersCheck]] = {
    name: check for system in SYSTEMS.values() for name, check in system.checks.items()
}
"""The invariants of all system kinds, by name."""
_ORDER: Final = ("fail", "unknown", "pass")
"""Results from worst to best; the worst counts if several systems share an invariant."""


class Whose(NamedTuple):
    """The system, or part of one, that an invariant was checked for."""

    system: str
    part: str | None

    def __str__(self) -> str:
        return self.part or self.system


@dataclass(frozen=True)
class Promise:
    """The results of one invariant, by scope."""

    name: str
    found: Mapping[Whose, CheckRecord]

    def of(self, part: str) -> CheckRecord:
        """Returns the result for one part."""
        own = {whose: record for whose, record in self.found.items() if whose.part == part}
        return msgspec.structs.replace(_of_all(own), name=f"{self.name} of {part}")

    def of_all(self, but: Collection[str | None] = ()) -> CheckRecord | None:
        """Combines the results of all scopes except some parts; None if none remains."""
        left = {whose: record for whose, record in self.found.items() if whose.part not in (but or ())}
        return _of_all(left) if left else None

    def unasked(self, but: Collection[str | None]) -> CheckRecord | None:
        """Returns the result to report without an expectation; None if nothing could have violated it."""
        found = self.of_all(but)
        return None if found is None or (PROMISES[self.name].idle and not found.operations) else found


def check_promises(
    record: RunRecord, events: Iterable[RunEvent], history: Sequence[Event], judge: Judge
) -> dict[str, Promise]:
    """Checks every invariant; the result is `unknown` if the members reported no relevant events."""
    said = _by_member(events)
    found: dict[str, dict[Whose, CheckRecord]] = {}
    for name, kind in record.kinds_of_systems.items():
        system = SYSTEMS.get(kind)
        if system is None:
            continue
        own = _of_system(record, name, said)
        for part in _parts(record, name, system) or (None,):
            about = [event for event in own if system.part(event) == part]
            written = [event for event in history if event.key == part] if part else history
            for promise, check in system.checks.items():
                held = _held_against(promise, check, about)
                if check.again is not None:
                    held = _both(held, check.again(written, judge), check)
                found.setdefault(promise, {})[Whose(name, part)] = held
    return {name: Promise(name, by_whom) for name, by_whom in found.items()}


class Stated(NamedTuple):
    """A number that a system's members gave, and how it came about."""

    system: str
    number: float | None
    said: str


def accounts(run: RecordedRun, faults: Sequence[FaultWindow]) -> dict[str, Account]:
    """Collects each system's own account of the run."""
    return {name: system.account(own) for name, system, own in _systems(run, faults)}


def numbers(run: RecordedRun, faults: Sequence[FaultWindow]) -> dict[str, list[Stated]]:
    """Collects the systems' own measurements, by name."""
    found: dict[str, list[Stated]] = {}
    for name, system, own in _systems(run, faults):
        for measure, each in system.measures.items():
            found.setdefault(measure, []).append(Stated(name, *each.take(own)))
    return found


def _systems(run: RecordedRun, faults: Sequence[FaultWindow]) -> Iterator[tuple[str, System[Any], SystemRun]]:
    record, said = run.record, _by_member(run.events)
    targets = {fault.name: tuple(fault.onsets) if fault.action else fault.cut_off for fault in record.faults}
    for name, kind in record.kinds_of_systems.items():
        system = SYSTEMS.get(kind)
        if system is None:
            continue
        own = SystemRun(
            record.settings_of(name),
            _parts(record, name, system),
            record.spec.get("expect") or (),
            [(fault.window.start_ns, fault.window.end_ns) for fault in faults],
            _of_system(record, name, said),
            run.operations,
            [targets[fault.name] for fault in faults],
        )
        yield name, system, own


def _by_member(events: Iterable[RunEvent]) -> dict[str, list[RunEvent]]:
    said: dict[str, list[RunEvent]] = {}
    for event in events:
        if event.source == "member" and event.subject is not None:
            said.setdefault(event.subject, []).append(event)
    return said


def _of_system(record: RunRecord, name: str, said: Mapping[str, list[RunEvent]]) -> list[RunEvent]:
    members = (*record.members.get(name, ()), *record.passing.get(name, ()))
    events = (event for member in members for event in said.get(member, ()))
    return sorted(events, key=lambda event: event.id)


def _parts(record: RunRecord, name: str, system: System[Any]) -> tuple[str, ...]:
    return system.parts({"metadata": {"name": name.rpartition("/")[2]}, "spec": record.settings_of(name)})


def _held_against(name: str, check: MembersCheck, events: Sequence[RunEvent]) -> CheckRecord:
    started = time.perf_counter()
    count, finding = check.run(events)
    elapsed_ms = (time.perf_counter() - started) * 1000
    if finding is not None:
        message, guilty = finding
        evidence = {"events": msgspec.to_builtins(guilty[:MAX_GUILTY_EVENTS])}
        return CheckRecord(name, "fail", count, elapsed_ms, message, evidence)
    if count == 0:
        return CheckRecord(name, "unknown", 0, elapsed_ms, "no member reported an event to compare")
    return CheckRecord(name, "pass", count, elapsed_ms, f"none of the {count} relevant events violates it")


def _both(by_events: CheckRecord, by_history: CheckRecord, check: MembersCheck) -> CheckRecord:
    """Combines the results from events and history. Silence is a pass if members only report violations."""
    by_members: Literal["fail", "pass"] = "fail" if by_events.result == "fail" else "pass"
    result, message = by_history.result, by_events.message if by_members == "fail" else by_history.message
    if result == "unknown" and by_history.operations:
        result = by_members if by_events.operations else "unknown"
        message = message if by_events.operations else check.idle
    elif result not in ("unknown", by_members):
        result = "unknown"
        seen = by_events.message if by_members == "fail" else "no member reported that"
        message = f"judged twice, with two answers: by the clients' history, {by_history.message}; but {seen}"
    elif result == "pass" and check.idle and not by_history.operations:
        result, message = "unknown", check.idle
    evidence: dict[str, Any] = {**(by_history.evidence or {}), **(by_events.evidence or {})}
    return CheckRecord(
        by_events.name,
        result,
        by_history.operations,
        by_events.time_ms + by_history.time_ms,
        message,
        evidence or None,
    )


def _of_all(found: Mapping[Whose, CheckRecord]) -> CheckRecord:
    """Merges the records of several scopes, naming each. Scopes with no opportunity for a violation are left
    out if another had one."""
    by_whom = found
    if all(PROMISES[record.name].idle for record in found.values()):
        by_whom = {whose: record for whose, record in found.items() if record.operations} or found
    records = list(by_whom.values())
    if len(records) == 1:
        return records[0]
    worst = min(records, key=lambda record: _ORDER.index(record.result))
    told: dict[str, list[str]] = {}
    for whose, record in by_whom.items():
        if record.result == worst.result:
            told.setdefault(record.message, []).append(str(whose))
    return msgspec.structs.replace(
        worst,
        operations=sum(record.operations for record in records),
        time_ms=sum(record.time_ms for record in records),
        message="; ".join(f"{', '.join(names)}: {message}" for message, names in told.items()),
    )
