"""A shop whose agents have relays that count what a test says."""

import itertools
from dataclasses import dataclass, field
from typing import Any

from msgspec.structs import replace

from faultlab_chaos.contract.wire import (
    Capabilities,
    Capability,
    InjectionsStatus,
    InjectionState,
    RelayReport,
    WantedInjections,
)

from tests.unit.operator.faults.fakes import NAMESPACE, FakeAgents, Lab, make_lab
from tests.unit.operator.faults.test_services import SHOP, run_pods

PAYMENTS = {"labels": {"app": "payments"}}
SPEC = {"selector": SHOP, "target": PAYMENTS, "statusCode": 503, "duration": "10s", "seed": 1}
CONTAINER = {"name": "", "ports": [{"name": "http", "containerPort": 8080}]}


@dataclass
class RelayAgents(FakeAgents):
    """The fake agent of a single node, which runs relays."""

    figures: dict[str, Any] = field(default_factory=dict)
    """The fields of every relay's report."""
    starting: bool = False
    injections: dict[str, tuple[Any, ...]] = field(default_factory=dict)
    """The injections of each owner."""
    states: dict[tuple[str, str, str], InjectionState] = field(default_factory=dict)
    ended: list[InjectionState] = field(default_factory=list)
    series: itertools.count[int] = field(default_factory=itertools.count)

    async def put(self, node: str, wanted: WantedInjections) -> InjectionsStatus:
        await self.fetch_active_injections(node)
        self.injections[wanted.owner] = wanted.injections
        own = {}
        for injection in self.injections[wanted.owner]:
            for target in injection.pods:
                key = (wanted.owner, injection.id, target.pod.name)
                own[key] = self.states.get(key) or InjectionState(
                    injection.id, wanted.owner, target.pod, True, "", 3000,
                    series=next(self.series), relay=RelayReport(target.port, listening=True),
                )  # fmt: skip
        for key in [key for key in self.states if key[0] == wanted.owner and key not in own]:
            self.ended.append(self.states.pop(key))
        self.states |= own
        return await self.fetch_active_injections(node)

    async def fetch_active_injections(self, node: str) -> InjectionsStatus:
        await self._asked(node)
        for key, state in self.states.items():
            self.states[key] = replace(
                state, applied=not self.starting, relay=replace(state.relay, **self.figures)
            )
        return InjectionsStatus(tuple(self.states.values()), ended=tuple(self.ended))

    async def fetch_capabilities(self, node: str) -> Capabilities:
        await self._asked(node)
        names = ("http", "endConnections")
        return Capabilities(
            "", "", tuple(Capability(name, name not in self.unable, f"no {name}") for name in names)
        )

    def restart(self) -> None:
        self.states, self.ended = {}, []


def run_shop(lab: Lab, *names: str, container: dict[str, Any] = CONTAINER) -> None:
    run_pods(lab, *names)
    for name in names:
        pod = lab.cache.get("Pod", NAMESPACE, name)
        lab.kube.put({**pod, "spec": {**pod["spec"], "containers": [container]}})


def relay_lab(clock: Any = None, **container: Any) -> Lab:
    lab = make_lab(clock)
    lab.agents = RelayAgents()
    run_shop(lab, "web-a", "payments-a", "payments-b", container=CONTAINER | container)
    return lab
