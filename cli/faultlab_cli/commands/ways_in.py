"""The three things that the terminal, the page and the site offer a newcomer."""

from typing import Final, NamedTuple


class WayIn(NamedTuple):
    """One suggested first step for a newcomer."""

    name: str
    title: str
    takes: str
    """How long it takes, in words."""
    text: str
    command: str


WAYS_IN: Final = (
    WayIn(
        "see",
        "See one failover",
        "a minute",
        "Cut off the leader of a cluster under load, and watch another take over.",
        "faultlab run raft-leader-partition",
    ),
    WayIn(
        "learn",
        "Learn",
        "an hour",
        "A first hour of ten lessons, with many more behind it: predict what a fault will do, then watch it.",
        "faultlab learn",
    ),
    WayIn(
        "test",
        "Find failures in your own system",
        "ten minutes",
        "The lab tries faults on your service or store, and writes a scenario for each failure.",
        "faultlab find NAMESPACE",
    ),
)
