"""The summary of a run, which a reader should see first: `VerdictDocument.lesson`.

The terminal, the report, the lab's page, JUnit and the job summary all show a `Summary` in the order of its
fields, and add no words of their own.
"""

from typing import Literal

import msgspec

Tone = Literal["held", "shown", "prevented", "broken", "unproven"]
"""`held`: a Pass in which nothing went wrong (green). `shown`: a Pass with the damage that its scenario
intends (amber). `prevented`: a Pass in which changed settings kept that damage away (green). `broken`: a Fail
(red). `unproven`: Inconclusive."""

Unit = Literal["count", "ms", "dollars", "share", "perSecond", "bytes"]


class Figure(msgspec.Struct, frozen=True, rename="camel"):
    """One number of a summary: a tile of the report, and a row of a comparison."""

    name: str
    """Identifies the figure across runs: `writesLost`."""
    label: str
    """The text for display: `Writes lost`."""
    value: float
    """The number. A `share` is from 0 to 1."""
    unit: Unit = "count"
    harm: bool = False
    """Whether any value above zero is damage."""


class Damage(msgspec.Struct, frozen=True, rename="camel"):
    """What a violated check cost, counted as its victims would count it."""

    size: float
    unit: Unit
    clause: str
    """States the size, and can be joined to others by "and": `68 acknowledged writes were lost`."""
    onsets_ns: tuple[int, ...] = ()
    """When each instance (a write, a read, an order) began to go wrong, in order, on the history's clock.
    Faults are blamed by these. Empty if it is not known. Only the judge has them: verdict.json does not."""
    may_precede_fault: bool = False
    """Whether a later fault can be to blame, as for a write that is dated by its acknowledgement."""


class Remedy(msgspec.Struct, frozen=True, rename="camel"):
    """One of the scenario's `alternatives` that prevents damage of this run."""

    title: str
    """What it changes: `Wait for a quorum of replicas`."""
    command: str
    """The command that runs it: `faultlab run postgres-async-failover --set replication=quorum`."""
    prevents: tuple[str, ...] = ()
    """The names of the anomalies."""


class Summary(msgspec.Struct, frozen=True, rename="camel"):
    """The summary at the top of a verdict."""

    title: str
    """The scenario's title, or else its name."""
    tone: Tone
    happened: str
    """The outcome in a sentence: `Shown, as intended: 68 acknowledged writes were lost.`"""
    cause: str = ""
    """The fault that did the damage, or a statement that this is unknown.

    Without damage: what the system withstood.
    """
    blamed: tuple[str, ...] = ()
    """The names of the faults in whose time the damage began."""
    remarks: tuple[str, ...] = ()
    """At most two further sentences, without which the scenario's point would be missed."""
    why: str = ""
    """The scenario's own explanation of the anomaly, its `description`; set only if the unchanged scenario
    showed it.
    """
    remedies: tuple[Remedy, ...] = ()
    no_remedy: str = ""
    """A sentence for damage that none of `remedies` prevents."""
    figures: tuple[Figure, ...] = ()
    """The figures that could be determined, the most significant first.

    The report's tiles are the first six.
    """
    settings: tuple[str, ...] = ()
    """The run's `--set` values, each as FIELD=VALUE. Views show them after `happened`."""
    remarks_in_checks: tuple[str, ...] = ()
    """The `remarks` whose facts are also in a check's message. A view that shows both leaves these out."""
