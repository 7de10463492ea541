"""The format of an experiment: who takes part, what clients ask, and what goes wrong when.

Clients and faults are tables by name, so that a lesson's setting can address them: `faults.cut.for_ms`.
Times are milliseconds since the members started. Wherever a member is named, `leader` means the one that
leads at that time.
"""

from collections.abc import Mapping
from typing import Annotated, Any, Literal

import msgspec
from msgspec import Meta

Milliseconds = Annotated[float, Meta(ge=0, le=60_000)]

LEADER = "leader"
ANY = "any"
ALL = "all"


class ExperimentError(ValueError):
    """An experiment that cannot run. The message names the field and what was expected."""


class Table(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The base class of an experiment's tables."""


class Link(Table, frozen=True, kw_only=True):
    """Links that are slower than the others, in both directions. Clients may be named too."""

    members: tuple[str, ...]
    others: tuple[str, ...] = ()
    """The other ends; by default all other members."""
    delay_ms: Milliseconds


class Network(Table, frozen=True, kw_only=True):
    """The network while nothing is wrong."""

    delay_ms: Milliseconds = 1
    """The mean one-way delay. A message takes from half to one and a half times as long."""
    links: dict[str, Link] = {}


class Request(Table, frozen=True, kw_only=True):
    """One line of a client's script."""

    at_ms: Milliseconds
    """When it is sent, or later if the client still waits for the answer to the previous one."""
    send: str
    """A command. `{n}` is replaced by a number that no other request has."""
    member: str | None = None
    """Replaces the client's `member` for this request."""


class Client(Table, frozen=True, kw_only=True):
    """A client that sends one request at a time. Each line of `script` is a step; `repeat` is background."""

    member: str = ANY
    """The recipient: a member, `leader`, `all`, or `any`, which stays with one member until that fails."""
    script: Annotated[tuple[Request, ...], Meta(max_length=200)] = ()
    repeat: tuple[str, ...] = ()
    """Commands that it sends in turn."""
    every_ms: Annotated[float, Meta(ge=1, le=60_000)] = 50
    """The mean pause between an answer and the next command of `repeat`; the seed varies it."""
    from_ms: Milliseconds = 0
    until_ms: Milliseconds = 60_000
    """The time at which the commands of `repeat` stop. They start at `from_ms`."""
    timeout_ms: Annotated[float, Meta(ge=1, le=60_000)] = 250
    retries: Annotated[int, Meta(ge=0, le=5)] = 0
    """How often the client resends a request after a timeout.

    All attempts are one operation in the history.
    """


class Fault(Table, frozen=True, kw_only=True):
    """One fault.

    | kind | effect on `members` | amount |
    |---|---|---|
    | partition | their links to `others` carry nothing | |
    | loss | those links lose messages | the share |
    | delay | those links are slower | milliseconds more, each way |
    | bandwidth | those links carry only so much | bytes a second |
    | crash, power | their processes end; without power, unsynced data goes too and nobody is notified | |
    | pause | their processes stand still | |
    | drift | their clocks run at another speed | the rate, 1 being right |
    | jump | their wall clocks are set | milliseconds ahead |
    | none | nothing: for a setting that takes the fault away | |

    A system may add kinds; see `Stage.inject`.
    """

    kind: str
    at_ms: Milliseconds
    for_ms: Milliseconds | None = None
    """The fault's duration. By default it lasts to the end."""
    members: tuple[str, ...] = ()
    others: tuple[str, ...] = ()
    """The other ends of the links; by default all other members. Clients are affected only if named."""
    direction: Literal["both", "send", "receive"] = "both"
    """The direction of the affected messages, as seen from `members`."""
    amount: Annotated[float, Meta(ge=-1e9, le=1e9)] = 0
    moment: str = ""
    """A failpoint. A crash waits from `at_ms` on until the member reaches this point of its protocol."""
    text: Annotated[str, Meta(max_length=200)] = ""
    """Replaces the text of the step in which the fault begins."""


class Experiment(Table, frozen=True, kw_only=True):
    """A lesson's `[simulated]` table."""

    system: str
    members: dict[str, Annotated[int, Meta(ge=0, le=9)]]
    """The number of members of each role. They are called ROLE-0, ROLE-1 and so on."""
    settings: dict[str, Any] = {}
    """The system's own settings."""
    rule: str = ""
    """A safety rule that the members break, as in `faultlab sim --break`."""
    lasts_ms: Milliseconds
    show_from_ms: Milliseconds = 0
    """The time of the first step; what happens earlier is preparation."""
    show: tuple[str, ...] = ()
    """The topics that become steps, besides faults and scripted requests.

    The system's module defines them.
    """
    network: Network = Network()
    disk_ms: Milliseconds = 0.3
    clients: Annotated[dict[str, Client], Meta(max_length=8)] = {}
    faults: Annotated[dict[str, Fault], Meta(max_length=16)] = {}


def decode[Shape](table: Mapping[str, Any], shape: type[Shape], field_path: str = "simulated") -> Shape:
    """Converts plain values to the type `shape`. Raises ExperimentError, which names `field_path`."""
    try:
        return msgspec.convert(table, shape)
    except msgspec.ValidationError as error:
        raise ExperimentError(f"{field_path}: {error}") from error


def ms_to_ns(milliseconds: float) -> int:
    """Converts milliseconds to nanoseconds, the simulator's unit."""
    return round(milliseconds * 1_000_000)
