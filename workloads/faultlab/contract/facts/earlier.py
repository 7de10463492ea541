"""Supplies facts for the events of releases that had none, from their `detail` and `message`.

Members of those releases go on running, and the files of their runs go on being read. This is the only place
that takes an event's text apart. It describes what those releases wrote, so it does not change when a
sentence is reworded, and a new type of event needs nothing here.
"""

import re
from collections.abc import Callable
from typing import Any, Final, TypeVar

import msgspec

from faultlab.contract.facts import Facts, byzantine, common, locks, sharding, stores
from faultlab.contract.locks import Evidence
from faultlab.contract.member import MemberEvent
from faultlab.contract.run import RunEvent

_Event = TypeVar("_Event", MemberEvent, RunEvent)


def with_earlier_facts(event: _Event) -> _Event:
    """Returns the event with facts: its own if it has any, and otherwise those that can be parsed from its
    text.
    """
    if event.facts is not None:
        return event
    try:
        facts = _parse(event.type, event.detail, event.message)
    except (ValueError, RecursionError, msgspec.DecodeError):
        # Somebody's own system may use the same type for an event of another form.
        return event
    return event if facts is None else msgspec.structs.replace(event, facts=facts)


def _parse(event_type: str, detail: str | None, message: str) -> dict[str, Any] | None:
    """Returns the facts in an earlier release's event, as JSON data; None if it has none."""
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
    """Converts the earlier JSON of a guard's evidence, which is about two holders or a late write."""
    old = msgspec.json.decode(detail, type=Evidence)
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
        return sharding.MoveNotice(detail or "move", **named | {"node": None})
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
