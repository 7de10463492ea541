"""Whose clocks a ClockFault shifts, what is sent to the agents, and what proves the fault."""

from typing import Any

import pytest

from faultlab_chaos.contract.wire import ClockInjection, InjectionState, PodRef
from faultlab_operator.core import Key
from faultlab_operator.faults.clock import FAULT
from faultlab_operator.faults.clock.resource import ClockFault
from faultlab_operator.faults.contract import Proof, Scope
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.pods import PodLocation

from tests.support.sentences import Mentioning, assert_mentions

NAMES = ("demo-0", "demo-1", "demo-2")
SCOPE = Scope(
    Key("RaftCluster", "lab", "demo"),
    NAMES,
    (),
    {name: PodLocation(PodRef("lab", name, name), f"node-{i % 2}", ()) for i, name in enumerate(NAMES)},
    "demo-1",
)


def fault(**spec: Any) -> ClockFault:
    metadata = {"name": "f", "namespace": "lab", "uid": "1"}
    target = {"role": "leader"}
    made = ClockFault.parse({"metadata": metadata, "spec": {"target": target, "duration": "5s", **spec}})
    FAULT.choose(made, SCOPE, ())
    return made


def injection_for(made: ClockFault) -> dict[str, Any]:
    pods = {name: at for name, at in SCOPE.pods.items() if name in FAULT.touches(made)}
    return FAULT.injections(made, pods)


def test_agents_get_the_clock_settings_of_each_target() -> None:
    leader = SCOPE.pods["demo-1"].ref
    assert injection_for(fault(jump="-1m30s")) == {
        "node-1": ClockInjection("lab/f/1", 3000, (leader,), wall=True, jump_ms=-90_000)
    }
    frozen = injection_for(fault(freeze=True, clocks=["monotonic"], target={"role": "followers"}))["node-0"]
    assert [pod.name for pod in frozen.pods] == ["demo-0", "demo-2"]
    assert (frozen.wall, frozen.monotonic, frozen.drift_ppm) == (False, True, -1_000_000)


def test_its_description_says_how_wrong_the_clocks_are() -> None:
    assert_mentions(FAULT.describe(fault(jump="1h")), "demo-1", "1h ahead")
    assert_mentions(FAULT.describe(fault(jump="-30s")), "demo-1", "30s back")
    assert_mentions(FAULT.describe(fault(driftPpm=-2500)), "demo-1", "0.25 % slow")
    assert_mentions(FAULT.describe(fault(freeze=True)), "demo-1", "frozen")


def test_two_faults_shift_two_members_and_never_the_same() -> None:
    slow = fault(driftPpm=-200_000)
    FAULT.choose(fault(jump="1h", target={"members": ["demo-0"]}), SCOPE, (slow,))
    with pytest.raises(Refusal, match=r"f has shifted.*demo-1"):
        FAULT.choose(fault(jump="1h"), SCOPE, (slow,))
    with pytest.raises(Refusal, match="maxAffected: 2"):
        fault(jump="1h", target={"role": "followers"}, maxAffected=1)


class Agents:
    """Fake agents that report the given problems with the leader's clocks. An empty text means no problem."""

    def __init__(self, *answers: str) -> None:
        self._answers = answers

    async def fetch_states(self, fault: str, _pods: object) -> dict[str, InjectionState]:
        pod = SCOPE.pods["demo-1"].ref
        states = [InjectionState(fault, "o", pod, not problem, problem) for problem in self._answers]
        return {state.pod.name: state for state in states}


@pytest.mark.parametrize(
    ("agents", "stands", "holds", "says"),
    [
        (Agents(""), True, True, Mentioning("demo-1", "wall time", "1h", "measured")),
        (Agents(), True, False, Mentioning("no agent", "demo-1")),
        (Agents("it is 0 s ahead"), True, False, "demo-1: it is 0 s ahead"),
        (Agents(), False, True, Mentioning("demo-1", "correct")),
        (Agents("it is still ahead"), False, False, "demo-1: it is still ahead"),
    ],
)
async def test_what_the_clocks_say_is_the_proof(
    agents: Any, stands: bool, holds: bool, says: Mentioning | str
) -> None:
    assert await FAULT.prove(agents, fault(jump="1h"), SCOPE, stands) == Proof(holds, says)


@pytest.mark.parametrize(
    ("spec", "remainder"),
    [
        ({"jump": "1h"}, "stays 1h ahead"),
        ({"driftPpm": 500_000}, "gained"),
        ({"driftPpm": -500_000}, ""),
        ({"freeze": True}, ""),
    ],
)
async def test_the_heal_says_if_a_monotonic_clock_stays_ahead(spec, remainder):
    proof = await FAULT.prove(Agents(), fault(clocks=["wall", "monotonic"], **spec), SCOPE, False)
    assert proof.holds
    assert remainder in proof.said
    assert ("restart" in proof.said) == bool(remainder)
    assert ("are correct again" in proof.said) == (not remainder)
