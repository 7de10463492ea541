"""The configuration, status and history formats of a LockComparison's clients and guard.

`faultlab-node guard` watches over what the locks protect. `faultlab-node lock-clients --config FILE` runs
clients of one lock; beside `/status` and `/events` on ADMIN_PORT they serve on LOCUST_PORT what a load pod
does (contract/load.py): `/faultlab/status`, `/faultlab/finish` and `/faultlab/history`.

In that history each *tenure* of a lock is an `acquire` and a `release`, on the key that names its backend.
The tenure's value is `[ID, TOKEN]`: its name, and its fencing token or None. A tenure that was not released
in time ends when its lease did, since from then on nobody relies on it. The other operations are:

- `enter` announces a tenure to the guard, by its name.
- `guarded` is a write to what the lock protects, during a tenure. Its result, `[HOLD, OPEN, FENCED]`, says
  whether the register without a token check accepted it, and whether the one with a check did.
- `wait` accompanies an `acquire` whose client woke up meanwhile only to see whether it had the lock. It says
  how often that happened, whatever the outcome.
- `contents` reads what the lock protects (`Contents`). The last client of a process to end does that.
- `lost` marks the time at which a client learns that it can no longer rely on its tenure.

A client is one process at the lock and other processes for everything else, because a late write is answered
after its tenure is over.

The guard's events, whose facts are in `faultlab.contract.facts.locks`:

- `Overlap`: a holder entered while another was inside with a valid lease.
- `OverlapEnded`: one of the two has left, or its lease has run out.
- `StaleWrite`: a write arrived after a later holder had entered.
- `Evidence`: follows each `Overlap` and `StaleWrite`.
- `LeaseExpired`: the lease of a holder ran out before it left, as when it is paused or killed.
- `LockRecovered`: a client got a lock that had been unavailable. Only clients without a history report that.
- `HolderReturned`: a client that never left its last tenure, as after a kill, holds the lock again.
- `TokensRestarted`: a lock's servers have lost their data, and give out low tokens again.
"""

from typing import Final, NamedTuple

import msgspec

from faultlab.contract.load import Locustfile
from faultlab.contract.member import MemberStatus

WAIT: Final = "wait"
CONTENTS: Final = "contents"
LOST: Final = "lost"
"""The operations of a lock history; see the module docstring."""
KILLED: Final = "the client was killed"
"""The error of the operations that a client's successor ends for it, at the time of its last event."""
RAMP_UP_SHARE: Final = 0.25
"""The share of each step in which its clients ramp up; it does not count towards the pace."""
RAMP_DOWN_SHARE: Final = 0.1
"""The final share of each step, without new requests, so that the next starts on a quiet machine."""
UNAVAILABLE_AFTER_S: Final = 1.0
"""A lock is unavailable while clients wait for it and nobody gets it for longer than this."""
OVERLAP: Final = "Overlap"
OVERLAP_ENDED: Final = "OverlapEnded"
STALE_WRITE: Final = "StaleWrite"
EVIDENCE: Final = "Evidence"
LEASE_EXPIRED: Final = "LeaseExpired"
LOCK_RECOVERED: Final = "LockRecovered"
HOLDER_RETURNED: Final = "HolderReturned"
TOKENS_RESTARTED: Final = "TokensRestarted"
HOLDERS: Final = "holders"
"""The key of the guard's status that has the token of each holder that is inside with a valid lease."""
LEASES: Final = "leasesLeftMs"
"""The key of the guard's status that has the time left on each current holder's lease."""
TIMELINE: Final = "timeline"
"""The key of the guard's status that has the `LockTimeline` of the last seconds."""
SUPERSEDED: Final = "superseded"
"""The key of the guard's status that lists the pods with a client that is still inside, although a later
holder has entered."""


def parse_tenure_owner(tenure: str) -> tuple[str, int]:
    """Returns the pod and the client's number from a tenure's name, which is `POD/CLIENT-SEQUENCE`."""
    pod, _, rest = tenure.partition("/")
    client = rest.partition("-")[0]
    return pod, int(client) if client.isdecimal() else 0


class LockersConfig(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """The JSON file of `faultlab-node lock-clients --config FILE`: some clients of one lock."""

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
    """The pause between two tenures of one client."""
    after_ms: int = 0
    """The delay before the first tenure."""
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
    """Whether a lease is renewed for as long as its client works."""
    seed: int = 1
    data_dir: str = ""
    """The folder in which the history outlives the process. If empty, the history is only in memory."""
    record: bool = True
    """Whether the clients keep a history."""
    code: Locustfile | None = None
    """The file with the user's own class, which then gets the addresses in `url`."""


class Holding(msgspec.Struct, frozen=True, rename="camel"):
    """One client's current tenure of the lock."""

    client: int
    hold: str
    token: int | None = None


class LockersStatus(MemberStatus, frozen=True, rename="camel", kw_only=True):
    """`GET /status` of the clients of one lock."""

    backend: str
    holds: int = 0
    """The number of completed tenures."""
    refused: int = 0
    """Attempts that found the lock held."""
    unsure: int = 0
    """Attempts with an unknown outcome."""
    lost: int = 0
    """The number of tenures whose lease expired before the release."""
    holding: tuple[Holding, ...] = ()
    acquire_p50_ms: float | None = None
    acquire_p99_ms: float | None = None
    """The 99th percentile of the last thousand acquisitions."""


class LockCounts(msgspec.Struct, frozen=True, rename="camel"):
    """The guard's counters for one lock."""

    holds: int = 0
    """The number of holders that entered the critical section."""
    overlaps: int = 0
    """The number of holders that entered while another was inside with a valid lease."""
    stale_accepted: int = 0
    """The number of writes that the unfenced register accepted after a later holder had entered."""
    stale_refused: int = 0
    """The number of stale writes that the fenced register refused."""
    available_percent: float | None = None
    """The share of the time since the first tenure in which the lock was available; see
    `UNAVAILABLE_AFTER_S`.
    """
    longest_outage_ms: int | None = None
    """The longest time that a `LockRecovered` reported."""


class GuardedRegister(msgspec.Struct, frozen=True, rename="camel"):
    """A register, and the ledger of its writes."""

    value: str | None = None
    writes: int = 0
    """The number of accepted writes."""
    ledger: tuple[str, ...] = ()
    """The most recent tenures that wrote, in arrival order."""


class Contents(msgspec.Struct, frozen=True, rename="camel"):
    """The data that a lock protects, kept twice."""

    open: GuardedRegister = GuardedRegister()
    """The register that accepts every write."""
    fenced: GuardedRegister = GuardedRegister()
    """The register that checks fencing tokens."""


class WriteResults(NamedTuple):
    """The guard's reply to a write: whether each register accepted it."""

    open: bool
    fenced: bool
