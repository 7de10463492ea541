"""What the coordinator tells each worker.

The settings are state, not commands. A master sends them when they change and in reply to each report, so a
worker that joins late or misses a message needs no special case.
"""

from typing import Literal

import msgspec

from faultlab.contract.load import Keys, Mix

Stage = Literal["run", "drain", "finish"]


class Share(msgspec.Struct, frozen=True):
    """One worker's place among those that are live."""

    rank: int
    """The worker's position among the live ones, from 0. It changes when other workers come and go."""
    workers: int
    first_key: int = 0
    """A number of the `sequential` distribution beyond those that were taken under earlier shares."""


class Traffic(msgspec.Struct, frozen=True):
    """The mix and the keys of a load that has changed them."""

    mix: Mix
    keys: Keys
    first_keys: Keys
    prefix: str
    """The prefix of the keys' names. It comes from the master, as a later pod may be configured otherwise."""


class WorkerSettings(msgspec.Struct, frozen=True):
    """The state that a worker should be in. Following the same settings again changes nothing."""

    share: Share | None
    """None for a worker that is leaving."""
    rate: float | None
    """The operations per second of all workers together; None for a closed loop."""
    rate_resets: int = 0
    """How often a new rate has restarted the schedule and the measurement. A shape's rates do not."""
    addresses: dict[str, str | None] = {}
    """See `LoadStatus.addresses`."""
    stage: Stage = "run"
    is_set_up: bool = False
    """Whether a master in another pod has set up the store for a user's client, and tried the client."""
    all_drained: bool = False
    """Whether no worker has an open operation any more."""
    may_exit: bool = False
    """Whether the master has all that it needs of this worker, which is leaving."""
    now_ns: int = 0
    """The master's monotonic clock when it sent this."""
    wall_ns: int = 0
    """The master's wall clock when it sent this."""
    start_ns: int = 0
    """The history's time zero on the master's monotonic clock."""
    traffic: Traffic | None = None
    """None as long as the mix and the keys have never changed."""
