"""Which members a ProcessFault stops, and what is sent to the agents about a killed container and its
successor.
"""

from datetime import UTC, datetime
from typing import Any
from unittest.mock import AsyncMock

import pytest

from faultlab_chaos.contract.wire import ChildProcess, InjectionState, PodRef, ProcessInjection, Trigger
from faultlab_operator.common.times import format_time
from faultlab_operator.core import Key
from faultlab_operator.faults.contract import Scope
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.impact import record_onsets
from faultlab_operator.faults.pods import PodLocation
from faultlab_operator.faults.process import FAULT
from faultlab_operator.faults.process.children import choose_children
from faultlab_operator.faults.process.resource import ProcessFault

from tests.support.sentences import assert_mentions

NAMES = ("demo-0", "demo-1", "demo-2")


def fault(**spec: Any) -> ProcessFault:
    metadata = {"name": "f", "namespace": "lab", "uid": "1"}
    target = {"role": "leader"}
    return ProcessFault.parse({"metadata": metadata, "spec": {"target": target, "duration": "5s", **spec}})


def scope(**containers: str) -> Scope:
    """Returns a scope in which member i is on node i % 2. `demo_1="second"` names that member's container."""
    pods = {
        name: PodLocation(
            PodRef("lab", name, containers.get(name.replace("-", "_"), "first")), f"node-{i % 2}", ()
        )
        for i, name in enumerate(NAMES)
    }
    return Scope(Key("RaftCluster", "lab", "demo"), NAMES, (), pods, "demo-1")


def injection_for(made: ProcessFault, now: Scope) -> ProcessInjection:
    pods = {name: at for name, at in now.pods.items() if name in FAULT.touches(made)}
    (injection,) = FAULT.injections(made, pods).values()
    assert isinstance(injection, ProcessInjection)
    return injection


def test_a_paused_leader_is_held_on_its_node_and_nobody_else_is() -> None:
    pause = fault(action="pause", when="beforeWrite")
    FAULT.choose(pause, scope(), ())
    assert (pause.status.targets, pause.status.shown) == (["demo-1"], "demo-1")
    injection = injection_for(pause, scope())
    assert ([pod.name for pod in injection.held], injection.killed, injection.mark) == (["demo-1"], (), True)


def test_what_is_started_in_place_of_a_killed_member_is_held_and_not_killed() -> None:
    kill = fault(action="kill", signal="TERM")
    FAULT.choose(kill, scope(), ())
    first = injection_for(kill, scope())
    assert ([pod.container_id for pod in first.killed], first.held, first.signal) == (["first"], (), 15)
    later = injection_for(kill, scope(demo_1="second"))
    assert [pod.container_id for pod in later.killed] == ["first"]
    assert [pod.container_id for pod in later.held] == ["second"]


def test_the_agent_watches_for_a_successor_even_while_the_pod_is_being_created_again() -> None:
    kill = fault(action="kill")
    FAULT.choose(kill, scope(), ())
    assert injection_for(kill, scope()).keeps_down
    assert FAULT.injections(kill, {}) == {"node-1": injection_for(kill, scope())}


@pytest.mark.parametrize("spec", [{"restartAfter": "2s"}, {"every": "2s"}, {"when": "committed"}])
def test_nobody_watches_for_a_member_that_may_run(spec: dict[str, str]) -> None:
    kill = fault(action="kill", **spec)
    FAULT.choose(kill, scope(), ())
    assert injection_for(kill, scope()).keeps_down == ("when" in spec)
    assert FAULT.injections(kill, {}) == {}


def test_killed_again_and_again_is_what_runs_when_the_time_has_come() -> None:
    kill = fault(action="kill", every="1s")
    FAULT.choose(kill, scope(), ())
    FAULT.choose(kill, scope(demo_1="second"), ())
    assert [pod.container_id for pod in injection_for(kill, scope(demo_1="second")).killed] == ["first"]
    kill.status.killed_at = "2026-01-01T00:00:00Z"
    FAULT.choose(kill, scope(demo_1="second"), ())
    assert [pod.container_id for pod in injection_for(kill, scope(demo_1="second")).killed] == ["second"]
    assert injection_for(kill, scope(demo_1="third")).held == ()


def test_nothing_is_started_in_place_of_a_killed_member_before_its_time_and_then_it_may_serve() -> None:
    kill = fault(action="kill", restartAfter="2s")
    FAULT.choose(kill, scope(), ())
    kill.status.killed_at = "2026-01-01T00:00:00Z"
    assert injection_for(kill, scope()).unseen, "it counts from when it is gone"
    kill.status.injected_at = "2026-01-01T00:00:01Z"
    later = injection_for(kill, scope(demo_1="second"))
    assert ([pod.container_id for pod in later.killed], later.held, later.unseen) == (["first"], (), False)


def test_a_paused_member_goes_on_after_its_time_and_the_fault_is_over() -> None:
    assert fault(action="pause", restartAfter="2s").spec.lasts == "2s"
    assert fault(action="pause").spec.lasts == fault(action="kill", restartAfter="2s").spec.lasts == "5s"


def test_only_pauses_overlap_and_max_affected_holds() -> None:
    other = fault(action="pause")
    FAULT.choose(other, scope(), ())
    with pytest.raises(Refusal, match=r"demo-1.*kill.*overlap"):
        FAULT.choose(fault(action="kill"), scope(), (other,))
    FAULT.choose(fault(action="pause"), scope(), (other,))
    FAULT.choose(fault(action="kill", target={"members": ["demo-2"]}), scope(), (other,))
    with pytest.raises(Refusal, match="maxAffected: 2"):
        FAULT.choose(fault(action="pause", target={"role": "followers"}, maxAffected=1), scope(), ())


def test_the_restart_after_a_kill_at_a_failpoint_counts_from_that_failpoint() -> None:
    kill = fault(action="kill", when="prepared", nth=22, restartAfter="1h")
    FAULT.choose(kill, scope(), ())
    assert_mentions(FAULT.describe(kill), "kills demo-1", "22nd", '"prepared"')
    long_ago = kill.status.killed_at = kill.status.injected_at = "2020-01-01T00:00:00Z"
    armed = injection_for(kill, scope())
    assert (armed.trigger, armed.unseen) == (Trigger("prepared", 22), True)
    record_onsets(kill.status, {"demo-1": format_time(datetime.now(UTC))})
    killed = injection_for(kill, scope())
    assert (killed.trigger, killed.unseen) == (Trigger("prepared", 22, ("demo-1",)), True)
    kill.status.onsets[0].began_at = long_ago
    assert not injection_for(kill, scope()).unseen


async def test_a_kill_at_a_failpoint_moves_to_the_successor_of_a_container_that_ended_before_it() -> None:
    kill = fault(action="kill", when="prepared")
    FAULT.choose(kill, scope(), ())
    armed = injection_for(kill, scope(demo_1="second"))
    assert ([pod.container_id for pod in armed.killed], armed.held) == (["second"], ())
    reached = InjectionState(kill.id, "operator", armed.killed[0], True, "", 1000, 10**18)
    agents = AsyncMock(**{"fetch_states.return_value": {"demo-1": reached}})
    proof = await FAULT.prove(agents, kill, scope(demo_1="second"), True)
    record_onsets(kill.status, dict(proof.onsets))
    later = injection_for(kill, scope(demo_1="third"))
    assert [pod.container_id for pod in (*later.killed, *later.held)] == ["second", "third"]


async def test_a_child_process_is_chosen_once_and_named_and_its_container_is_spared() -> None:
    kill, worker = fault(action="killChild"), ChildProcess(4711, 99, "python (PID 8)")
    agents = AsyncMock()
    agents.post.side_effect = [worker, ChildProcess(4712, 100, "python (PID 9)")]
    FAULT.choose(kill, scope(), ())
    for _ in range(2):
        await choose_children(AsyncMock(), agents, kill, scope())
    injection = injection_for(kill, scope())
    assert (injection.killed, injection.held, FAULT.kills(kill)) == ((), (), frozenset())
    assert injection.children == ((scope().pods["demo-1"].ref, worker),)
    assert FAULT.describe(kill) == "kills python (PID 8) in demo-1"


async def test_a_program_without_workers_is_refused() -> None:
    kill, agents = fault(action="killChild"), AsyncMock()
    agents.post.return_value = ChildProcess()
    FAULT.choose(kill, scope(), ())
    with pytest.raises(Refusal, match="demo-1 has no worker processes"):
        await choose_children(AsyncMock(), agents, kill, scope())
