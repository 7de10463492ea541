"""Upgrades a run's events. This is the only place that takes an event's text apart.

An event is recognized by what it lacks, because `events.ndjson` has no header and is written before
`run.json`. A new type of event needs nothing here.
"""

import re
from collections.abc import Callable
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from faultlab.contract.facts import Facts, byzantine, common, locks, sharding, stores, with_facts
from faultlab.contract.member import Weight
from faultlab.contract.run import RunEvent
from faultlab_operator.runs.errors import RecordError
from faultlab_operator.runs.record import RunRecord

_WEIGHTS: Final[dict[str, Weight]] = {
    "Applied": "checkpoint",
    "Started": "detail",
    "RoleChanged": "detail",
    "LeaderKnown": "detail",
    "SnapshotTaken": "detail",
    "InvariantViolated": "alarm",
}
"""The weights of members' events in the first release, which wrote none."""


class _Evidence(locks.GuardEvidence, frozen=True):
    """A guard's evidence, whose violation was the `detail` of that event."""

    about: str = ""


def upgrade_event(fields: dict[str, Any]) -> RunEvent:
    """Converts a stored event, and adds its weight and facts if it lacks them.

    Raises msgspec.ValidationError if it is not an event.
    """
    event = msgspec.convert(fields, RunEvent)
    if "weight" not in fields and event.source == "member":
        event = replace(event, weight=_WEIGHTS.get(event.type, "news"))
    if event.type == "Started" and not event.role and event.message == f"{event.subject} started again":
        event = replace(event, message=f"{event.subject} has a new container")  # It may have been paused.
    return add_facts(event)


def add_facts(event: RunEvent) -> RunEvent:
    """Returns the event with its own facts, or else with those that its text gives."""
    if event.facts is not None:
        return event
    try:
        return replace(event, facts=_parse(event.type, event.detail, event.message))
    except ValueError, RecursionError, msgspec.DecodeError:
        # Somebody's own system may use the same type for an event of another form.
        return event


def add_capacities(events: list[RunEvent], read_record: Callable[[], RunRecord]) -> list[RunEvent]:
    """Fills in, from the store's spec, the capacities in load samples from before they had any.

    Such a sample also lacks the mitigator's mode. `read_record` is called only if there is one.
    """
    samples = [pair for pair in with_facts(events, sharding.LoadSample) if pair[1].mitigator is None]
    if not samples:
        return events
    try:
        record = read_record()
    except RecordError:
        return events
    capacities: dict[str, float] = {}
    for system, members in record.members.items():
        capacity = record.get_system_spec(system).get("capacity") or {}
        if rate := capacity.get("operationsPerSecond"):
            capacities |= dict.fromkeys(members, rate)
        capacities |= capacity.get("slowNodes") or {}
    for event, sample in samples:
        assert event.facts is not None
        event.facts["capacities"] = sample.capacities or capacities
    return events


def _parse(event_type: str, detail: str | None, message: str) -> dict[str, Any] | None:
    """Returns the facts in an event's text, as JSON data; None if it has none."""
    if event_type in sharding.Notice.EVENTS:
        return _parse_notice(event_type, detail, message).as_json()
    if detail is None:
        return None
    if event_type == "Decided":
        return _parse_decision(detail, message).as_json()
    if event_type == "LieProven":
        return _parse_proven_lie(detail, message).as_json()
    if event_type in _FROM_DETAIL:
        return _FROM_DETAIL[event_type](detail).as_json()
    if detail.startswith("{"):
        # The shop's events, `Took`, `Gave`, `LoadSeen` and `ReplicaState` had their facts there, as JSON.
        return msgspec.json.decode(detail, type=dict[str, Any])
    return None


def _parse_decision(value: str, message: str) -> byzantine.Decision:
    """Returns the decided value with the signers that the message lists after "on the commits of"."""
    _, found, signers = message.rpartition(" on the commits of ")
    return byzantine.Decision(value, tuple(signers.split(", ")) if found else ())


def _parse_proven_lie(detail: str, message: str) -> byzantine.ProvenLie:
    """Parses a message ending in `: it signed KIND(view 0, 'a', by LIAR) and KIND(view 0, 'b', by LIAR)`."""
    liar, lie = detail.split(" ")
    *signed, _ = message.partition(": it signed ")[2].split(f", by {liar})")
    return byzantine.ProvenLie(liar, lie, tuple(f"{text.removeprefix(' and ')})" for text in signed))


def _parse_two_holders(detail: str) -> locks.TwoHolders:
    """Parses a detail of the form "LOCK ENTERED INSIDE"."""
    lock, entered, inside = detail.split(" ")
    return locks.TwoHolders(lock, entered, inside)


def _parse_late_write(detail: str) -> locks.LateWrite:
    """Parses a detail of the form "LOCK WRITER LATEST OUTCOME"."""
    lock, writer, latest, outcome = detail.split(" ")
    return locks.LateWrite(lock, writer, latest, accepted=outcome == "accepted")


def _parse_evidence(detail: str) -> locks.GuardEvidence:
    """Parses the JSON of a guard's evidence, which is about two holders or a late write."""
    old = msgspec.json.decode(detail, type=_Evidence)
    is_overlap = old.about.count(" ") == 2
    return locks.GuardEvidence(
        overlap=_parse_two_holders(old.about) if is_overlap else None,
        late_write=None if is_overlap else _parse_late_write(old.about),
        lease_left_ms=old.lease_left_ms,
        before=old.before,
        after=old.after,
        highest_token=old.highest_token,
    )


def _parse_group_led(detail: str) -> sharding.GroupLed:
    """Parses a detail of the form "group N"."""
    return sharding.GroupLed(int(detail.removeprefix("group ")))


def _parse_notice(event_type: str, detail: str | None, message: str) -> sharding.Notice:
    """Parses a message of the form `NODE decides: ...`, `NODE says that ...` or `NODE begins ...`."""
    description = message.partition(" ")[2].removeprefix("decides: ").removeprefix("says that ")
    shard = re.search(r"\bshard (\d+)\b", description)
    node = re.search(r"(?<![\w-])[a-z][\w-]*-\d+(?![\w-])", description)
    named: dict[str, Any] = {
        "description": description,
        "shard": int(shard[1]) if shard else None,
        "node": node[0] if node else None,
    }
    if event_type in sharding.MoveNotice.EVENTS:
        return sharding.MoveNotice(detail or "move", description=description, shard=named["shard"])
    if event_type in sharding.HotSpotNotice.EVENTS:
        return sharding.HotSpotNotice(detail or "", **named)
    return sharding.MitigationNotice(detail, **named)


def _parse_sample(detail: str) -> common.StatusSample:
    """Parses a detail that is a JSON object of a status sample's numbers."""
    return common.StatusSample(msgspec.json.decode(detail, type=dict[str, float]))


def _parse_repairs(detail: str) -> stores.Repairs:
    """Parses a detail that is a JSON object of counts of repairs."""
    return stores.Repairs(msgspec.json.decode(detail, type=dict[str, int]))


def _parse_conflicts(detail: str) -> stores.Conflicts:
    """Parses a detail that is a JSON list of conflicting writes."""
    return stores.Conflicts(msgspec.json.decode(detail, type=tuple[stores.ConflictingWrite, ...]))


def _parse_fencing(detail: str) -> stores.Fencing:
    """Parses a detail that is a comma-separated list of names."""
    return stores.Fencing(tuple(detail.split(", ")))


_FROM_DETAIL: Final[dict[str, Callable[[str], Facts]]] = {
    "ElectionStarted": common.Campaign,
    "LeaderElected": common.ShardElection,
    "ShardTakenOver": common.ShardElection,
    "StatusSampled": _parse_sample,
    "ValueChosen": common.ChosenValue,
    "Accepted": byzantine.Acceptance,
    "Lies": byzantine.Lying,
    "Suspects": byzantine.Suspicion,
    "Overlap": _parse_two_holders,
    "OverlapEnded": _parse_two_holders,
    "StaleWrite": _parse_late_write,
    "Evidence": _parse_evidence,
    "ShardLed": _parse_group_led,
    "NodeReplaced": sharding.Replacement,
    "Repairs": _parse_repairs,
    "Conflicts": _parse_conflicts,
    "FencingRequested": _parse_fencing,
    "Fenced": _parse_fencing,
    "DataReplaced": stores.DataReplaced,
}
