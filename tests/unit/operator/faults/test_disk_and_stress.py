"""DiskFault and StressFault: their injections, refusals, proofs and measurements."""

from typing import Any

import pytest
from msgspec.structs import replace

from faultlab.contract.power_failure import FileLeftAlone, PowerFailure
from faultlab_chaos.agent.containers import ContainerFinder
from faultlab_chaos.contract.wire import Damage, InjectionsStatus, InjectionState, Trigger, UnfollowedFile
from faultlab_chaos.injectors import INJECTORS
from faultlab_operator.core import Key
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.contract import Proof, Scope
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.pods import locate_container
from faultlab_operator.scenario.observation import observe_fault

from tests.support.sentences import Fact, assert_mentions


def scope(**limits: str) -> Scope:
    mounts = [{"name": name, "mountPath": f"/{name}"} for name in ("data", "host")]
    at = locate_container(
        {
            "metadata": {"namespace": "lab", "name": "demo-0"},
            "spec": {
                "nodeName": "node",
                "containers": [{"name": "main", "volumeMounts": mounts, "resources": {"limits": limits}}],
                "volumes": [{"name": "data", "emptyDir": {}}, {"name": "host", "hostPath": {"path": "/"}}],
            },
            "status": {"podIP": "10.0.0.1", "containerStatuses": [{"name": "main", "containerID": "first"}]},
        }
    )
    assert at is not None
    return Scope(Key("RaftCluster", "lab", "demo"), ("demo-0",), (), {"demo-0": at}, "demo-0")


SCOPE = scope(memory="1Gi")
STATE = InjectionState("lab/f/1", "lab", SCOPE.pods["demo-0"].ref, applied=True, series=1)


class Case:
    """A fault on demo-0, and the agent that reports on it."""

    def __init__(self, spec: dict[str, Any], where: Scope = SCOPE) -> None:
        self.kind = FAULTS["DiskFault" if "action" in spec else "StressFault"]
        metadata = {"name": "f", "namespace": "lab", "uid": "1"}
        spec = {"target": {"role": "leader"}, "duration": "5s", **spec}
        self.fault = self.kind.resource.parse({"metadata": metadata, "spec": spec})
        self.kind.choose(self.fault, where, ())

    @property
    def injection(self) -> Any:
        return self.kind.injections(self.fault, SCOPE.pods)["node"]

    async def fetch_active_injections(self, _node: str) -> InjectionsStatus:
        return self._answer

    async def prove(self, active: bool = True, ended: bool = False, **state: Any) -> Proof:
        states = (replace(STATE, **state),)
        self._answer = InjectionsStatus((), ended=states) if ended else InjectionsStatus(states)
        return await self.kind.prove(self, self.fault, SCOPE, active)  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("spec", "fields", "counters", "measured"),
    [
        (
            {"action": {"slow": "50ms"}, "percent": 50, "when": "synced"},
            {"action": "slow", "delay_ms": 50, "percent": 50, "trigger": Trigger("synced")},
            {"calls": 4, "affected": 2, "delays": 2, "delaySeconds": 0.12},
            ["2 of 4", "fsync", "60.0 ms", "instead of 50ms"],
        ),
        (
            {"action": {"full": True}},
            {"action": "error", "error": "ENOSPC", "calls": ("write",)},
            {"calls": 1, "affected": 1},
            ["1 of 1 write", "ENOSPC"],
        ),
        (
            {"action": {"loseUnsynced": True}, "path": "/data"},
            {"action": "loseUnsynced", "path": "/data"},
            {"crashes": 2, "lostWrites": 3, "lostBytes": 90},
            ["3 unsynced", "90 bytes", "2 crashes"],
        ),
        (
            {"cpu": {"cores": "1.5"}},
            {"cores": 1.5},
            {"seconds": 10, "hogSeconds": 4, "cpuSeconds": 1},
            ["0.40 cores", "instead of 1.5", "0.10 cores"],
        ),
        (
            {"cpu": {"percent": 80}},
            {"held_percent": 80},
            {"seconds": 10, "heldSeconds": 7.9, "cpuSeconds": 2},
            ["held", "79 %", "0.20 cores"],
        ),
        (
            {"memory": {"size": "1Mi"}},
            {"memory_bytes": 2**20},
            {"seconds": 2, "takenByteSeconds": 2**21, "limitByteSeconds": 2**24, "memberKills": 1},
            ["killed once", "memory", "instead", "1 MiB", "8 MiB"],
        ),
        ({"descriptors": True}, {"descriptors": True}, {"affected": 2}, ["2 calls", "EMFILE"]),
    ],
)
async def test_the_agent_accepts_the_injection_and_the_status_says_what_was_measured(
    spec: dict[str, Any], fields: dict[str, Any], counters: dict[str, float], measured: list[Fact]
) -> None:
    case = Case(spec)
    INJECTORS[type(case.injection)](ContainerFinder(())).check(case.injection)
    assert {name: getattr(case.injection, name) for name in fields} == fields
    assert await case.prove(applied=False, message="no call yet") == Proof(False, "demo-0: no call yet")
    assert (await case.prove(counters=counters)).holds
    assert_mentions(case.fault.status.measured, "demo-0:", *measured)
    assert ("instead" in case.fault.status.measured) == ("instead" in str(measured))


async def test_damage_is_listed_once_and_survives_a_restart_of_the_agent() -> None:
    case = Case({"action": {"flipBits": 1}, "path": "/*.wal", "every": "1s"})
    for _ in range(2):
        await case.prove(counters={"flippedBits": 1}, damage=(Damage("/data/a.wal", 5, 0),))
    assert (case.injection.volumes, case.injection.flipped) == ({"demo-0": ("/data",)}, {"demo-0": 1})
    last = {"series": 2, "counters": {"flippedBits": 1}, "damage": (Damage("/data/a.wal", 9, 7),)}
    assert (await case.prove(active=False, ended=True, **last)).holds
    assert [(damage.offset, damage.bit) for damage in case.fault.status.damage] == [(5, 0), (9, 7)]
    assert case.fault.status.measured == "demo-0: 2 bits flipped"


async def test_no_heal_is_proven_while_an_injection_or_its_tracer_is_left() -> None:
    case = Case({"descriptors": True})
    assert not (await case.prove(active=False)).holds
    assert not (await case.prove(active=False, ended=True, message="still traced")).holds


@pytest.mark.parametrize("path", ["/host/file", "/etc/*", "/database"])
def test_bits_outside_the_pods_own_volumes_are_refused(path: str) -> None:
    with pytest.raises(Refusal, match="own volumes"):
        Case({"action": {"flipBits": 1}, "path": path})


def test_memory_stress_without_a_limit_is_refused() -> None:
    with pytest.raises(Refusal, match="no memory limit"):
        Case({"memory": {"percent": 50}}, scope())


async def test_a_power_failure_reports_its_bytes_and_names_each_unfollowed_file_once() -> None:
    case = Case({"action": {"loseUnsynced": True}})
    counters = {"crashes": 1, "lostWrites": 2, "lostBytes": 70}
    for series, first in ((1, 0), (1, 0), (2, 4)):
        files = tuple(UnfollowedFile(f"/data/{number}", "mapped") for number in range(first, first + 6))
        await case.prove(series=series, counters=counters, unfollowed=files)
    status, named = case.fault.status, [f"/data/{number}" for number in range(8)]
    assert (status.dropped_bytes, [file.path for file in status.unfollowed]) == (140, named)
    assert_mentions(status.measured, "cannot follow", "/data/0", "other files")
    left_alone = tuple(FileLeftAlone(path, "mapped") for path in named)
    assert observe_fault(case.fault).record.power_failures == (PowerFailure("demo-0", 2, 4, 140, left_alone),)


def test_a_power_failure_watches_every_writable_mount_and_passes_its_exclusions_on() -> None:
    case = Case({"action": {"loseUnsynced": True}, "exclude": ["/data/*-shm"]})
    mounts = [
        {"name": "host", "mountPath": "/wal/"},
        {"name": "code", "mountPath": "/code", "readOnly": True},
    ]
    pod = {
        "metadata": {"name": "demo-0", "namespace": "lab", "uid": "1"},
        "spec": {"nodeName": "node", "containers": [{"name": "store", "volumeMounts": mounts}]},
        "status": {
            "podIP": "192.0.2.1",
            "containerStatuses": [{"name": "store", "containerID": "embedded://1"}],
        },
    }
    (injection,) = FAULTS["DiskFault"].injections(case.fault, {"demo-0": locate_container(pod)}).values()
    assert (injection.volumes, injection.exclude) == ({"demo-0": ("/wal",)}, ("/data/*-shm",))


@pytest.mark.parametrize("action", [{"loseUnsynced": True}, {"slow": "1s"}, {"full": True}, {"flipBits": 1}])
def test_a_disk_fault_names_the_path_that_it_covers_once(action: dict[str, Any]) -> None:
    case = Case({"action": action, "path": "/data/base"})
    assert case.kind.describe(case.fault).count("/data/base") == 1
