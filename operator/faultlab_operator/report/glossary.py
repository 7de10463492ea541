"""Explains the technical terms that occur in a report."""

import re
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from markupsafe import Markup

from faultlab_operator.report.templating import render


class Term(NamedTuple):
    name: str
    pattern: str
    """A regular expression for all forms of the term."""
    meaning: str


TERMS: Final = (
    Term("member", r"members?", "one of the servers that keep the same data"),
    Term("leader", r"leaders?|leads?|led|leading", "the member that puts all writes in order for the others"),
    Term("primary", r"primary|master", "the server that accepts writes; the others copy it"),
    Term(
        "elected",
        r"elected|elections?|votes?",
        "made leader by the votes of more than half of the members",
    ),
    Term("term", r"terms?", "the number of an election; the leader with the highest one counts"),
    Term(
        "majority",
        r"majority",
        "more than half of the members; two separated groups can never both have one",
    ),
    Term("failover", r"failover", "the time from losing a leader until a new one accepts writes"),
    Term("heal", r"heal(ed)?", "the end of a fault"),
    Term(
        "linearizable",
        r"linearizable",
        "clients see the same as if a single server handled one request at a time",
    ),
    Term("lock", r"locks?|holders?", "permission to be the only one doing something, for a limited time"),
    Term(
        "lease",
        r"leases?",
        "how long a holder can rely on its lock, or a leader on its role, unless it renews it",
    ),
    Term("fault", r"faults?", "a failure that the lab causes on purpose and undoes afterwards"),
    Term("paused", r"paused", "frozen; the process keeps its memory and later continues where it was"),
    Term("killed", r"killed", "ended at once; the process restarts with only what it had saved to disk"),
    Term("step down", r"step(ped)? down", "to stop acting as the leader"),
    Term("acknowledged", r"acknowledged", "confirmed to the client as successful"),
    Term("directory", r"directory", "the nodes that keep the map of shards; their leader directs moves"),
    Term(
        "token",
        r"tokens?",
        "a number that grows with each holder of a lock, so late writes can be recognised",
    ),
    Term("shard", r"shards?", "a part of the keys, kept by a few of the nodes"),
    Term("snapshot", r"snapshots?", "all data as of one moment, in place of the writes that led to it"),
    Term("proposer", r"proposers?", "a member that suggests a value to the others"),
    Term("acceptor", r"acceptors?", "a member that votes on the value; more than half of them decide"),
    Term("cas", r"cas", "compare and set: writes a value only if it finds the one that it expects"),
)

_CLOCK_TERMS: Final = (
    Term("wall clock", r"wall clocks?", "a machine's time of day, which may be wrong"),
    Term(
        "cause",
        r"before (a cause|one of its causes)",
        "an event that happened before another: at the same member, or with messages leading from it",
    ),
    Term(
        "Lamport time",
        r"Lamport time",
        "a counter that travels with messages; it is larger at an effect than at its cause",
    ),
    Term(
        "vector clock",
        r"vector clocks?",
        "a counter for each member; of two vectors, one is ahead in all or they are concurrent",
    ),
    Term("concurrent", r"events are concurrent", "neither of two events happened before the other"),
)
"""The terms about logical clocks, which any system may have."""

_FAULT_TERMS: Final = tuple(word for word in TERMS if word.name in ("heal", "fault", "paused", "killed"))
SERVICE_TERMS: Final = (
    *_FAULT_TERMS,
    Term("p99", r"p99", "the time within which 99 of 100 requests were answered"),
    Term(
        "availability",
        r"availability",
        "the share of requests that succeeded in each second, averaged; a hang counts in all its seconds",
    ),
    Term("recovered", r"recover(ed|y)", "errors, latency and throughput are back to normal and stay there"),
)
"""The terms for a service. The others mean something else there, or nothing."""


def render_glossary(
    texts: Iterable[str], *, of_requests: bool = False, system_terms: Sequence[tuple[str, str, str]] = ()
) -> Markup:
    """Renders the terms that occur in the texts, in the order in which a reader meets them.

    `system_terms` are those of the system under load: see `System.glossary`.
    """
    terms = (*_FAULT_TERMS, *(Term(*fields) for fields in system_terms)) if system_terms else TERMS
    terms = (*terms, *_CLOCK_TERMS)
    text = " ".join(texts)
    occurrences: list[tuple[int, Term]] = []
    for word in SERVICE_TERMS if of_requests else terms:
        # The lookarounds keep a name such as demo-leader-0 from matching.
        match = re.search(rf"(?<![\w-])(?:{word.pattern})(?![\w-])", text, re.IGNORECASE)
        if match:
            occurrences.append((match.start(), word))
    return render("glossary.html", words=[word for _, word in sorted(occurrences)])
