"""The simulator's logical clocks agree with the paths that the trace's messages took."""

from collections import defaultdict

import pytest

from faultlab.sim.diagram import build_diagram_data
from faultlab.sim.trace import TraceEvent
from faultlab.systems.simulations import simulation_of


def _trace(system: str, seed: int) -> list[TraceEvent]:
    events: list[TraceEvent] = []
    simulation_of(system).case_of(seed, None).run(events)
    return events


@pytest.mark.slow
@pytest.mark.parametrize("system", ["raft", "shards", "paxos"])
def test_a_member_knows_what_its_messages_brought_and_nothing_else(system: str) -> None:
    sent: dict[int, dict[str, int]] = {}
    known: dict[str, dict[str, int]] = defaultdict(dict)
    unread: dict[str, list[int]] = defaultdict(list)
    """Frames that reached a paused member, which it takes in at some time after resuming."""
    for event in _trace(system, 3):
        if event.kind == "received" and event.clocks is None:
            unread[event.other].append(event.number)
        assert event.clocks is not None or event.kind != "sent"
        if event.clocks is None:
            continue
        host, vector = event.clocks.host, event.clocks.vector
        assert vector[host] > known[host].get(host, 0), "also across a restart"
        sources = [known[host], *([sent[event.number]] if event.kind == "received" else [])]
        for other in {name for source in (vector, *sources) for name in source} - {host}:
            expected = max(source.get(other, 0) for source in sources)
            late = (sent[number].get(other, 0) for number in unread[host])
            assert vector[other] == expected or (vector[other] > expected and vector[other] in late)
        known[host] = vector
        if event.kind == "sent":
            sent[event.number] = vector
    assert sent


def test_a_leaders_election_precedes_its_first_messages() -> None:
    events = _trace("raft", 3)
    elections = [event for event in events if event.kind == "role" and event.text == "leader"]
    assert elections
    for elected in elections:
        own = [
            e for e in events if e.kind == "sent" and (e.member, e.at_ns) == (elected.member, elected.at_ns)
        ]
        assert any(elected.clocks.happened_before(event.clocks) for event in own)


def test_the_diagram_has_both_ends_of_each_arrow_with_their_clocks() -> None:
    case = simulation_of("paxos").case_of(3, None)
    data = build_diagram_data(_trace("paxos", 3), case.formatter)
    ends = [step for step in data["steps"] if step[4] in ("sent", "received")]
    assert {step[4] for step in ends} == {"sent", "received"}
    for lane, at_ns, _, vector, kind, index in ends:
        source, target, sent_ns, arrived_ns, *_ = data["messages"][index]
        assert (lane, at_ns) == ((source, sent_ns) if kind == "sent" else (target, arrived_ns))
        assert vector[source] > 0
