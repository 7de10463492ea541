"""The documents behind the Faults tab of Locust's page, and their sources.

A load pod knows its own operations, by member and by outcome. The operator knows the faults and the leaders,
and sends the load those that concern it. So the tab has one source, whichever way the page was reached. A
load pod serves:

- `POST /faultlab/lab` with a `LabUpdate`: what has changed around the load. Answers 202.
- `GET /faultlab/timeline[?after=ID]`: a `TimelineUpdate`, all that is new since the one that had this id.
"""

import msgspec

from faultlab.contract.web_ui import Change

LOAD_ID = "load"
"""The id of the load itself, in `Tick.loads`. What it did at one member has `LOAD_ID MEMBER`."""

MAX_LAB_UPDATE_BYTES = 4 * 1024**2
"""The maximum size of one `LabUpdate`."""


class LabUpdate(msgspec.Struct, frozen=True, rename="camel"):
    """The changes that the operator sends to a load. A `Lab` among them replaces all earlier state."""

    changes: tuple[Change, ...]
    page: str = ""
    """The external URL of the lab's page; empty if not configured."""


class ErrorCount(msgspec.Struct, frozen=True, rename="camel"):
    """How often one error ended an operation since the load's start, or since its statistics were reset."""

    outcome: str
    """`fail`: it certainly did not happen. `info`: the outcome is unknown."""
    error: str
    """The error that clients saw, without numbers and addresses."""
    count: int
    last_ms: int


class TimelineUpdate(msgspec.Struct, frozen=True, rename="camel"):
    """The answer to one poll of the timeline."""

    id: str
    """The cursor for the next poll."""
    now_ms: int
    """The current time on the load's clock, which also stamps the load's own changes."""
    whole: bool
    """Whether this is a full snapshot that replaces all earlier data."""
    more: bool
    """Whether more changes can be fetched right away."""
    page: str
    told: bool
    """Whether the operator has sent anything yet."""
    errors: tuple[ErrorCount, ...]
    """The most frequent first."""
    changes: tuple[msgspec.Raw, ...]
    """`Change`s, in order."""
