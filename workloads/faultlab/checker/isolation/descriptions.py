"""Describes anomalies in sentences, and draws them for a terminal."""

from typing import Final

import msgspec

from faultlab.checker.consistency import drawing
from faultlab.checker.consistency.result import Dependency
from faultlab.checker.consistency.steps import abbreviate_value
from faultlab.checker.isolation.result import Anomaly, Edge

_MAX_EDGES_IN_SENTENCE: Final = 12
"""A longer cycle is not spelled out in one sentence."""
_MAX_DRAWN_EDGES: Final = 20
_KINDS: Final = {
    "ww": "write dependency (ww)",
    "wr": "read dependency (wr)",
    "rw": "anti-dependency (rw)",
    "session": "session order",
    "realtime": "real time",
}
_EDGES: Final = {
    ("ww", "next"): "{after} appended {second} to {key} after {before} appended {first}",
    ("ww", "unread"): "{key} was read with the {first} of {before} but never with the {second} of {after}",
    ("ww", "unbroken"): (
        "{before} read {key} before it wrote {first}, so the {second} of {after} cannot be earlier"
    ),
    ("ww", "assumed"): "suppose that {before} wrote {first} to {key} before {after} wrote {second}",
    ("wr", "saw"): "{after} read {key} = {second} and so saw the write of {before}",
    ("rw", "missed"): "{before} read {key} = {first} and so missed the {second} that {after} wrote",
    ("rw", "assumed"): "{before} read {key} = {first}; suppose that the {second} of {after} is a later write",
    ("session", "session"): "{before} came before {after} in their session",
    ("realtime", "realtime"): "{before} finished before {after} began",
}
_FINDINGS: Final = {
    "read of a value that nobody wrote": "{reader} saw {0} in {key}, which nobody wrote",
    "duplicate elements": "{reader} saw {0} twice in {key}",
    "reordered appends": "{reader} saw {0} in {key} without {1} before it, but {other} appended {1} first",
    "aborted read": "{reader} saw {0} in {key}, written by {other}, which failed",
    "intermediate read": "{reader} saw {key} as of {0}, but {other} wrote to it again before committing",
    "future read": "{reader} saw {0} in {key} before it wrote that itself",
    "incompatible order": "{reader} saw {0} in {key} and {other} saw {1}; neither is a prefix of the other",
    "internal inconsistency": "{reader} read {key} = {0}, which does not fit its own earlier {1}",
}


def explain_edge(edge: Edge) -> str:
    """Says why one transaction must precede the other: `#3 finished before #5 began`."""
    return _EDGES[edge.kind, edge.reason].format(
        before=f"#{edge.before}",
        after=f"#{edge.after}",
        key=edge.key,
        first=abbreviate_value(edge.before_value),
        second=abbreviate_value(edge.after_value),
    )


def explain(anomaly: Anomaly) -> str:
    """Returns the proof in one sentence, without the anomaly's title and without a full stop."""
    if not anomaly.cycle:
        reader, other = (f"#{anomaly.transactions[position].index}" for position in (0, -1))
        values = map(abbreviate_value, anomaly.values)
        text = _FINDINGS[anomaly.plain].format(*values, reader=reader, other=other, key=anomaly.key)
    elif len(anomaly.cycle) > _MAX_EDGES_IN_SENTENCE:
        text = f"{len(anomaly.cycle):,} transactions each have to come before the next, in a circle"
    else:
        text = _describe_cycle(anomaly.cycle)
    if anomaly.other_cases:
        text += "; every other order of the writes leads to a cycle too"
    if anomaly.ambiguous:
        text += "; values are not unique, but every other match of reads with writes fails too"
    return text


def _describe_cycle(cycle: tuple[Edge, ...]) -> str:
    """Joins the explanations of a cycle's edges into one sentence: "A, and B, but C"."""
    *reasons, last = map(explain_edge, cycle)
    return f"{', and '.join(reasons)}, but {last}"


def as_dependencies(anomaly: Anomaly) -> tuple[Dependency, ...]:
    """Returns the cycle in the form that the other consistency models use, each edge with its sentence."""
    return tuple(
        Dependency(edge.before, edge.after, edge.kind, _caption_edge(edge)) for edge in anomaly.cycle
    )


def _caption_edge(edge: Edge) -> str:
    """Returns an edge's kind and its explanation.

    The kind is first, because anomalies are named after the kinds.
    """
    other_case = " (the opposite also leads to a cycle)" if edge.reason == "assumed" else ""
    return f"{_KINDS[edge.kind]}: {explain_edge(edge)}{other_case}"


def draw(anomaly: Anomaly) -> list[str]:
    """Returns the lines that draw the proof's cycle, shortened if it is long, and its other cases.

    The history's text is in them unescaped.
    """
    cycle = as_dependencies(anomaly)
    transactions = anomaly.transactions
    if len(cycle) > _MAX_DRAWN_EDGES:
        skipped = cycle[_MAX_DRAWN_EDGES - 2 : -1]
        why = f"... and so on, through {len(skipped) - 1:,} more transactions (all of them with --json)"
        cycle = (*cycle[: _MAX_DRAWN_EDGES - 2], msgspec.structs.replace(skipped[0], why=why), cycle[-1])
        hidden = {dependency.before for dependency in skipped[1:]}
        transactions = tuple(transaction for transaction in transactions if transaction.index not in hidden)
    lines = drawing.draw(transactions, cycle, ())
    if not cycle:
        lines.append(f"  {explain(anomaly)}")
    if anomaly.other_cases:
        lines += ["", "With the writes in another order:"]
        lines += [f"  {_describe_cycle(case)}" for case in anomaly.other_cases]
    return lines
