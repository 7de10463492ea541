"""A run of closed-loop users on a service that a test describes, with a fault from 10 s to 20 s."""

import random
from collections.abc import Callable
from typing import Any, NamedTuple

import yaml

from faultlab.contract.run import FaultRecord, PhaseRecord
from faultlab.history.events import Event, EventType
from faultlab_operator.runs.record import RunRecord

from tests.unit.operator.judge.sample import MS, S, Sample, at

BEGINS, HEALED, ENDS = 10 * S, 20 * S, 30 * S
ENDPOINTS = ("GET /", "GET /cart", "POST /order")
PODS = ("web-0", "db-0", "cache-0")


class Answer(NamedTuple):
    took_ns: int = 10 * MS
    outcome: EventType = "ok"
    status: int | None = 200
    error: str | None = None


OK = Answer()
UNAVAILABLE = Answer(3 * MS, "fail", 503, "status: 503 Service Unavailable")
NOT_FOUND = Answer(3 * MS, "fail", 404, "status: 404 Not Found")
REFUSED = Answer(MS, "fail", None, "connection: Connection refused")

Service = Callable[[int, str], Answer]
"""Answers a request by its time and endpoint."""


def between(start_ns: int, end_ns: int, answer: Answer, endpoint: str = "") -> Service:
    return lambda time, asked: answer if start_ns <= time < end_ns and endpoint in ("", asked) else OK


def hangs(start_ns: int, end_ns: int) -> Service:
    """Returns a service that hangs between the two times. Every request succeeds in the end."""
    return lambda time, _: Answer(end_ns - time + 10 * MS) if start_ns <= time < end_ns else OK


def service_run(
    service: Service,
    expect: str,
    *,
    users: int = 10,
    wait_ms: int = 400,
    seed: int = 1,
    habits: dict[int, str] | None = None,
    **spec: Any,
) -> Sample:
    """Returns a run of a load against the service.

    `expect` is the scenario's list as YAML, without brackets. The defaults make about 25 requests/s. `habits`
    has the only endpoint of some users, by their number.
    """
    made = Sample(_record({"expect": yaml.safe_load(f"[{expect}]"), **spec}))
    for phase in made.record.phases:
        made.say("PhaseChanged", _STARTS[phase.name], source="scenario", subject=phase.name)
    chance, process = random.Random(seed), 0
    for user in range(users):
        time = chance.randrange(wait_ms * MS)
        while time < ENDS:
            process, endpoint = process + 1, chance.choice(ENDPOINTS)
            endpoint = (habits or {}).get(user, endpoint)
            answer = service(time, endpoint)
            end = time + answer.took_ns + chance.randrange(5 * MS)
            if end > ENDS:
                end, answer = ENDS + MS, Answer(0, "info", None, "timeout: still open when the load ended")
            made.history += [
                Event(process, "invoke", "request", endpoint, None, time, session=user),
                Event(process, answer.outcome, "request", endpoint, answer.status, end, error=answer.error),
            ]
            time = end + chance.randrange(wait_ms * MS // 2, wait_ms * MS * 3 // 2)
    return made


_STARTS = {"WarmUp": -S, "Fault": 5 * S, "Heal": HEALED, "Settle": HEALED, "FinalRead": ENDS}


def _record(spec: dict[str, Any]) -> RunRecord:
    system = {"kind": "ExistingSystem", "name": "shop"}
    began = at(BEGINS)
    fault = FaultRecord(
        "shop-fault-1", "ProcessFault", began, began, at(HEALED), at(HEALED),
        does="pauses cache-0", onsets={"cache-0": began}, action="pause",
    )  # fmt: skip
    ends = [*list(_STARTS.values())[1:], ENDS + S]
    phases = tuple(
        PhaseRecord(name, at(start), at(end))  # type: ignore[arg-type]
        for (name, start), end in zip(_STARTS.items(), ends, strict=True)
    )
    whole = {
        "title": "The shop's cache stands still",
        "systems": [{"kind": "ExistingSystem", "metadata": {"name": "shop"}, "spec": {"speaks": "http"}}],
        "load": {"system": system, "users": 10},
        "timeline": [{"at": "5s", "fault": {"kind": "ProcessFault", "spec": {"action": "pause"}}}],
        **spec,
    }
    return RunRecord(
        "shop", "faultlab", "embedded", 1, at(-S), whole, phases, (fault,),
        members={"shop": PODS}, load_started_at=at(0), history_complete=True, format=0,
    )  # fmt: skip
