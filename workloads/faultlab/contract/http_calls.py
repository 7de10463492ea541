"""The counts of the relays of HttpFaults, as they are stored in a run's files."""

import msgspec


class HttpCounts(msgspec.Struct, frozen=True, rename="camel"):
    """The totals of one fault over all its pods, for the time in which it was active."""

    ports: tuple[int, ...]
    seen: int
    matched: int
    affected: int
    listening: bool = True
    """Whether a server was seen to listen on the port."""
    skipped: dict[str, int] = {}
    """Requests that were drawn and to which the effect did not apply, by reason."""
    local: int = 0
    """Requests that came from inside the pod, and that the meters of traffic therefore do not see."""
    tls_connections: int = 0
    other_connections: int = 0
    """Connections with neither TLS nor HTTP."""
    ended_connections: int = 0
    """Connections that were older than the relay, and that the fault ended."""
    ended_in_use: int = 0
    """The number of ended connections that may have carried a request."""
    direct_connections: int = 0
    """The number of connections older than the relay that were still open at the last reading."""
    bypassed_bytes: int = 0
    """The bytes that servers received without passing through the relay."""
    broken_connections: int = 0
    """Connections and streams that a relay reset although no rule asked for it."""
    cpu_percent: int = 0
    """The busiest relay's use of one core."""
    lost: tuple[str, ...] = ()
    """The pods whose relay or agent ended unexpectedly."""


class CallReading(msgspec.Struct, frozen=True, array_like=True):
    """The totals of matching calls since the run's first reading."""

    time_ns: int
    """The wall time."""
    calls: int
    gaps: int
    """The readings at which calls may have gone uncounted: a pod had no relay, or it was bypassed."""
    broken: int
    """The connections that the lab reset while they may have carried a request."""


class CallsRecord(msgspec.Struct, frozen=True, rename="camel"):
    """The calls that match one HttpFault of the timeline, also before and after it. They are counted in all
    pods that it can choose."""

    entry: int
    """The index in the timeline."""
    calls: str
    """A description of the calls, such as `POST /charge to payments-0`."""
    readings: tuple[CallReading, ...] = ()
    lost: tuple[str, ...] = ()
    """See `HttpCounts.lost`."""
