"""Extracts proofs from a past run's verdict: the offending operations and the key's possible values.

Pure, but for reading the files.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from faultlab.checker import MODELS
from faultlab.checker.possible_values import ValueTrace, trace_possible_values
from faultlab.contract.locks import parse_tenure_owner
from faultlab.contract.observatory import Mark
from faultlab.contract.proofs import CycleStep, Held, OffendingOperation, Proof, Proofs
from faultlab.contract.run import CheckRecord
from faultlab.history.operations import Operation
from faultlab_operator.common.formatting import format_count, format_duration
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
"""How many lost writes or failed requests are shown; each is a proof by itself."""
_MODELS: Final = {"linearizable": MODEL, "promisedReads": STALE_MODEL}
"""The model's name for the checks that are not named after their model."""
_CONTRADICTION: Final = "Members reported things that cannot both be true."
_REPORTED: Final[dict[str, str]] = {}
"""What each type of member event proves, according to its system."""
for _system in SYSTEMS.values():
    _REPORTED.update(_system.display.proves)


def proofs(directory: Path) -> Proofs:
    """Returns the proofs of a stored run; empty if it has no verdict.

    Raises RecordError if it is not a run.
    """
    verdict = read_verdict(directory)
    if verdict is None:
        return Proofs()
    return Proofs(tuple(proofs_of(verdict.checks, unix_ms(read_record(directory).load_started_at) or 0)))


def proofs_of(checks: Sequence[CheckRecord], since_ms: int) -> Iterator[Proof]:
    """Yields the proofs in the checks' evidence. `since_ms` is the Unix time of the history's time 0."""
    for check in checks:
        evidence = check.evidence
        if not isinstance(evidence, Mapping):
            continue
        if evidence.get("holders"):
            yield _two_holders(check, evidence, since_ms)
            continue
        if evidence.get("requests"):
            yield _requests(check, evidence, since_ms)
        if evidence.get("window"):
            yield _window(check, evidence, since_ms)
        if evidence.get("cycle"):
            yield _cycle(check, evidence, since_ms)
        elif evidence.get("operations"):
            yield _operations(check, evidence["operations"], evidence.get("count", 0), since_ms)
        if evidence.get("stale"):
            # Show the stalest read, which the headline measures. Earlier releases kept only the first reads.
            yield _stale(check, evidence.get("stalest") or evidence["stale"][0], evidence["count"], since_ms)
        if evidence.get("gone"):
            yield _gone(check, evidence["gone"], evidence["count"], since_ms)
        if evidence.get("events"):
            why = evidence.get("why") or _REPORTED.get(evidence["events"][0]["type"], _CONTRADICTION)
            yield Proof(check.name, why, events=tuple(map(_to_mark, evidence["events"][:MOST_DRAWN])))


def _operations(check: CheckRecord, found: Sequence[Mapping[str, Any]], count: int, since_ms: int) -> Proof:
    """Returns a proof that draws the operations as bars, or lists them if any was refused.

    A bar is the time within which an operation took effect, which a refused operation did not.
    """
    operations = [_operation(encoded) for encoded in found[:MOST_DRAWN]]
    others = max(count, len(found)) - len(operations)
    if all(operation.outcome != "fail" for operation in operations):
        bars = tuple(_offending(operation, since_ms, with_key=True) for operation in operations)
        return Proof(check.name, check.message, operations=bars, others=others)
    listed = tuple(
        Mark(since_ms + operation.start // NS_PER_MS, "Operation", _reported(operation), "alarm")
        for operation in operations
    )
    return Proof(check.name, check.message, events=listed, others=others)


def _reported(one: Operation) -> str:
    """Describes an operation in a sentence, with its client and outcome.

    Example: `client 3 at demo-0 asked for write 5 (x), which was refused after 2.0 s: no leader`.
    """
    client = f"client {one.process}" + (f" at {one.last_member}" if one.last_member else "")
    key = "" if one.key is None else f" ({one.key})"
    if one.outcome != "fail":
        return f"{client} {_did(one)}{key}" + (", but got no answer" if one.outcome == "info" else "")
    request = f"{one.f} {in_words(one.value, of=one.f)}" if one.value else one.f
    waited = "" if one.end is None else f" after {format_duration(one.end - one.start)}"
    reason = f": {one.error}" if one.error else ""
    return f"{client} asked for {request}{key}, which was refused{waited}{reason}"


def _requests(check: CheckRecord, found: Mapping[str, Any], since_ms: int) -> Proof:
    """Returns a proof that lists failed requests. A drawing would show their order, which proves nothing."""
    marks = tuple(
        Mark(
            since_ms + request["startNs"] // NS_PER_MS,
            "Request",
            f"{request['endpoint']}: {what_happened(request)}, {format_duration(request['latencyNs'])}",
            "alarm",
        )
        for request in found["requests"][:EXAMPLES]
    )
    why = f"{check.name}: {check.message}. {format_count(found['count'], 'request')} in all, beginning with:"
    return Proof(check.name, why, events=marks)


def _cycle(check: CheckRecord, found: Mapping[str, Any], since_ms: int) -> Proof:
    labels = {encoded["index"]: encoded["label"] for encoded in found["operations"]}
    steps = tuple(CycleStep(labels[step["before"]], step["why"]) for step in found["cycle"])
    in_cycle = {step.operation for step in steps}
    others = [label for label in labels.values() if label not in in_cycle]
    name = found["anomaly"]  # `capitalize` would spoil G-SI
    return Proof(
        check.name,
        f"{name[:1].upper()}{name[1:]}: each of these operations must come before the next, and the last "
        "before the first, which is impossible.",
        operations=tuple(
            _offending(_operation(encoded), since_ms, with_key=True) for encoded in found["operations"]
        ),
        cycle=steps,
        premises=(*others, *(step["why"] for step in found["premises"])),
    )


def _two_holders(check: CheckRecord, found: Mapping[str, Any], since_ms: int) -> Proof:
    holders, bars = found["holders"], []
    for number, tenure in enumerate(holders):
        pod, client = parse_tenure_owner(tenure["hold"])
        action = "held the lock until its lease ran out" if tenure["expired"] else "held the lock"
        span = _ms(tenure["startNs"], since_ms), _ms(tenure["endNs"], since_ms)
        bars.append(OffendingOperation(number, action, str(client), *span, changes=True, member=pod))
    overlap_ns = min(tenure["endNs"] for tenure in holders) - holders[1]["startNs"]
    why = (
        f"{bars[1].member} got the lock {found['key']} while {bars[0].member} still held it under a valid "
        f"lease. Both relied on it for {format_duration(overlap_ns)}."
    )
    return Proof(check.name, why, found["key"], tuple(bars), holds=True)


def _window(check: CheckRecord, found: Mapping[str, Any], since_ms: int) -> Proof:
    """Returns a proof from a window of one key's operations that no order can explain."""
    operations = sorted(map(_operation, found["window"]), key=lambda operation: operation.index)
    model = MODELS.get(_MODELS.get(check.name, check.name))
    possible_values = (
        trace_possible_values(model, operations, from_start=found.get("fromStart", True))
        if model is not None
        else None
    )
    key = found.get("key")
    return Proof(
        check.name,
        _why(key, possible_values),
        key,
        tuple(_offending(operation, since_ms) for operation in operations[:MOST_DRAWN]),
        () if possible_values is None else tuple(_held(possible_values, since_ms)),
        None if possible_values is None else possible_values.stuck.index,
        max(len(operations) - MOST_DRAWN, 0),
    )


def _why(key: str | None, known: ValueTrace | None) -> str:
    key_text = "the key" if key is None else f"the key {key}"
    if known is None:
        return (
            f"These operations on {key_text} have no order in which every answer makes sense, although each "
            "may have taken effect at any moment of its bar."
        )
    client_action = f"Client {known.stuck.process} {_did(known.stuck)}"
    if not known.stretches:
        return f"{client_action} on {key_text}, which nobody had begun to write by then."
    values = [_plain(state) for state in known.stretches[-1].states]
    alternatives = values[0] if len(values) == 1 else f"{', '.join(values[:-1])} or {values[-1]}"
    return (
        f"{client_action}, but by then {key_text} could only be {alternatives}. "
        "The store gave an answer that cannot be true: these operations have no order that explains it."
    )


def _held(known: ValueTrace, since_ms: int) -> Iterator[Held]:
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
    both = tuple(_offending(operation, since_ms) for operation in (newer, read))
    return Proof(check.name, why, read.key, both, misfit=read.index, others=count - 1)


def _gone(check: CheckRecord, writes: Sequence[Mapping[str, Any]], count: int, since_ms: int) -> Proof:
    why = (
        "Clients were told that these writes had succeeded. In the end their keys show neither them nor "
        "anything newer."
    )
    if check.damage is not None and check.damage.size > count:
        why += f" That proves {count:,} of the {check.damage.size:,.0f} losses."
    bars = tuple(_offending(_operation(write), since_ms, with_key=True) for write in writes[:EXAMPLES])
    return Proof(check.name, why, operations=bars, others=count - len(bars))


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
    """Describes what an operation did, in the past tense: `wrote 5`, `changed 1 to 2`."""
    value, result = in_words(one.value, of=one.f), in_words(one.result)
    if one.f in ("read", "get"):
        return f"read {result}"
    if one.f == "cas" and isinstance(one.value, list) and len(one.value) == 2:
        verb = "could not change" if one.outcome == "fail" else "changed"
        return f"{verb} {in_words(one.value[0])} to {in_words(one.value[1])}"
    if one.f == "incr":
        return "counted up" if one.result is None else f"counted up to {result}"
    verbs = {
        "write": f"wrote {value}",
        "put": f"wrote {value}",
        "update": f"wrote {value}",
        # A list is stored as one text, in which each value ends with a comma.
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


def _to_mark(event: Mapping[str, Any]) -> Mark:
    return Mark(
        unix_ms(event["wallTime"]) or 0,
        event["type"],
        event["message"],
        "alarm",
        member=event.get("subject"),
        term=event.get("term"),
    )
