"""Explains the technical terms that occur in a report."""

import re
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from markupsafe import Markup

from faultlab_operator.report.templating import render


class Word(NamedTuple):
    name: str
    pattern: str
    """A regular expression for all forms of the term."""
    meaning: str


WORDS: Final = (
    Word("member", r"members?", "one of the servers that keep the same data"),
    Word("leader", r"leaders?|leads?|led|leading", "the member that puts all writes in order for the others"),
    Word("primary", r"primary|master", "the server that accepts writes; the others copy it"),
    Word(
        "elected",
        r"elected|elections?|votes?",
        "made leader by the votes of more than half of the members",
    ),
    Word("term", r"terms?", "the number of an election; the leader with the highest one counts"),
    Word(
        "majority",
        r"majority",
        "more than half of the members; two separated groups can never both have one",
    ),
    Word("failover", r"failover", "the time from losing a leader until a new one accepts writes"),
    Word("heal", r"heal(ed)?", "the end of a fault"),
    Word(
        "linearizable",
        r"linearizable",
        "clients see the same as if a single server handled one request at a time",
    ),
    Word("lock", r"locks?|holders?", "permission to be the only one doing something, for a limited time"),
    Word(
        "lease",
        r"leases?",
        "how long a holder can rely on its lock, or a leader on its role, unless it renews it",
    ),
    Word("fault", r"faults?", "a failure that the lab causes on purpose and undoes afterwards"),
    Word("paused", r"paused", "frozen; the process keeps its memory and later continues where it was"),
    Word("killed", r"killed", "ended at once; the process restarts with only what it had saved to disk"),
    Word("step down", r"step(ped)? down", "to stop acting as the leader"),
    Word("acknowledged", r"acknowledged", "confirmed to the client as successful"),
    Word("directory", r"directory", "the nodes that keep the map of shards; their leader directs moves"),
    Word(
        "token",
        r"tokens?",
        "a number that grows with each holder of a lock, so late writes can be recognised",
    ),
    Word("shard", r"shards?", "a part of the keys, kept by a few of the nodes"),
    Word("snapshot", r"snapshots?", "all data as of one moment, in place of the writes that led to it"),
    Word("proposer", r"proposers?", "a member that suggests a value to the others"),
    Word("acceptor", r"acceptors?", "a member that votes on the value; more than half of them decide"),
    Word("cas", r"cas", "compare and set: writes a value only if it finds the one that it expects"),
)

_OF_CLOCKS: Final = (
    Word("wall clock", r"wall clocks?", "a machine's time of day, which may be wrong"),
    Word(
        "cause",
        r"before (a cause|one of its causes)",
        "an event that happened before another: at the same member, or with messages leading from it",
    ),
    Word(
        "Lamport time",
        r"Lamport time",
        "a counter that travels with messages; it is larger at an effect than at its cause",
    ),
    Word(
        "vector clock",
        r"vector clocks?",
        "a counter for each member; of two vectors, one is ahead in all or they are concurrent",
    ),
    Word("concurrent", r"events are concurrent", "neither of two events happened before the other"),
)
"""The terms about logical clocks, which any system may have."""

_OF_FAULTS: Final = tuple(word for word in WORDS if word.name in ("heal", "fault", "paused", "killed"))
SERVICE_WORDS: Final = (
    *_OF_FAULTS,
    Word("p99", r"p99", "the time within which 99 of 100 requests were answered"),
    Word(
        "availability",
        r"availability",
        "the share of requests that succeeded in each second, averaged; a hang counts in all its seconds",
    ),
    Word("recovered", r"recover(ed|y)", "errors, latency and throughput are back to normal and stay there"),
)
"""The terms for a service. The others mean something else there, or nothing."""


def explained(
    texts: Iterable[str], *, of_requests: bool = False, own: Sequence[tuple[str, str, str]] = ()
) -> Markup:
    """Renders the terms that occur in the texts, in the order in which a reader meets them.

    `system_terms` are those of the system under load: see `System.glossary`.
    """
    terms = (*_OF_FAULTS, *(Word(*fields) for fields in own)) if own else WORDS
    terms = (*terms, *_OF_CLOCKS)
    text = " ".join(texts)
    occurrences: list[tuple[int, Word]] = []
    for word in SERVICE_WORDS if of_requests else terms:
        # The lookarounds keep a name such as demo-leader-0 from matching.
        match = re.search(rf"(?<![\w-])(?:{word.pattern})(?![\w-])", text, re.IGNORECASE)
        if match:
            occurrences.append((match.start(), word))
    return render("glossary.html", words=[word for _, word in sorted(occurrences)])
