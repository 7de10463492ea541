"""The configuration, status and history formats of a LockComparison's clients and guard.

`faultlab-node guard` watches over what the locks are to protect. `faultlab-node lockers --config FILE` are
clients of one lock; beside `/status` and `/events` on ADMIN_PORT they serve on LOCUST_PORT what a load pod
does (contract/load.py): `/faultlab/status`, `/faultlab/finish` and `/faultlab/history`.

In that history each hold is an `acquire` and a `release` of the lock, by the key that names its backend. The
hold's value is `[HOLD, TOKEN]`, with None where the backend has no tokens. A hold that was not given back in
time ends when its lease did: from then on nobody relies on it. To `enter` is to tell the guard of a hold, by
its name. A `guarded` operation is a write to what the lock protects, under a hold; its result, `[HOLD, OPEN,
FENCED]`, says whether the register without a check took it, and the one with a check. A `wait` accompanies an
`acquire` whose client woke up meanwhile only to see whether it had the lock, and says how often, whatever
came of it. The last client of a process to end reads the `contents` of what the lock protects (`Contents`).
To have `lost` a hold is the moment at which its client learns that it cannot rely on it any longer. A client
is one process at the lock and others for all else: a late write is answered after its hold is over.

The guard's events, whose facts are in `faultlab.contract.facts.locks`, with the `detail` that readers of
earlier releases take:

- `Overlap`, `LOCK SECOND FIRST`: a hold entered while another was inside with a valid lease.
- `OverlapEnded`, the same detail: one of the two has left, or its lease has run out.
- `StaleWrite`, `LOCK WRITER LATEST accepted|refused`: a write arrived after a later hold had entered.
- `Evidence`, an `Evidence` as JSON: follows each `Overlap` and `StaleWrite`.

Runs recorded by older releases have neither `OverlapEnded` nor `Evidence`.
"""

from typing import Final, NamedTuple

import msgspec

from faultlab.contract.member import MemberStatus

WAIT: Final = "wait"
CONTENTS: Final = "contents"
LOST: Final = "lost"
"""The operations of a lock history; see the module docstring."""
ARRIVING: Final = 0.25
"""The share of each step in which its clients ramp up; it does not count towards the pace."""
LEAVING: Final = 0.1
"""The final share of each step, without new requests, so that the next starts on a quiet machine."""
UNUSUAL_S: Final = 1.0
"""A lock is unavailable while clients wait for it and nobody gets it for longer than this."""
OVERLAP: Final = "Overlap"
OVERLAP_ENDED: Final = "OverlapEnded"
STALE_WRITE: Final = "StaleWrite"
EVIDENCE: Final = "Evidence"
HOLDERS: Final = "holders"
"""In the guard's status, beside each lock's counts: the token of each hold inside with a valid lease."""
LEASES: Final = "leasesLeftMs"
"""The key of the guard's status that has the time left on each current holder's lease."""


def owner_of(hold: str) -> tuple[str, int]:
    """The pod and the client's number in a hold's name, which is `POD/CLIENT-SEQUENCE`."""
    pod, _, rest = hold.partition("/")
    client = rest.partition("-")[0]
    return pod, int(client) if client.isdecimal() else 0


class Evidence(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """Details of an overlap or a stale write that only the guard knows."""

    about: str
    """The `detail` of that event."""
    lease_left_ms: int | None = None
    """The remaining lease of the earlier holder; negative once the lease has run out, None if the guard does
    not know it."""
    before: str | None = None
    """The fenced register's value before a stale write."""
    after: str | None = None
    highest_token: int | None = None


class LockersConfig(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """The JSON file of `faultlab-node lockers --config FILE`: some clients of one lock."""

    name: str
    """The name of the pod."""
    backend: str
    """The backend's name in the comparison; also the history's key and the lock's name at the guard."""
    url: str
    """The lock's URL for `faultlab.locks`: `redlock://a:6379,b:6379,c:6379`."""
    guard: str
    """HOST:PORT of the guard's client port."""
    clients: int = 5
    lease_ms: int = 3000
    work_ms: int = 50
    """How long a client stays in the critical section, beside its write."""
    rest_ms: int = 0
    """The pause between two holds of one client."""
    after_ms: int = 0
    """The delay before the first hold."""
    steps: tuple[int, ...] = ()
    """The number of active clients in each step of this lock's turn, recorded as the value of each `acquire`.
    If empty, all clients run all the time."""
    step_ms: int = 0
    """The duration of one step."""
    turn: int = 0
    """This lock's index among the locks that take turns, from 0."""
    locks: int = 1
    """The number of locks that take turns."""
    extend: bool = True
    """Whether a hold is extended for as long as its client works."""
    seed: int = 1
    data_dir: str = "/data"


class Holding(msgspec.Struct, frozen=True, rename="camel"):
    """One client's current hold."""

    client: int
    hold: str
    token: int | None = None


class LockersStatus(MemberStatus, frozen=True, rename="camel", kw_only=True):
    """`GET /status` of the clients of one lock."""

    backend: str
    holds: int = 0
    """Completed holds."""
    refused: int = 0
    """Attempts that found the lock held."""
    unsure: int = 0
    """Attempts with an unknown outcome."""
    lost: int = 0
    """Holds whose lease expired before the release."""
    holding: tuple[Holding, ...] = ()
    acquire_p50_ms: float | None = None
    acquire_p99_ms: float | None = None
    """The 99th percentile of the last thousand acquisitions."""


class LockCounts(msgspec.Struct, frozen=True, rename="camel"):
    """The guard's counters for one lock."""

    holds: int = 0
    """Holds that entered the critical section."""
    overlaps: int = 0
    """Holds that entered while another was inside with a valid lease."""
    stale_accepted: int = 0
    """Writes that the unfenced register accepted after a later hold had entered."""
    stale_refused: int = 0
    """The number of stale writes that the fenced register refused."""
    available_percent: float | None = None
    """The share of the time since the first hold in which the lock was available, see UNUSUAL_S."""


class Kept(msgspec.Struct, frozen=True, rename="camel"):
    """A register, and the ledger of its writes."""

    value: str | None = None
    writes: int = 0
    """The number of accepted writes."""
    ledger: tuple[str, ...] = ()
    """The most recent holds that wrote, in arrival order."""


class Contents(msgspec.Struct, frozen=True, rename="camel"):
    """The data that a lock protects, kept twice."""

    open: Kept = Kept()
    """Accepts every write."""
    fenced: Kept = Kept()
    """Checks fencing tokens."""


class Verdicts(NamedTuple):
    """The guard's reply to a write: whether each register accepted it."""

    open: bool
    fenced: bool
