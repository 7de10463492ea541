"""Turns the history of one clock into what several pods with clocks of their own would have recorded."""

import random
from collections.abc import Iterable, Sequence

import msgspec

from faultlab.history.events import Event
from faultlab.history.gaps import GAP, Gap
from faultlab.history.operations import NEMESIS

PODS = 3
LOST_POD = "demo-load-worker-1"


def make_gap(
    time_ns: int, operations: Sequence[str] | None = None, pod: str = LOST_POD, uncertainty_ns: int = 0
) -> Event:
    value = msgspec.to_builtins(Gap(pod, None if operations is None else tuple(operations)))
    return Event(NEMESIS, "info", GAP, None, value, time_ns, uncertainty_ns=uncertainty_ns)


def scatter(
    events: Iterable[Event],
    seed: int,
    error_ns: int,
    lost_ns: int | None = None,
    operations: Sequence[str] | None = None,
) -> list[Event]:
    """Spreads the clients over PODS pods, each with a clock that is off by up to `error_ns`.

    Each event states another uncertainty, which covers its pod's error. One pod's events from `lost_ns` on
    are replaced by a gap with these `operations`.
    """
    chance = random.Random(seed)
    offsets_ns = [chance.randint(-error_ns, error_ns) for _ in range(PODS)]
    pod_of_client: dict[int | str, int] = {}
    pod_of_process: dict[int | str, int] = {}
    recorded: list[Event] = []
    gap = make_gap(0, operations)
    for event in events:
        if event.process == NEMESIS:
            recorded.append(event)
            continue
        client = event.process if event.session is None else event.session
        pod = pod_of_process.setdefault(
            event.process, pod_of_client.setdefault(client, len(pod_of_client) % PODS)
        )
        if pod == 1 and lost_ns is not None and event.time >= lost_ns:
            continue
        shifted = msgspec.structs.replace(
            event,
            time=event.time + offsets_ns[pod],
            intended=None if event.intended is None else event.intended + offsets_ns[pod],
            uncertainty_ns=abs(offsets_ns[pod]) + chance.randint(0, error_ns),
        )
        recorded.append(shifted)
        if pod == 1:
            gap = make_gap(shifted.time, operations, uncertainty_ns=shifted.uncertainty_ns)
    if lost_ns is not None:
        recorded.append(gap)
    return sorted(recorded, key=lambda event: event.time)
