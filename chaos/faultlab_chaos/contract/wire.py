"""The HTTP requests and responses between the operator and a node's agent.

Requests are signed with the agents' key: see `signing`. Bodies are JSON. Responses name the `version`.

- `PUT /v1/injections` (`WantedInjections` -> `InjectionsStatus`): the whole set wanted on this node by
  this `owner`. Level-triggered: what is not in it is undone, what is in it is applied or has its
  lease renewed. An injection that nobody renews ends with its lease, in the kernel. One that is
  invalid or exceeds a limit is refused alone.
- `GET /v1/injections` -> `InjectionsStatus`: what is active in the kernel now.
- `GET /v1/leftovers` -> `Leftovers`: traces of faults that have ended.
- `POST /v1/probes/open` (`OpenProbes` -> `OpenedProbes`): a UDP socket in each named pod, for 10 s at most.
- `POST /v1/probes/send` (`SendProbes` -> `SentProbes`): one-way datagrams, from one pod to another's socket.
- `POST /v1/probes/collect` (`CollectProbes` -> `CollectedProbes`): nonces that arrived; closes sockets.
- `POST /v1/counters` (`ReadCounters` -> `Counters`): what an injection did to packets, also after its end.
- `POST /v1/worker` (`PodRef` -> `ChildProcess`): the container's busiest worker process.
- `POST /v1/traffic/...`: see `traffic`. `POST /v1/observe`: see `observation`.
- `GET /v1/capabilities` -> `Capabilities`. `GET /healthz`, `GET /metrics` (Prometheus): unsigned.

Anything but 200 has a body `Problem`: 400 garbage or beyond a bound (nothing was done), 401 not well signed,
404 no such path, 405 no such method there, 409 too late (nothing was done), 413 too long, 428 sign it again.
"""

from typing import Annotated, Final, Literal

import msgspec

from faultlab_chaos.contract.effects import Effect, Port
from faultlab_chaos.contract.http import HttpRule, Probe

AGENT_PORT: Final = 7010
PER_POD_MS: Final = 10
"""How much longer a request for probes may take for each pod that the agent has to enter."""
MAX_BODY_BYTES: Final = 8 << 20
"""Enough for 250 pods that each list the addresses of all others in two families, which takes 2.5 MB."""
MAX_INJECTIONS_PER_OWNER: Final = 64
MAX_DAMAGE: Final = 128
"""The maximum length of a list of damage. The counters keep counting beyond it."""
MAX_UNFOLLOWED: Final = 8
"""The maximum number of unfollowed files that are named for one pod."""
MAX_EXTERNAL: Final = 512
MAX_EXEMPT: Final = 1024
"""The maximum length of `ExternalHosts.exempt`, as MAX_EXTERNAL is of `networks`.

The kernel gets both lists in one message.
"""


class PodRef(msgspec.Struct, frozen=True, rename="camel"):
    """A pod as the agent finds it: by the runtime's id of one of its containers, else by its uid."""

    namespace: str
    name: str
    container_id: str
    """The id from the pod's status, with its scheme: `containerd://...`, `embedded://...`."""
    uid: str = ""
    """The pod's uid. While the container is being restarted, the uid leads to the pod's sandbox, whose
    network the next container gets. If it is empty, the agent searches only for the container.
    """


class DropRule(msgspec.Struct, frozen=True, rename="camel"):
    """One pod and the addresses whose packets it drops on arrival."""

    pod: PodRef
    sources: tuple[str, ...]
    """The IPv4 and IPv6 addresses of pods."""
    services: tuple[str, ...] = ()
    """Cluster IPs, from which replies come. Unlike a pod's address, the node may have them too (IPVS)."""

    @property
    def addresses(self) -> tuple[str, ...]:
        """The addresses of the pods and of the Services."""
        return (*self.sources, *self.services)


class Injection(msgspec.Struct, frozen=True, rename="camel", tag_field="kind"):
    """The share of a fault that concerns this node's pods.

    Each type is a struct with a tag of its own, is a member of `AnyInjection`, and has an injector
    (`faultlab_chaos.injectors`).
    """

    id: str
    """Stable name of the fault, unique in the cluster: `NAMESPACE/NAME/UID`."""
    lease_ms: int


class PartitionInjection(Injection, frozen=True, tag="partition"):
    """Pods that drop packets from some addresses."""

    drop_rules: tuple[DropRule, ...]


class Trigger(msgspec.Struct, frozen=True, rename="camel"):
    """Delays an injection on each pod until its program reaches the failpoint `moment` for the nth time."""

    moment: str
    nth: int = 1
    reached: tuple[str, ...] = ()
    """The names of the pods that have reached the failpoint.

    After a restart the fault applies to them at once.
    """


class ShapedPod(msgspec.Struct, frozen=True, rename="camel"):
    pod: PodRef
    peers: tuple[tuple[str, ...], ...]
    """The addresses of each pod whose packets are affected when they arrive here."""
    services: tuple[tuple[str, ...], ...] = ()
    """The addresses of each Service whose packets are affected; see `DropRule.services`."""


class ExternalHosts(msgspec.Struct, frozen=True, rename="camel"):
    """Addresses and ranges such as `10.0.0.0/8`. The agent also exempts its node and name servers."""

    networks: tuple[str, ...]
    exempt: tuple[str, ...] = ()
    directions: tuple[Literal["in", "out"], ...] = ("out",)


class NetworkInjection(Injection, frozen=True, tag="network"):
    """Pods whose arriving packets are delayed, dropped or changed."""

    pods: tuple[ShapedPod, ...]
    effects: tuple[Effect, ...]
    """The effects, in the order in which they are applied to a packet."""
    ports: tuple[Port, ...] = ()
    """Limits the effects to packets from or to these ports."""
    seed: int = 0
    external: ExternalHosts | None = None
    """External hosts to affect instead of the pods' peers."""


class ChildProcess(msgspec.Struct, frozen=True, rename="camel"):
    """A process below a container's main process."""

    pid: int = 0
    """The process id on the node; 0 stands for no process."""
    start_ticks: int = 0
    """The start time of the process, which reveals a reused id."""
    label: str = ""
    """The name of the process and its id in the container, such as `python (PID 8)`."""


class ProcessInjection(Injection, frozen=True, tag="process"):
    """Containers whose processes are paused (`held`) or killed."""

    held: tuple[PodRef, ...] = ()
    killed: tuple[PodRef, ...] = ()
    """The containers to kill. A container that the kubelet starts as a replacement has another id."""
    mark: bool = False
    """Delays the pause until one of the target's threads raises SIGWINCH."""
    signal: int = 9
    """The signal sent to the first process of a container to kill it."""
    unseen: bool = False
    """Whether to hide the kill from the runtime, so that it starts no replacement."""
    trigger: Trigger | None = None
    keeps_down: bool = False
    """Whether the agent itself pauses the replacements of `killed`.

    Not every runtime allows that, so known successors are listed in `held` as well.
    """
    children: tuple[tuple[PodRef, ChildProcess], ...] = ()
    """The one process to kill in each of these containers. Not together with `held` or `killed`."""
    children_killed: bool = False
    """Whether an agent has confirmed these kills, so that a restarted agent does not miss the processes."""


class ClockInjection(Injection, frozen=True, tag="clock"):
    """Containers whose clocks are shifted.

    Monotonic clocks never run backwards, even when the injection ends: they keep the time that they gained.
    """

    pods: tuple[PodRef, ...]
    wall: bool = True
    monotonic: bool = False
    jump_ms: int = 0
    drift_ppm: int = 0
    """The drift rate of the clocks. -1,000,000 freezes them."""
    trigger: Trigger | None = None


class TracedInjection(Injection, frozen=True):
    """The base of injections that are one effect of each container's tracer."""

    pods: tuple[PodRef, ...]
    trigger: Trigger | None = None


class DiskInjection(TracedInjection, frozen=True, tag="disk"):
    """Containers whose files are slow, fail, lose writes or are corrupted."""

    action: Literal["slow", "error", "loseUnsynced", "flipBits"] = "slow"
    path: str = "/"
    """A file, directory or shell pattern, as the container sees it."""
    calls: tuple[Literal["read", "write", "fsync"], ...] = ("fsync",)
    percent: float = 100.0
    delay_ms: int = 0
    error: str = "EIO"
    bits: int = 1
    every_ms: int = 0
    """The interval at which more bits are flipped; 0 for once."""
    volumes: dict[str, tuple[str, ...]] = {}
    """The mount points on which bits may be flipped or `loseUnsynced` reports writes, by pod name."""
    flipped: dict[str, int] = {}
    """The number of bits flipped so far, by pod name, so that a restarted agent does not start over."""
    seed: int = 0
    exclude: tuple[str, ...] = ()
    """Patterns like `path`, for the files that `loseUnsynced` ignores."""


class StressInjection(TracedInjection, frozen=True, tag="stress"):
    """Containers that are short of one resource: exactly one field is set."""

    cores: float = 0.0
    held_percent: int = 0
    memory_bytes: int = 0
    memory_percent: int = 0
    """A share of the container's memory limit."""
    descriptors: bool = False


class LieInjection(Injection, frozen=True, tag="lie"):
    """Members of the lab's own systems that are ordered to lie."""

    pods: tuple[PodRef, ...]
    lie: str
    liars: tuple[str, ...]
    """The names of all members with this order, on any node."""


class RelayedPod(msgspec.Struct, frozen=True, rename="camel"):
    pod: PodRef
    port: Annotated[int, msgspec.Meta(ge=1, le=65_535)]
    with_loopback: bool = True
    """Whether connections from inside the pod pass through the relay too."""
    probes: tuple[Probe, ...] = ()


class HttpInjection(Injection, frozen=True, tag="http"):
    """Pods whose new connections to one port pass through a relay, which applies a rule to their requests."""

    pods: tuple[RelayedPod, ...]
    rule: HttpRule
    ends_connections: bool = True
    """Whether the connections that are older than the relay are ended."""
    loads: tuple[str, ...] = ()
    """The addresses of loads. Their probe of new connections must meet the server itself."""


class NodeInjection(Injection, frozen=True, tag="node"):
    """Cuts off the agent's own node, except for `AGENT_PORT`. Its only state has the pod `WHOLE_NODE`."""

    pod_addresses: tuple[str, ...] = ()
    """The addresses of the node's pods. They still reach the node, so that the kubelet's probes succeed."""
    power_off: bool = False
    """Whether to pause the kubelet too, and then to kill the containers of `killed_pods`.

    The state's `series` changes if the kubelet may have run in between, as after a restart of the agent.
    """
    killed_pods: tuple[str, ...] = ()
    """The uids of pods. Under containerd their sandboxes stay, so probes can still enter their networks."""


WHOLE_NODE: Final = PodRef("", "", "")

AnyInjection = (
    PartitionInjection
    | NetworkInjection
    | ProcessInjection
    | ClockInjection
    | DiskInjection
    | StressInjection
    | LieInjection
    | HttpInjection
    | NodeInjection
)


class WantedInjections(msgspec.Struct, frozen=True, rename="camel"):
    """Everything that one owner wants on this node; two owners do not disturb each other."""

    owner: str
    injections: tuple[AnyInjection, ...]
    valid_until_ms: int = 0
    """The request's expiry on the agent's clock (`InjectionsStatus.clock_ms`), or 0 for none.

    A request that is delayed beyond it gets 409: its sender has given up, and the fault would be active
    without any status showing it.
    """


class Damage(msgspec.Struct, frozen=True, rename="camel"):
    """A change to a file that outlasts the fault: a flipped bit, or lost writes."""

    path: str
    offset: int
    bit: int | None = None
    lost_bytes: int | None = None


UnfollowedReason = Literal["mapped", "ioUring", "unreadable", "outsidePath"]


class UnfollowedFile(msgspec.Struct, frozen=True, rename="camel"):
    """A file that `loseUnsynced` leaves alone, although it may hold data."""

    path: str
    reason: UnfollowedReason


class RelayReport(msgspec.Struct, frozen=True, rename="camel"):
    """What the relay of an `HttpInjection` observed on one pod.

    `http.RuleCounts` explains the request counts.
    """

    port: int
    listening: bool = False
    """Whether a server has been seen to listen on the port."""
    seen: int = 0
    matched: int = 0
    affected: int = 0
    skipped: dict[str, int] = {}
    local: int = 0
    """Requests from the pod's loopback addresses."""
    tls_connections: int = 0
    other_connections: int = 0
    ended_connections: int = 0
    """Connections that were older than the relay, and were ended."""
    ended_in_use: int = 0
    """The number of ended connections that may have carried a request."""
    direct_connections: int = 0
    """The server's current connections that bypass the relay."""
    bypassed_bytes: int = 0
    """The bytes that the server has received on connections that bypass the relay."""
    broken_connections: int = 0
    """Connections and streams that the relay reset although no rule asked for it."""
    cpu_percent: int = 0
    lost: bool = False
    """Whether the relay has ended unexpectedly."""


class InjectionState(msgspec.Struct, frozen=True, rename="camel"):
    """One injection on one pod."""

    id: str
    owner: str
    pod: PodRef
    applied: bool
    message: str = ""
    """The reason why it is not applied: the pod is not here, the kernel refused, ..."""
    lease_remaining_ms: int = 0
    marked_unix_ns: int = 0
    """The node's wall time when the container stopped at its mark; 0 without a mark, or before it."""
    counters: dict[str, float] = {}
    """Totals that measure a `TracedInjection`."""
    series: int = 0
    """Changes when the counters start from zero again, as after a restart of the agent."""
    damage: tuple[Damage, ...] = ()
    unfollowed: tuple[UnfollowedFile, ...] = ()
    relay: RelayReport | None = None


class InjectionsStatus(msgspec.Struct, frozen=True, rename="camel"):
    injections: tuple[InjectionState, ...]
    clock_ms: int = 0
    """The agent's monotonic clock at the time of the response.

    It is unrelated to the clocks of other nodes.
    """
    ended: tuple[InjectionState, ...] = ()
    """The final counters of injections that ended recently.

    A `message` describes what an injection left behind.
    """
    refused: dict[str, str] = {}
    """In the response to a PUT: why each injection that the agent left out was refused, by its id."""


class Leftover(msgspec.Struct, frozen=True, rename="camel"):
    """A trace of a fault that belongs to no active injection."""

    container_id: str
    """The container in which it was found, or empty for the node itself."""
    description: str


class SearchFailure(msgspec.Struct, frozen=True, rename="camel"):
    """A container that could not be searched for leftovers, and so may have some."""

    container_id: str
    description: str


class Leftovers(msgspec.Struct, frozen=True, rename="camel"):
    leftovers: tuple[Leftover, ...]
    unsearched: tuple[SearchFailure, ...] = ()


class NodeAudit(msgspec.Struct, frozen=True, rename="camel"):
    """One node in the operator's `GET /v1/faults/audit`, which `faultlab doctor --faults` shows."""

    node: str
    active: tuple[str, ...] = ()
    """Injections that a fault accounts for."""
    leftovers: tuple[str, ...] = ()
    unsupported: tuple[str, ...] = ()
    """Capabilities that the node lacks, each with the reason."""
    error: str = ""
    """Why the node could not be searched."""
    unsearched: tuple[str, ...] = ()
    """The pods that could not be searched, each with the reason."""


class ReadCounters(msgspec.Struct, frozen=True, rename="camel"):
    id: str


class Counter(msgspec.Struct, rename="camel"):
    """Counts the packets that passed through one effect (`seen`), and those that it affected (`hit`)."""

    seen: int = 0
    hit: int = 0
    amount: int = 0
    """Packets delayed, or bits sent at the full rate."""
    seconds: float = 0.0
    """The total time that `amount` took."""
    overflow: int = 0
    """Packets lost unintentionally, because a buffer was full."""


class Counters(msgspec.Struct, frozen=True, rename="camel"):
    epoch: str = ""
    """Changes when counting starts again from zero."""
    effects: dict[str, Counter] = {}


class OpenProbes(msgspec.Struct, frozen=True, rename="camel"):
    pods: tuple[PodRef, ...]


class ProbeSocket(msgspec.Struct, frozen=True, rename="camel"):
    pod: PodRef
    port: int
    socket_id: str
    error: str = ""


class OpenedProbes(msgspec.Struct, frozen=True, rename="camel"):
    sockets: tuple[ProbeSocket, ...]


class ProbeDatagram(msgspec.Struct, frozen=True, rename="camel"):
    """Send `nonce` from inside `source` to `address:port`."""

    source: PodRef
    address: str
    port: int
    nonce: str


class SendProbes(msgspec.Struct, frozen=True, rename="camel"):
    datagrams: tuple[ProbeDatagram, ...]


class SentProbes(msgspec.Struct, frozen=True, rename="camel"):
    """The datagrams that could not be sent. A datagram that a partition drops still counts as sent."""

    errors: dict[str, str] = {}
    """The reason for each nonce that was not sent. Such a probe proves nothing."""


class CollectProbes(msgspec.Struct, frozen=True, rename="camel"):
    socket_ids: tuple[str, ...]
    wait_ms: int
    """Timeout for outstanding nonces."""
    expected: tuple[str, ...] = ()
    """Nonces that should arrive: collecting ends early once all of them have."""


class CollectedProbes(msgspec.Struct, frozen=True, rename="camel"):
    received: dict[str, tuple[str, ...]]
    """The nonces received, by socket id. A socket that is not open is omitted, which proves nothing."""


class Capability(msgspec.Struct, frozen=True, rename="camel"):
    name: str
    available: bool
    message: str = ""
    remedy: str = ""
    """What to do if the capability is missing."""


class Capabilities(msgspec.Struct, frozen=True, rename="camel"):
    version: str
    kernel: str
    capabilities: tuple[Capability, ...]


class Problem(msgspec.Struct, frozen=True, rename="camel"):
    """The body of an error response."""

    error: str
