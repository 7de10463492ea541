"""The documents of the lab's page: the lab's state and its changes, live and for past runs.

All addresses are relative to the page, which may be served under a path prefix. Times are `...Ms`,
milliseconds since 1970 (UTC). `id` of a system, load or fault is `KIND/NAMESPACE/NAME`, of a run its uid.

- `GET v1/lab`: a `Lab`.
- `GET v1/lab/stream[?back=SECONDS]`: server-sent events, each with an `id:` and a `data:` that is one
  `Change`, told apart by `type`. The first is a `Lab`; with `back` (at most 3600) it is the lab as it was
  then, and all that has happened since follows at once. A browser's EventSource takes up a broken stream by
  itself (`Last-Event-ID`). Where that is not possible any more, a `Lab` comes again and replaces
  everything. With `follow=false` the stream ends at the present. The named events are no changes: `alive`
  comes while nothing happens, and `stopped` from an embedded world that stops.
- `GET v1/runs/UID/replay`: `{"changes": [Change, ...]}` of a past run, in the order of `atMs`; the first is
  a `Lab`.
- `GET v1/runs/UID/proofs`: `{"proofs": [Proof, ...]}` (`contract/proofs.py`): for each invariant that a past
  run broke, the operations that show it.
- `GET v1/runs/UID/differences?from=UID`: `Differences`: in which settings a past run differs from another.
- `GET v1/lab/actions`: `{"actions": [Action, ...]}`, all actions. `POST v1/lab/actions` with an `Order` as
  JSON does it, and answers `Done` (201). 4xx come with a sentence as plain text.

Without `TOKEN_HEADER`, the lab and its stream have only the lab's own systems, and past runs and actions
are refused with 403.

One rule gives the lab's state at any time: `lab` replaces everything; `system`, `load`, `fault`,
`run`, `spread` and `holds` replace the one of the same `type` and `id`, whole; `gone` takes all away that has
its `id`. `tick` and `mark` are no state but points on the time axis. What is None or empty is left out of the
JSON, and so is what has its default.
"""

from typing import Any, Literal

import msgspec

from faultlab.contract.clocks import Stamp
from faultlab.contract.facts.common import NodeLoss
from faultlab.contract.load import LoadPhase
from faultlab.contract.member import Weight
from faultlab.contract.run import Phase, Verdict
from faultlab.contract.summary import Summary
from faultlab.contract.web_ui.actions import Action as Action
from faultlab.contract.web_ui.actions import ActionList as ActionList
from faultlab.contract.web_ui.actions import Answer as Answer
from faultlab.contract.web_ui.actions import Done as Done
from faultlab.contract.web_ui.actions import Order as Order
from faultlab.contract.web_ui.document import Document
from faultlab.contract.web_ui.drawing import Drawing
from faultlab.contract.web_ui.locks import LockTimeline, LockTotals

TOKEN_HEADER = "X-Faultlab-Token"
"""The header in which programs send the lab's token."""
TOKEN_SECRET = "faultlab-token"
"""The Secret whose `key` is the token. The operator creates it in its own namespace."""

TICK_MS = 250
"""How much time one `Tick` covers."""


def serialized_default[T](default: T) -> T:
    """Returns a field default that is serialized even so, so that readers need not know the initial phase."""
    field: T = msgspec.field(default_factory=lambda: default)
    return field


class Member(Document, frozen=True):
    """The last known state of one member."""

    name: str
    reachable: bool = False
    """Whether it answered the latest poll."""
    ready: bool = False
    """Whether the member considers itself able to serve clients."""
    role: str | None = None
    """The system's own name for the role; None if it has no roles or the role is unknown."""
    term: int | None = None
    leader: str | None = None
    """The leader according to this member, which may be itself. One that was cut off may be wrong."""
    place: str | None = None
    """The member's fixed role, if its system has any: `client`, `guard`, `acceptor`."""
    part: str | None = None
    """The compared part of the system that it belongs to, such as a lock backend."""
    version: str | None = None
    workload: str | None = None
    """The name of its Deployment, StatefulSet or other controller, where the lab did not make the pod."""
    node: str | None = None
    """The machine on which it runs, or ran last. None if not measured, and in a cluster of one node."""
    zone: str | None = None
    node_loss: NodeLoss | None = None


class System(Document, frozen=True, tag="system", tag_field="type"):
    """One running system, managed or external."""

    at_ms: int
    id: str
    kind: str
    namespace: str
    name: str
    ready: bool = False
    leader: str | None = None
    """The leader by the latest term and most members' reports; None while there is none."""
    term: int | None = None
    """The highest term that any member knows."""
    members: tuple[Member, ...] = ()
    message: str = ""
    """Why it is not ready, in words."""
    keys: bool = False
    """Whether its members support the actions on `key`."""
    drawing: Drawing | None = None
    created_ms: int | None = None
    """Live only: the resource's creation, in whole seconds. It tells a system from its predecessor."""


class Load(Document, frozen=True, tag="load", tag_field="type"):
    """Clients of a system."""

    at_ms: int
    id: str
    system: str | None = None
    """The system's id."""
    pods: tuple[str, ...] = ()
    """Where they run: the names that represent clients in `Edge`."""
    phase: LoadPhase = serialized_default("starting")
    users: int = 0
    offered_per_second: float | None = None
    """None for a closed loop."""
    page: str | None = None
    """The address of Locust's own page."""


class Edge(Document, frozen=True):
    """A cut or degraded link from `source` to `target`, each a member's or a load pod's name."""

    source: str
    target: str
    state: Literal["cut", "slow"] = serialized_default("cut")


class Bundle(Document, frozen=True):
    """The edges from each of `sources` to each of `targets`."""

    sources: tuple[str, ...]
    targets: tuple[str, ...]
    state: Literal["cut", "slow"] = serialized_default("cut")


class Onset(Document, frozen=True):
    """When a fault began to act on one member."""

    member: str
    began_ms: int


class BandGap(Document, frozen=True):
    """A period in which a fault was not in effect. Without an end, it lasts until the fault's."""

    began_ms: int
    ended_ms: int | None = None
    lapsed: bool = False
    """Whether its lease had run out. Otherwise it was paused, or it flaps."""


type FaultPhase = Literal["waiting", "standing", "healing", "over", "refused"]
"""`waiting`: it may still begin, or begin again, as when another fault holds its targets. `healing`: it has
ended, and the heal is being verified. `refused`: it never begins."""


class Fault(Document, frozen=True, tag="fault", tag_field="type"):
    """One fault; a band on the time axis from `beganMs` to `endedMs`. It is in effect while `standing`."""

    at_ms: int
    id: str
    kind: str
    phase: FaultPhase = serialized_default("waiting")
    does: str = ""
    """A description of the effect: `cuts demo-0 | demo-1,demo-2 (isolate)`."""
    system: str | None = None
    """The id of the system that it is aimed at."""
    members: tuple[str, ...] = ()
    """The affected members; for a partition, those on the isolated side."""
    makes: str | None = None
    """The effect on these members: `paused`, `killed`, `clock shifted`. None where it is about edges."""
    edges: tuple[Edge, ...] = ()
    """The directed links that the fault cuts."""
    began_ms: int | None = None
    observed_ms: int | None = None
    """When the effect was first measured."""
    ends_ms: int | None = None
    """The scheduled end."""
    ended_ms: int | None = None
    verified_ms: int | None = None
    """When the heal was verified."""
    run: str | None = None
    """The id of the run that it belongs to."""
    message: str = ""
    onsets: tuple[Onset, ...] | None = None
    """The members that the fault has reached, and when; only for a fault that waits for a failpoint."""
    timing: str = ""
    """A description of the failpoint: `just before a write`."""
    bundles: tuple[Bundle, ...] = ()
    """The compact form that replaces `edges` if there are more than 512."""
    nodes: tuple[str, ...] = ()
    """The machines on which it acts as a whole. It then concerns every system with a member there."""
    title: str = ""
    """The fault's title in the scenario's timeline. Only a replay has it."""
    gaps: tuple[BandGap, ...] = ()
    """The latest gaps in its band."""


class PhaseSpan(Document, frozen=True):
    """One phase of a run; the current phase has no end."""

    name: Phase
    began_ms: int
    ended_ms: int | None = None


class CheckResult(Document, frozen=True):
    """The judge's result for one check."""

    name: str
    result: Literal["pass", "fail", "unknown"]
    message: str = ""
    shown: bool = False
    """Whether it is an intended anomaly that occurred; one that a setting prevented passes too."""


class Tile(Document, frozen=True):
    """A figure of a summary, formatted as in the terminal and the report."""

    label: str
    text: str
    harmed: bool = False
    """Whether the figure is damage."""


class Run(Document, frozen=True, tag="run", tag_field="type"):
    """One run of a scenario."""

    at_ms: int
    id: str
    namespace: str
    name: str
    title: str = ""
    phase: Phase = serialized_default("Pending")
    phases: tuple[PhaseSpan, ...] = ()
    began_ms: int | None = None
    ended_ms: int | None = None
    expected_ms: int = 0
    """How long it takes if nothing goes wrong."""
    expects: tuple[str, ...] = ()
    """The conditions for a Pass, as named in the manifest."""
    meanings: dict[str, str] = msgspec.field(default_factory=dict)
    """A sentence that explains each of `expects` and `checks`."""
    verdict: Verdict | None = None
    reasons: tuple[str, ...] = ()
    checks: tuple[CheckResult, ...] = ()
    story: tuple[str, ...] = ()
    """The run's narrative, in sentences."""
    systems: tuple[str, ...] = ()
    """The ids of the run's systems."""
    files: dict[str, int] = msgspec.field(default_factory=dict)
    """The size in bytes of each file, by name, or 0 if that is not known.

    The files are at `v1/runs/ID/artifacts/NAME`.
    """
    headline: tuple[str, ...] = ()
    """The systems' main results; `lesson` has them too."""
    intended: dict[str, str] = msgspec.field(default_factory=dict)
    """A description of each of `expects` and `checks` that is an anomaly which the scenario is meant to show.
    """
    lesson: Summary | None = None
    """The summary at the top of the verdict. In a live run, it arrives shortly after `verdict`."""
    tiles: tuple[Tile, ...] = ()
    """The summary's figures."""
    run_with: str = ""
    """The line that names the summary's settings, quoted for a shell."""


class NodeLoad(Document, frozen=True):
    """One node's load."""

    name: str
    per_second: float = 0.0
    """Operations per second."""
    refused_per_second: float = 0.0
    """Operations refused for lack of capacity."""
    capacity: float | None = None
    """Operations per second; None is unlimited."""
    leads: int = 0
    """The number of shards that it leads."""
    holds: int = 0
    silent: bool = False
    """Whether its load is unknown, because its reports do not reach the directory's leader."""


class ShardLoad(Document, frozen=True):
    """One shard."""

    name: str
    leader: str | None = None
    nodes: tuple[str, ...] = ()
    per_second: float = 0.0
    keys: int = 0
    places: str = ""
    """The shard's key or slot ranges, for display."""


class Move(Document, frozen=True):
    """Keys on their way from one shard or node to another."""

    id: int
    what: str
    """`move`, `split` or `merge`."""
    source: str
    """The source shard."""
    target: str
    """The target shard; equal to `source` if only its nodes change."""
    nodes: tuple[str, ...] = ()
    """The destination nodes."""
    copied: int = 0
    """The number of keys copied so far."""
    reason: str = ""


class HotKey(Document, frozen=True):
    """A key that receives a large share of the load."""

    key: str
    share: float
    """A share of all operations, 0 to 1."""


class Mitigation(Document, frozen=True):
    """A mitigation that is in force: an entry of a ShardedStore's `status.rulesInForce`."""

    what: str
    undone: str
    """When it is undone, in words."""
    not_before_ms: int | None = None
    """Until when it stays even if it is unnecessary."""


class Spread(Document, frozen=True, tag="spread", tag_field="type"):
    """A sharded system's current load distribution: one column of the heat map."""

    at_ms: int
    id: str
    """The system's id."""
    nodes: tuple[NodeLoad, ...] = ()
    shards: tuple[ShardLoad, ...] = ()
    moves: tuple[Move, ...] = ()
    hot_keys: tuple[HotKey, ...] = ()
    max_to_mean: float | None = None
    """The busiest node relative to the mean: 1 is even."""
    mitigator: str | None = None
    """The mitigator's mode: `off`, `observe` or `act`. None if not measured."""
    mitigations: tuple[Mitigation, ...] | None = None
    """None in a replay."""
    lag_ms: int = 0
    """The nodes' rates are those of an interval that began so long before `at_ms`."""


class Hold(Document, frozen=True):
    """A client holds a lock, and its lease is valid."""

    lock: str
    member: str
    client: int
    """The client's number within the member."""
    token: int | None = None
    """The fencing token, where the lock has any."""
    lease_left_ms: int | None = None
    """Live only: the time left on the lease at the `atMs` of its `Holds`."""
    acquired_ms: int | None = None
    """When the client got the lock. Only a replay has it, as a history does not record renewals."""


class Holds(Document, frozen=True, tag="holds", tag_field="type"):
    """The holders of a system's locks; live, sampled several times a second. See also `Clash`."""

    at_ms: int
    id: str
    """The system's id."""
    holds: tuple[Hold, ...] = ()
    timeline: LockTimeline | None = None
    """Live, the last seconds. A replay has its whole timeline in its first `Holds`."""
    totals: dict[str, LockTotals] = msgspec.field(default_factory=dict)
    """Live only, by lock: a page has only the latest marks, whereas a replay has all of them."""


class Clash(Document, frozen=True):
    """Two holders of one lock, from a mark `Overlap` until the mark `OverlapEnded` with the same `id`."""

    id: str
    lock: str
    holders: tuple[Hold, ...]
    """The holders, in the order in which they entered."""


class Slice(Document, frozen=True):
    """The outcomes of a load's operations in one tick, by reply time."""

    ok: int = 0
    fail: int = 0
    """Operations that certainly failed."""
    info: int = 0
    """Operations with an unknown outcome."""
    p50_ms: float | None = None
    p99_ms: float | None = None
    """The 99th percentile of successful operations. Live they are those of the last second, in a replay of
    this tick alone."""
    missed: int = 0
    """Scheduled operations that no user was free to start. Only a load's own Faults tab has them."""


class LogEnds(Document, frozen=True):
    """A member's replication progress; fields that its system lacks are None."""

    last: int | None = None
    committed: int | None = None
    applied: int | None = None
    snapshot: int | None = None
    """Entries up to here are in a snapshot only."""
    keys: int | None = None
    """The number of keys that a replica without a log stores."""
    behind: int | None = None
    """The number of updates that it knows it lacks."""
    hints: int | None = None
    """The number of writes that it has yet to hand over to other members."""
    picture: dict[str, Any] | None = None
    """Whatever else its system's diagram draws: a hosted protocol's `status_fields["picture"]`."""


WHOLE_SYSTEM = "(system)"
"""The key in `Tick.logs` of the entry whose `picture` has the totals that the operator adds up."""
REPLICA_FIELDS = ("keys", "behind", "hints")
"""The fields of `LogEnds` that a hosted protocol may report in its status."""
REPLICA_STATE = "ReplicaState"
"""The type of the checkpoint event whose facts record these fields, for replays."""


class Tick(Document, frozen=True, tag="tick", tag_field="type"):
    """The TICK_MS that end at `atMs`. Left out while nothing moves."""

    at_ms: int
    loads: dict[str, Slice] = msgspec.field(default_factory=dict)
    """The outcomes, by the load's id. Those of a load that is left out are unknown, not zero."""
    logs: dict[str, dict[str, LogEnds]] = msgspec.field(default_factory=dict)
    """The progress of the members that have advanced, by the system's id and the member's name."""


class Mark(Document, frozen=True, tag="mark", tag_field="type"):
    """Something happened at one time: `message` says it in one line for people, and `facts` as data.

    `event` is the source's event type. Systems with leaders emit LeaderElected, LeaderLost, LeaderKnown,
    RoleChanged and Started, some also ElectionStarted. `weight` is `alarm` for a violated invariant, `news`
    for notable events and `detail` for the rest. The times of faults and phases are in `Fault` and `Run`.
    """

    at_ms: int
    event: str
    message: str
    weight: Weight = serialized_default("news")
    of: str | None = None
    """The id of the system, load or run that it is about."""
    member: str | None = None
    term: int | None = None
    leader: str | None = None
    clash: Clash | None = None
    namespace: str | None = None
    """Set by `faultlab events`; in the stream it follows from `of`."""
    clocks: Stamp | None = None
    facts: dict[str, Any] | None = None


class Gone(Document, frozen=True, tag="gone", tag_field="type"):
    """A system, load, fault or run is not there any more. Runs stay at `v1/runs`."""

    at_ms: int
    id: str


class Lab(Document, frozen=True, tag="lab", tag_field="type"):
    """A snapshot of the whole lab."""

    at_ms: int
    world: str = ""
    """`embedded` or `kubernetes`."""
    systems: tuple[System, ...] = ()
    loads: tuple[Load, ...] = ()
    faults: tuple[Fault, ...] = ()
    """Active and pending faults, and those that ended in the last minutes."""
    runs: tuple[Run, ...] = ()
    """Active and recently finished runs."""
    spreads: tuple[Spread, ...] = ()
    holds: tuple[Holds, ...] = ()
    page: str = ""
    """The external URL of the lab's page; empty if not configured."""


type Change = Lab | System | Load | Fault | Run | Spread | Holds | Tick | Mark | Gone


class Replay(Document, frozen=True):
    """`GET v1/runs/UID/replay`."""

    changes: tuple[Change, ...]


class Difference(Document, frozen=True):
    """A setting that two runs do not have in common."""

    name: str
    before: str
    after: str


class Differences(Document, frozen=True):
    """`GET v1/runs/UID/differences?from=UID`."""

    settings: tuple[Difference, ...] = ()
