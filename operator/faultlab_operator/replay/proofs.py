"""Extracts proofs from a past run's verdict: the offending operations and the key's possible values.

Pure, but for reading the files.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from faultlab.checker import MODELS
from faultlab.checker.possible_values import Course, course
from faultlab.contract.locks import owner_of
from faultlab.contract.observatory import Mark
from faultlab.contract.proofs import CycleStep, Held, OffendingOperation, Proof, Proofs
from faultlab.contract.run import CheckRecord
from faultlab.history.operations import Operation
from faultlab_operator.common.formatting import counted, duration
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.judge.linearizability import MODEL, STALE_MODEL
from faultlab_operator.judge.steady.evidence import what_happened
from faultlab_operator.replay.values import in_words
from faultlab_operator.replay.view_model import unix_ms
from faultlab_operator.runs.record import read_record, read_verdict
from faultlab_operator.systems import SYSTEMS

MOST_DRAWN: Final = 40
"""The most operations or events that one proof can show legibly."""
EXAMPLES: Final = 5
"""The number of lost writes shown; each is a proof by itself."""
_MODELS: Final = {"linearizable": MODEL, "promisedReads": STALE_MODEL}
"""By the check's name; other checks are called as their model."""
_CONTRADICTION: Final = "Members reported things that cannot both be true."
_REPORTED: Final = {event: why for system in SYSTEMS.values() for event, why in system.display.proves.items()}


def proofs(directory: Path) -> Proofs:
    """Reads the proofs of a stored run; none without a verdict. Raises RecordError where it is no run's."""
    verdict = read_verdict(directory)
    if verdict is None:
        return Proofs()
    return Proofs(tuple(proofs_of(verdict.checks, unix_ms(read_record(directory).load_started_at) or 0)))


def proofs_of(checks: Sequence[CheckRecord], since_ms: int) -> Iterator[Proof]:
    """`since_ms`: when the history's time is 0."""
    for check in checks:
        found = check.evidence
        if not isinstance(found, Mapping):
            continue
        if found.get("holders"):
            yield _two_holders(check, found, since_ms)
            continue
        if found.get("requests"):
            yield _requests(check, found, since_ms)
        if found.get("window"):
            yield _window(check, found, since_ms)
        if found.get("cycle"):
            yield _cycle(check, found, since_ms)
        elif found.get("operations"):
            yield _operations(check, found["operations"], found.get("count", 0), since_ms)
        if found.get("stale"):
            # The one that the headline measures; earlier releases kept only the first ones.
            yield _stale(check, found.get("stalest") or found["stale"][0], found["count"], since_ms)
        if found.get("gone"):
            yield _gone(check, found["gone"], found["count"], since_ms)
        if found.get("events"):
            why = found.get("why") or _REPORTED.get(found["events"][0]["type"], _CONTRADICTION)
            yield Proof(check.name, why, events=tuple(map(_mark, found["events"][:MOST_DRAWN])))


def _operations(check: CheckRecord, found: Sequence[Mapping[str, Any]], count: int, since_ms: int) -> Proof:
    """Bars, unless some were refused: a bar is the time within which an operation took effect."""
    operations = [_operation(each) for each in found[:MOST_DRAWN]]
    others = max(count, len(found)) - len(operations)
    if all(one.outcome != "fail" for one in operations):
        bars = tuple(_offending(one, since_ms, with_key=True) for one in operations)
        return Proof(check.name, check.message, operations=bars, others=others)
    listed = tuple(
        Mark(since_ms + one.start // NS_PER_MS, "Operation", _reported(one), "alarm") for one in operations
    )
    return Proof(check.name, check.message, events=listed, others=others)


def _reported(one: Operation) -> str:
    """`client 3 at demo-0 asked for write 5 (x), which was refused after 2.0 s: no leader`."""
    who = f"client {one.process}" + (f" at {one.last_member}" if one.last_member else "")
    key = "" if one.key is None else f" ({one.key})"
    if one.outcome != "fail":
        return f"{who} {_did(one)}{key}" + (", but got no answer" if one.outcome == "info" else "")
    asked = f"{one.f} {in_words(one.value, of=one.f)}" if one.value else one.f
    waited = "" if one.end is None else f" after {duration(one.end - one.start)}"
    reason = f": {one.error}" if one.error else ""
    return f"{who} asked for {asked}{key}, which was refused{waited}{reason}"


def _requests(check: CheckRecord, found: Mapping[str, Any], since_ms: int) -> Proof:
    """A list, because the order of requests, which a drawing shows, proves nothing."""
    marks = tuple(
        Mark(
            since_ms + each["startNs"] // NS_PER_MS,
            "Request",
            f"{each['endpoint']}: {what_happened(each)}, {duration(each['latencyNs'])}",
            "alarm",
        )
        for each in found["requests"][:EXAMPLES]
    )
    why = f"{check.name}: {check.message}. {counted(found['count'], 'request')} in all, beginning with:"
    return Proof(check.name, why, events=marks)


def _cycle(check: CheckRecord, found: Mapping[str, Any], since_ms: int) -> Proof:
    labels = {each["index"]: each["label"] for each in found["operations"]}
    steps = tuple(CycleStep(labels[step["before"]], step["why"]) for step in found["cycle"])
    others = [label for label in labels.values() if all(step.operation != label for step in steps)]
    name = found["anomaly"]  # `capitalize` would spoil G-SI
    return Proof(
        check.name,
        f"{name[:1].upper()}{name[1:]}: each of these operations must come before the next, and the last "
        "before the first, which is impossible.",
        operations=tuple(
            _offending(_operation(each), since_ms, with_key=True) for each in found["operations"]
        ),
        cycle=steps,
        premises=(*others, *(step["why"] for step in found["premises"])),
    )


def _two_holders(check: CheckRecord, found: Mapping[str, Any], since_ms: int) -> Proof:
    holders, bars = found["holders"], []
    for number, hold in enumerate(holders):
        pod, client = owner_of(hold["hold"])
        did = "held the lock until its lease ran out" if hold["expired"] else "held the lock"
        span = _ms(hold["startNs"], since_ms), _ms(hold["endNs"], since_ms)
        bars.append(OffendingOperation(number, did, str(client), *span, changes=True, member=pod))
    both_ns = min(hold["endNs"] for hold in holders) - holders[1]["startNs"]
    why = (
        f"{bars[1].member} got the lock {found['key']} while {bars[0].member} still held it under a valid "
        f"lease. Both relied on it for {duration(both_ns)}."
    )
    return Proof(check.name, why, found["key"], tuple(bars), holds=True)


def _window(check: CheckRecord, found: Mapping[str, Any], since_ms: int) -> Proof:
    operations = sorted(map(_operation, found["window"]), key=lambda one: one.index)
    model = MODELS.get(_MODELS.get(check.name, check.name))
    known = course(model, operations, from_start=found.get("fromStart", True)) if model is not None else None
    key = found.get("key")
    return Proof(
        check.name,
        _why(key, known),
        key,
        tuple(_offending(one, since_ms) for one in operations[:MOST_DRAWN]),
        () if known is None else tuple(_held(known, since_ms)),
        None if known is None else known.stuck.index,
        max(len(operations) - MOST_DRAWN, 0),
    )


def _why(key: str | None, known: Course | None) -> str:
    of = "the key" if key is None else f"the key {key}"
    if known is None:
        return (
            f"These operations on {of} have no order in which every answer makes sense, although each may "
            "have taken effect at any moment of its bar."
        )
    who = f"Client {known.stuck.process} {_did(known.stuck)}"
    if not known.stretches:
        return f"{who} on {of}, which nobody had begun to write by then."
    values = [_plain(state) for state in known.stretches[-1].states]
    could = values[0] if len(values) == 1 else f"{', '.join(values[:-1])} or {values[-1]}"
    return (
        f"{who}, but by then {of} could only be {could}. The store gave an answer that cannot be true: these "
        "operations have no order that explains it."
    )


def _held(known: Course, since_ms: int) -> Iterator[Held]:
    for stretch in known.stretches:
        values = tuple(map(_plain, stretch.states))
        yield Held(_ms(stretch.start, since_ms), _ms(stretch.end, since_ms), values)


def _plain(state: str) -> str:
    """Formats a model's state like the values of operations."""
    try:
        value = json.loads(state)
    except ValueError:
        return state
    return in_words(value)


def _stale(check: CheckRecord, found: Mapping[str, Any], count: int, since_ms: int) -> Proof:
    read = _operation(found)
    newer = _operation(found["newer"])
    why = (
        f"A client {_did(read)} on the key {read.key}. Before it asked, another had been told that it "
        f"{_did(newer)} there: the answer was out of date."
    )
    both = tuple(_offending(one, since_ms) for one in (newer, read))
    return Proof(check.name, why, read.key, both, misfit=read.index, others=count - 1)


def _gone(check: CheckRecord, writes: Sequence[Mapping[str, Any]], count: int, since_ms: int) -> Proof:
    why = (
        "Clients were told that these writes had succeeded. In the end their keys show neither them nor "
        "anything newer."
    )
    if check.damage is not None and check.damage.size > count:
        why += f" That proves {count:,} of the {check.damage.size:,.0f} losses."
    shown = tuple(_offending(_operation(write), since_ms, with_key=True) for write in writes[:EXAMPLES])
    return Proof(check.name, why, operations=shown, others=count - len(shown))


def _operation(found: Mapping[str, Any]) -> Operation:
    """Rebuilds an operation from the output of `linearizability.as_evidence`."""
    return Operation(
        found["index"],
        found["process"],
        found["f"],
        found.get("key"),
        found.get("value"),
        found.get("result"),
        found["outcome"],
        int(found["startNs"]),
        None if found.get("endNs") is None else int(found["endNs"]),
        error=found.get("error"),
        last_member=found.get("member"),
        term=found.get("term"),
    )


def _offending(one: Operation, since_ms: int, *, with_key: bool = False) -> OffendingOperation:
    return OffendingOperation(
        one.index,
        f"{_did(one)} ({one.key})" if with_key and one.key is not None else _did(one),
        str(one.process),
        _ms(one.start, since_ms),
        None if one.end is None else _ms(one.end, since_ms),
        one.is_write,
        one.last_member,
        one.term,
    )


def _did(one: Operation) -> str:
    value, result = in_words(one.value, of=one.f), in_words(one.result)
    if one.f in ("read", "get"):
        return f"read {result}"
    if one.f == "cas" and isinstance(one.value, list) and len(one.value) == 2:
        did = "could not change" if one.outcome == "fail" else "changed"
        return f"{did} {in_words(one.value[0])} to {in_words(one.value[1])}"
    if one.f == "incr":
        return "counted up" if one.result is None else f"counted up to {result}"
    verbs = {
        "write": f"wrote {value}",
        "put": f"wrote {value}",
        "update": f"wrote {value}",
        # Lists show as one text, in which each value has its end in it.
        "append": f"appended {value.rstrip(',')}",
        "propose": f"proposed {value}" + ("" if one.result is None else f" and was told {result}"),
        "add": f"added {value}",
        "enqueue": f"enqueued {value}",
        "dequeue": f"dequeued {result}",
        "send": f"sent {value}" + ("" if one.result is None else f" to offset {result}"),
        "delete": "deleted the key",
        "acquire": "took the lock",
        "release": "gave the lock back",
        "order": f"placed order {value}",
        "cancel": f"cancelled order {in_words(one.value, of='order')}",
    }
    return verbs.get(one.f) or (f"did {one.f}" if one.value is None else f"did {one.f} {value}")


def _ms(time_ns: int, since_ms: int) -> float:
    return round(since_ms + time_ns / NS_PER_MS, 3)


def _mark(event: Mapping[str, Any]) -> Mark:
    return Mark(
        unix_ms(event["wallTime"]) or 0,
        event["type"],
        event["message"],
        "alarm",
        member=event.get("subject"),
        term=event.get("term"),
    )
