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
from faultlab.contract.proofs import CycleStep, Held, OffendingOperation, Proof, Proofs
from faultlab.contract.run import CheckRecord
from faultlab.contract.web_ui import Mark
from faultlab.history.operations import Operation
from faultlab.text import format_count
from faultlab_operator.common.formatting import format_duration
from faultlab_operator.common.times import NS_PER_MS, parse_unix_ms
from faultlab_operator.judge.linearizability import MODEL, STALE_MODEL
from faultlab_operator.judge.steady.evidence import describe_request_failure
from faultlab_operator.judge.verdict_file import read_verdict
from faultlab_operator.replay.values import format_value
from faultlab_operator.runs.reading import read_record
from faultlab_operator.systems import SYSTEMS

MAX_DRAWN: Final = 40
"""The most operations or events that one proof can show legibly."""
MAX_EXAMPLES: Final = 5
"""How many lost writes or failed requests are shown; each is a proof by itself."""
_MODELS: Final = {"linearizable": MODEL, "promisedReads": STALE_MODEL}
"""The model's name for the checks that are not named after their model."""
_CONTRADICTION: Final = "Members reported things that cannot both be true."
_EXPLANATION_BY_EVENT: Final[dict[str, str]] = {}
"""What each type of member event proves, according to its system."""
for _system in SYSTEMS.values():
    _EXPLANATION_BY_EVENT.update(_system.display.proves)


def read_proofs(directory: Path) -> Proofs:
    """Returns the proofs of a stored run; empty if it has no verdict.

    Raises RecordError if it is not a run.
    """
    verdict = read_verdict(directory)
    if verdict is None:
        return Proofs()
    return Proofs(
        tuple(extract_proofs(verdict.checks, parse_unix_ms(read_record(directory).load_started_at) or 0))
    )


def extract_proofs(checks: Sequence[CheckRecord], since_ms: int) -> Iterator[Proof]:
    """Yields a drawable explanation of each violation in the checks' evidence, such as a stale read.

    Each explanation has a text, and the offending operations or events. `since_ms` is the Unix time of the
    history's time 0.
    """
    for check in checks:
        evidence = check.evidence
        if not isinstance(evidence, Mapping):
            continue
        if evidence.get("holders"):
            yield _prove_two_holders(check, evidence, since_ms)
            continue
        if evidence.get("requests"):
            yield _prove_with_requests(check, evidence, since_ms)
        if evidence.get("window"):
            yield _prove_no_valid_order(check, evidence, since_ms)
        if evidence.get("cycle"):
            yield _prove_cycle(check, evidence, since_ms)
        elif evidence.get("operations"):
            yield _prove_with_operations(check, evidence["operations"], evidence.get("count", 0), since_ms)
        if evidence.get("stale"):
            # Show the stalest read, which the headline measures.
            yield _prove_stale_read(check, evidence["stalest"], evidence["count"], since_ms)
        if evidence.get("gone"):
            yield _prove_lost_writes(check, evidence["gone"], evidence["count"], since_ms)
        if evidence.get("events"):
            why = evidence.get("why") or _EXPLANATION_BY_EVENT.get(
                evidence["events"][0]["type"], _CONTRADICTION
            )
            yield Proof(check.name, why, events=tuple(map(_to_mark, evidence["events"][:MAX_DRAWN])))


def _prove_with_operations(
    check: CheckRecord, encoded_operations: Sequence[Mapping[str, Any]], count: int, since_ms: int
) -> Proof:
    """Returns a proof that draws the operations as bars, or lists them if any was refused.

    A bar is the time within which an operation took effect, which a refused operation did not.
    """
    operations = [_decode_operation(encoded) for encoded in encoded_operations[:MAX_DRAWN]]
    others = max(count, len(encoded_operations)) - len(operations)
    if all(operation.outcome != "fail" for operation in operations):
        bars = tuple(_to_bar(operation, since_ms, with_key=True) for operation in operations)
        return Proof(check.name, check.message, operations=bars, others=others)
    listed = tuple(
        Mark(since_ms + operation.start // NS_PER_MS, "Operation", _describe_operation(operation), "alarm")
        for operation in operations
    )
    return Proof(check.name, check.message, events=listed, others=others)


def _describe_operation(operation: Operation) -> str:
    """Describes an operation in a sentence, with its client and outcome.

    Example: `client 3 at demo-0 asked for write 5 (x), which was refused after 2.0 s: no leader`.
    """
    client = f"client {operation.process}" + (f" at {operation.last_member}" if operation.last_member else "")
    key = "" if operation.key is None else f" ({operation.key})"
    if operation.outcome != "fail":
        return f"{client} {_describe_action(operation)}{key}" + (
            ", but got no answer" if operation.outcome == "info" else ""
        )
    request = (
        f"{operation.f} {format_value(operation.value, function=operation.f)}"
        if operation.value
        else operation.f
    )
    waited = "" if operation.end is None else f" after {format_duration(operation.end - operation.start)}"
    reason = f": {operation.error}" if operation.error else ""
    return f"{client} asked for {request}{key}, which was refused{waited}{reason}"


def _prove_with_requests(check: CheckRecord, evidence: Mapping[str, Any], since_ms: int) -> Proof:
    """Returns a proof that lists failed requests. A drawing would show their order, which proves nothing."""
    marks = tuple(
        Mark(
            since_ms + request["startNs"] // NS_PER_MS,
            "Request",
            (
                f"{request['endpoint']}: {describe_request_failure(request)}, "
                f"{format_duration(request['latencyNs'])}"
            ),
            "alarm",
        )
        for request in evidence["requests"][:MAX_EXAMPLES]
    )
    why = (
        f"{check.name}: {check.message}. {format_count(evidence['count'], 'request')} in all, beginning with:"
    )
    return Proof(check.name, why, events=marks)


def _prove_cycle(check: CheckRecord, evidence: Mapping[str, Any], since_ms: int) -> Proof:
    """Returns the proof for a dependency cycle: its operations, and why each must precede the next."""
    labels = {encoded["index"]: encoded["label"] for encoded in evidence["operations"]}
    steps = tuple(CycleStep(labels[step["before"]], step["why"]) for step in evidence["cycle"])
    in_cycle = {step.operation for step in steps}
    others = [label for label in labels.values() if label not in in_cycle]
    name = evidence["anomaly"]  # `capitalize` would spoil G-SI
    return Proof(
        check.name,
        f"{name[:1].upper()}{name[1:]}: each of these operations must come before the next, and the last "
        "before the first, which is impossible.",
        operations=tuple(
            _to_bar(_decode_operation(encoded), since_ms, with_key=True) for encoded in evidence["operations"]
        ),
        cycle=steps,
        premises=(*others, *(step["why"] for step in evidence["premises"])),
    )


def _prove_two_holders(check: CheckRecord, evidence: Mapping[str, Any], since_ms: int) -> Proof:
    """Returns the proof that two clients held a lock at once, with a bar for each tenure."""
    holders = evidence["holders"]
    bars = []
    for number, tenure in enumerate(holders):
        pod, client = parse_tenure_owner(tenure["hold"])
        action = "held the lock until its lease ran out" if tenure["expired"] else "held the lock"
        span = _to_unix_ms(tenure["startNs"], since_ms), _to_unix_ms(tenure["endNs"], since_ms)
        bars.append(OffendingOperation(number, action, str(client), *span, changes=True, member=pod))
    overlap_ns = min(tenure["endNs"] for tenure in holders) - holders[1]["startNs"]
    why = (
        f"{bars[1].member} got the lock {evidence['key']} while {bars[0].member} still held it under a valid "
        f"lease. Both relied on it for {format_duration(overlap_ns)}."
    )
    return Proof(check.name, why, evidence["key"], tuple(bars), holds=True)


def _prove_no_valid_order(check: CheckRecord, evidence: Mapping[str, Any], since_ms: int) -> Proof:
    """Returns a proof from a window of one key's operations that no order can explain."""
    operations = sorted(map(_decode_operation, evidence["window"]), key=lambda operation: operation.index)
    model = MODELS.get(_MODELS.get(check.name, check.name))
    possible_values = (
        trace_possible_values(model, operations, from_start=evidence.get("fromStart", True))
        if model is not None
        else None
    )
    key = evidence.get("key")
    return Proof(
        check.name,
        _explain_no_valid_order(key, possible_values),
        key,
        tuple(_to_bar(operation, since_ms) for operation in operations[:MAX_DRAWN]),
        () if possible_values is None else tuple(_iter_value_intervals(possible_values, since_ms)),
        None if possible_values is None else possible_values.stuck.index,
        max(len(operations) - MAX_DRAWN, 0),
    )


def _explain_no_valid_order(key: str | None, possible_values: ValueTrace | None) -> str:
    """Returns why a key's operations are not linearizable, with the values that it could have, if known."""
    key_text = "the key" if key is None else f"the key {key}"
    if possible_values is None:
        return (
            f"These operations on {key_text} are not linearizable: no order explains every answer, although "
            "each may have taken effect at any moment of its bar."
        )
    client_action = f"Client {possible_values.stuck.process} {_describe_action(possible_values.stuck)}"
    if not possible_values.stretches:
        return f"{client_action} on {key_text}, which nobody had begun to write by then."
    values = [_format_state(state) for state in possible_values.stretches[-1].states]
    alternatives = values[0] if len(values) == 1 else f"{', '.join(values[:-1])} or {values[-1]}"
    return (
        f"{client_action}, but by then {key_text} could only be {alternatives}. "
        "The store gave an answer that cannot be true: these operations are not linearizable."
    )


def _iter_value_intervals(possible_values: ValueTrace, since_ms: int) -> Iterator[Held]:
    """Yields the values that the key could have in each interval, with times in Unix milliseconds."""
    for stretch in possible_values.stretches:
        values = tuple(map(_format_state, stretch.states))
        yield Held(_to_unix_ms(stretch.start, since_ms), _to_unix_ms(stretch.end, since_ms), values)


def _format_state(state: str) -> str:
    """Formats a model's state, given as JSON, like the values of operations.

    Other text is returned unchanged.
    """
    try:
        value = json.loads(state)
    except ValueError:
        return state
    return format_value(value)


def _prove_stale_read(check: CheckRecord, evidence: Mapping[str, Any], count: int, since_ms: int) -> Proof:
    """Returns the proof that shows one of `count` stale reads beside the write that it missed."""
    read = _decode_operation(evidence)
    newer = _decode_operation(evidence["newer"])
    why = (
        f"A client {_describe_action(read)} on the key {read.key}. Before it asked, "
        f"another had been told that it {_describe_action(newer)} there: the answer was out of date."
    )
    both = tuple(_to_bar(operation, since_ms) for operation in (newer, read))
    return Proof(check.name, why, read.key, both, misfit=read.index, others=count - 1)


def _prove_lost_writes(
    check: CheckRecord, writes: Sequence[Mapping[str, Any]], count: int, since_ms: int
) -> Proof:
    """Returns the proof that shows up to MAX_EXAMPLES of `count` lost writes as bars."""
    why = (
        "Clients were told that these writes had succeeded. In the end their keys show neither them nor "
        "anything newer."
    )
    if check.damage is not None and check.damage.size > count:
        why += f" That proves {count:,} of the {check.damage.size:,.0f} losses."
    bars = tuple(
        _to_bar(_decode_operation(write), since_ms, with_key=True) for write in writes[:MAX_EXAMPLES]
    )
    return Proof(check.name, why, operations=bars, others=count - len(bars))


def _decode_operation(encoded: Mapping[str, Any]) -> Operation:
    """Rebuilds an operation from the output of `linearizability.serialize_operation`."""
    return Operation(
        encoded["index"],
        encoded["process"],
        encoded["f"],
        encoded.get("key"),
        encoded.get("value"),
        encoded.get("result"),
        encoded["outcome"],
        int(encoded["startNs"]),
        None if encoded.get("endNs") is None else int(encoded["endNs"]),
        error=encoded.get("error"),
        last_member=encoded.get("member"),
        term=encoded.get("term"),
    )


def _to_bar(operation: Operation, since_ms: int, *, with_key: bool = False) -> OffendingOperation:
    """Converts an operation into a labelled bar of a proof, with times in Unix milliseconds."""
    return OffendingOperation(
        operation.index,
        f"{_describe_action(operation)} ({operation.key})"
        if with_key and operation.key is not None
        else _describe_action(operation),
        str(operation.process),
        _to_unix_ms(operation.start, since_ms),
        None if operation.end is None else _to_unix_ms(operation.end, since_ms),
        operation.is_write,
        operation.last_member,
        operation.term,
    )


def _describe_action(operation: Operation) -> str:
    """Describes what an operation did, in the past tense: `wrote 5`, `changed 1 to 2`."""
    value = format_value(operation.value, function=operation.f)
    result = format_value(operation.result)
    if operation.f in ("read", "get"):
        return f"read {result}"
    if operation.f == "cas" and isinstance(operation.value, list) and len(operation.value) == 2:
        verb = "could not change" if operation.outcome == "fail" else "changed"
        return f"{verb} {format_value(operation.value[0])} to {format_value(operation.value[1])}"
    if operation.f == "incr":
        return "counted up" if operation.result is None else f"counted up to {result}"
    verbs = {
        "write": f"wrote {value}",
        "put": f"wrote {value}",
        "update": f"wrote {value}",
        # A list is stored as one text, in which each value ends with a comma.
        "append": f"appended {value.rstrip(',')}",
        "propose": f"proposed {value}" + ("" if operation.result is None else f" and was told {result}"),
        "add": f"added {value}",
        "enqueue": f"enqueued {value}",
        "dequeue": f"dequeued {result}",
        "send": f"sent {value}" + ("" if operation.result is None else f" to offset {result}"),
        "delete": "deleted the key",
        "acquire": "took the lock",
        "release": "gave the lock back",
        "order": f"placed order {value}",
        "cancel": f"cancelled order {format_value(operation.value, function='order')}",
    }
    return verbs.get(operation.f) or (
        f"did {operation.f}" if operation.value is None else f"did {operation.f} {value}"
    )


def _to_unix_ms(time_ns: int, since_ms: int) -> float:
    """Converts a time on the history's clock, which began at `since_ms`, to Unix milliseconds."""
    return round(since_ms + time_ns / NS_PER_MS, 3)


def _to_mark(event: Mapping[str, Any]) -> Mark:
    """Converts a member's event from a check's evidence into an alarm mark."""
    return Mark(
        parse_unix_ms(event["wallTime"]) or 0,
        event["type"],
        event["message"],
        "alarm",
        member=event.get("subject"),
        term=event.get("term"),
    )
