"""The events of a store in shards with a hot shard, which is either mitigated or not."""

import msgspec

from faultlab.contract.run import RunEvent
from faultlab.contract.sharding import LoadSample
from faultlab_operator.runs.upgrade.events import add_facts

S = 1_000_000_000
NODES = 4
CAPACITY = 300.0


def hot_store(*, mitigated: bool, shards: int = 16, until_s: int = 26, hot_from_s: int = 8) -> list[RunEvent]:
    """Returns the events of the directory's leader: a slightly late load sample each second, and its
    decisions.
    """
    events: list[RunEvent] = []

    def emit(kind: str, at_ns: int, message: str, detail: str | None = None) -> None:
        number = len(events) + 1
        event = add_facts(
            RunEvent(number, "", "member", kind, f"store-0 {message}", at_ns, "store-0", detail=detail)
        )
        events.append(event)

    if mitigated:
        emit("HotSpotFound", (hot_from_s + 2) * S, "found shard 3 hot: store-3 gets 2.1 times the mean")
        emit(
            "CureApplied",
            (hot_from_s + 3) * S,
            "decides: split shard 3 at key k000120: shard 3 has half of all operations, and store-1 has room",
        )
        emit(
            "MoveDone",
            (hot_from_s + 5) * S,
            "says that the split of shard 3, whose second part is shard 16, is done",
        )
    for second in range(1, until_s + 1):
        hot = second >= hot_from_s and not (mitigated and second >= hot_from_s + 5)
        base_load = 600 / shards
        loads = {f"shard {number}": base_load + (number + second) % 5 for number in range(shards)}
        led = {name: f"store-{number % NODES}" for number, name in enumerate(loads)}
        if hot:
            loads["shard 3"] = 600.0
        elif mitigated and second >= hot_from_s + 5:
            loads["shard 3"] = loads[f"shard {shards}"] = 60.0
            led[f"shard {shards}"] = "store-1"
        nodes: dict[str, float] = {}
        for number in range(NODES):
            node = f"store-{number}"
            nodes[node] = min(CAPACITY, sum(load for name, load in loads.items() if led[name] == node))
        loads = {name: min(load, CAPACITY) for name, load in loads.items()}
        sample = msgspec.json.encode(LoadSample(nodes, loads, led)).decode()
        emit("LoadSeen", second * S + second * 11_000_000, "sees that somebody serves most", sample)
    return events
