"""A run's directory as Redis with Sentinel leaves it whose primary was cut off with some of its clients.

The numbers are those that were measured: a replica is promoted 2 s after the cut, and the old primary gives
up 10 s after the heal; what it took meanwhile is gone. Nobody there has a term.
"""

from collections.abc import Iterator
from itertools import product
from typing import Any

from faultlab.contract.run import CutEdge, FaultRecord, PhaseRecord
from faultlab.history.events import Event
from faultlab_operator.runs.record import RunRecord

from tests.unit.operator.judge.sample import MS, S, Sample, at

MEMBERS = ("redis-0", "redis-1", "redis-2")
CUT_AT, PROMOTED_AT, HEALED_AT, DEMOTED_AT, LOAD_ENDS = 10 * S, 12 * S, 20 * S, 30 * S, 42 * S
RATE = 400
SPEC: dict[str, Any] = {
    "title": "The primary of a Redis with Sentinel is cut off",
    "systems": [{"kind": "ExistingSystem", "metadata": {"name": "redis"}, "spec": {"speaks": "redis"}}],
    "load": {
        "system": {"kind": "ExistingSystem", "name": "redis"},
        "users": 20,
        "mix": {"read": 30, "append": 70},
    },
    "warmUp": {"duration": "5s"},
    "timeline": [{"at": "5s", "fault": {"kind": "NetworkPartition", "spec": {"duration": "10s"}}}],
    "settle": "20s",
    "expect": [
        {"anomaly": "acknowledgedWritesLost"},
        {"check": "leaderChanged"},
        {"check": "failover", "atMost": "5s"},
    ],
}


def split_brain() -> Sample:
    """Returns a run with a split brain. As with `sample`, change what you like and then write it."""
    cut, rest = MEMBERS[:1], MEMBERS[1:]
    edges = tuple(CutEdge(a, b) for a, b in (*product(cut, rest), *product(rest, cut)))
    fault = FaultRecord(
        "redis-fault-1", "NetworkPartition", at(CUT_AT), at(CUT_AT + 120 * MS), at(HEALED_AT),
        at(HEALED_AT + 80 * MS), cut, edges,
    )  # fmt: skip
    made = Sample(
        RunRecord(
            scenario="redis-sentinel-split-brain",
            namespace="faultlab",
            world="embedded",
            seed=42,
            started_at=at(-4 * S),
            spec=SPEC,
            phases=(PhaseRecord("WarmUp", at(-S), at(5 * S)), PhaseRecord("Fault", at(5 * S), at(HEALED_AT))),
            faults=(fault,),
            members={"redis": MEMBERS},
            kinds={"redis": "ExistingSystem"},
            existing=("redis",),
            client_sides={"redis-fault-1": (cut, rest)},
            load_started_at=at(0),
            history_complete=True,
            load_name="redis",
        )
    )
    _members_say(made)
    made.history += _clients()
    return made


def _members_say(made: Sample) -> None:
    """Adds the events that the operator derives from the members' replies to ROLE."""
    for member in MEMBERS:
        role = "master" if member == "redis-0" else "slave"
        made.say(
            "Started",
            -60 * S,
            subject=member,
            role=role,
            leader="redis-0",
            message=f"{member} runs as {role}",
        )
        type_ = "LeaderElected" if role == "master" else "LeaderKnown"
        message = f"{member} is the master" if role == "master" else f"{member} follows redis-0"
        made.say(type_, -3 * S, subject=member, role=role, leader="redis-0", message=message)
    made.say(
        "Injected", CUT_AT, source="fault", subject="redis-fault-1", message="redis-fault-1 cuts off redis-0"
    )
    made.say(
        "LeaderElected", PROMOTED_AT, subject="redis-1", role="master", leader="redis-1",
        message="redis-1 is now the master",
    )  # fmt: skip
    made.say(
        "LeaderKnown", PROMOTED_AT + 300 * MS, subject="redis-2", role="slave", leader="redis-1",
        message="redis-2 follows redis-1",
    )  # fmt: skip
    made.say("Healed", HEALED_AT, source="fault", subject="redis-fault-1", message="redis-fault-1 healed")
    made.say(
        "RoleChanged", DEMOTED_AT, subject="redis-0", role="slave", leader="redis-1",
        message="redis-0 does not lead any more: it is a slave now",
    )  # fmt: skip
    made.say(
        "LeaderKnown", DEMOTED_AT, subject="redis-0", role="slave", leader="redis-1",
        message="redis-0 follows redis-1",
    )  # fmt: skip


def _clients() -> Iterator[Event]:
    """Yields the clients' events.

    Each client has a home member, and sends to whichever member its home takes for the primary.
    """
    stores: dict[str, dict[str, str]] = {"redis-0": {}, "redis-1": {}}
    for number in range(RATE * LOAD_ENDS // S):
        start, user = number * S // RATE, number % 20
        if start == CUT_AT:
            stores["redis-1"] = dict(stores["redis-0"])
        old = start < PROMOTED_AT or (user % 10 == 1 and start < DEMOTED_AT)
        primary = "redis-0" if old else "redis-1"
        store, key = stores[primary], f"l{number % 10}.{number // 1000}"
        f, value = (
            ("read", None) if number % 10 in (0, 3, 7) and number // 10 % 2 else ("append", f"0-{number},")
        )
        if value is not None:
            store[key] = store.get(key, "") + value
        end = start + 2 * MS + number % 7 * MS // 4
        yield Event(user, "invoke", f, key, value, start, member=primary)
        yield Event(user, "ok", f, key, value or store.get(key), end, member=primary)
    for number, key in enumerate(sorted({*stores["redis-0"], *stores["redis-1"]})):
        at_ns = LOAD_ENDS + S + number * MS
        yield Event(0, "invoke", "read", key, None, at_ns, member="redis-1")
        yield Event(0, "ok", "read", key, stores["redis-1"].get(key), at_ns + MS // 2, member="redis-1")
