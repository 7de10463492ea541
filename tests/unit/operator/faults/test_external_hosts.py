"""Which addresses a NetworkFault on outside hosts takes. tests/unit/chaos has its effect and its proof."""

from typing import Any
from unittest.mock import AsyncMock

import pytest

from faultlab_chaos.contract import traffic
from faultlab_chaos.contract.wire import MAX_EXEMPT, ExternalHosts, PodRef
from faultlab_operator.core import Key
from faultlab_operator.errors import Unavailable
from faultlab_operator.faults.contract import Scope
from faultlab_operator.faults.errors import NotYet, Refusal
from faultlab_operator.faults.network import FAULT
from faultlab_operator.faults.network.resource import MAX_HOST_ADDRESSES, NetworkFault
from faultlab_operator.faults.pods import PodLocation
from faultlab_operator.scenario.observation import observe_fault

from tests.support.fake_cluster_addresses import cluster
from tests.support.sentences import assert_mentions

POD = PodLocation(PodRef("lab", "web-0", "id"), "node", ("10.244.0.5",))
SCOPE = Scope(Key("ExistingSystem", "lab", "shop"), ("web-0",), (), {"web-0": POD})
NODE = {
    "spec": {"podCIDRs": ["10.244.0.0/24"]},
    "status": {"addresses": [{"type": "InternalIP", "address": "10.0.0.2"}]},
}
OBJECTS: dict[str, Any] = {
    "Node": [NODE],
    "Service": [{"spec": {"clusterIP": "10.96.0.10"}}, {"spec": {"clusterIP": "None"}}],
    "EndpointSlice": [{"endpoints": [{"addresses": ["10.0.0.1"]}]}],
}


class NameServer:
    """Fake agents that only resolve names."""

    def __init__(self, **names: list[str]) -> None:
        self.names = names

    async def post(self, _node: str, _path: str, request: traffic.LookUp, *_: Any) -> traffic.LookedUp:
        known = {name: traffic.Found("ok", tuple(found)) for name, found in self.names.items()}
        known["silent"] = traffic.Found("timeout")
        return traffic.LookedUp(tuple(known.get(name, traffic.Found("nxdomain")) for name in request.names))


def chosen(*hosts: str, **spec: Any) -> NetworkFault:
    spec = {"duration": "1s", "mode": "all", "externalHosts": hosts, "loss": {"percent": "100"}, **spec}
    fault = NetworkFault.parse({"metadata": {"name": "fault", "namespace": "lab"}, "spec": spec})
    FAULT.choose(fault, SCOPE, ())
    return fault


async def looked_up(fault: NetworkFault, services: Any = None, **names: list[str]) -> ExternalHosts:
    """Returns what the agent is sent."""
    await FAULT.look_up(services or cluster(["10.0.7.7"], **OBJECTS), NameServer(**names), fault, SCOPE)
    return FAULT.injections(fault, SCOPE.pods)["node"].external


async def test_a_range_spares_nodes_the_api_server_services_and_pods_also_new_ones() -> None:
    fault = chosen("0.0.0.0/0")
    own = ("10.0.0.1", "10.0.0.2", "10.0.7.7", "10.96.0.10", "10.244.0.0/24")
    assert await looked_up(fault) == ExternalHosts(("0.0.0.0/0",), own, ("out",))
    later = await looked_up(fault, cluster(["10.0.7.9"], **OBJECTS))
    assert set(later.exempt) ^ set(own) == {"10.0.7.7", "10.0.7.9"}
    assert observe_fault(fault).record.exempt_networks == later.exempt


async def test_a_name_keeps_its_earlier_addresses_and_never_gets_one_of_the_cluster() -> None:
    fault = chosen("db", direction="both")
    first = await looked_up(fault, db=["192.0.2.1", "2001:db8::1", "10.96.0.10"])
    assert first == ExternalHosts(("192.0.2.1", "2001:db8::1"), (), ("in", "out"))
    assert (await looked_up(fault, db=["192.0.2.2", "10.0.7.7"])).networks == (*first.networks, "192.0.2.2")
    assert len((await looked_up(fault)).networks) == 3, "a name that no longer resolves stays as it was"
    many = [f"198.51.100.{number}" for number in range(MAX_HOST_ADDRESSES)]
    assert set((await looked_up(fault, db=many)).networks) == set(many)
    assert_mentions(FAULT.describe(fault), "web-0", "db", "outside", "loss 100 %")


@pytest.mark.parametrize(
    ("host", "message"),
    [
        ("nobody.test", r"nobody.test.*not resolve.*web-0"),
        ("web", r"web.*10.96.0.10.*Service"),
        ("10.0.7.7", "belongs to a pod"),
        ("10.244.0.0/25", "belongs to a pod"),
        ("10.0.0.2", "belongs to a node"),
        ("10.0.0.1", "belongs to the API server"),
        ("127.0.0.1", "loopback"),
        ("db:5432", "list it in `ports`"),
        ("10.0.0.300", "no name, address or range"),
        ("10.0.0.0/33", "no name, address or range"),
        ("2001:db8::/32", r"only IPv6.*only IPv4"),
    ],
)
async def test_a_host_that_cannot_be_affected_is_refused_with_the_reason(host: str, message: str) -> None:
    with pytest.raises(Refusal, match=message):
        await looked_up(chosen(host), web=["10.96.0.10"])


async def test_a_silent_name_server_is_asked_again() -> None:
    with pytest.raises(NotYet, match=r"name server.*not answer"):
        await looked_up(chosen("silent"))


async def test_a_range_is_refused_unless_all_of_the_clusters_addresses_can_be_exempt() -> None:
    declared = OBJECTS | {"ServiceCIDR": [{"spec": {"cidrs": ["10.96.0.0/16"]}}]}
    assert "10.96.0.0/16" in (await looked_up(chosen("10.0.0.0/8"), cluster([], ("lab",), **declared))).exempt
    for unknown in (cluster([], ("lab",), **OBJECTS), cluster(["10.0.7.7"], ("lab",), **declared)):
        with pytest.raises(Refusal, match="sees only some namespaces"):
            await looked_up(chosen("10.0.0.0/8"), unknown)
        assert await looked_up(chosen("192.0.2.1"), unknown)
    scattered = cluster([f"10.1.{number // 100}.{number % 100 * 2}" for number in range(MAX_EXEMPT + 1)])
    with pytest.raises(Refusal, match="write narrower ranges"):
        await looked_up(chosen("10.0.0.0/8"), scattered)


async def test_a_range_spares_the_clusters_load_balancers() -> None:
    service = {"spec": {}, "status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.7"}, {"hostname": "lb"}]}}}
    assert (await looked_up(chosen("192.0.2.0/24"), cluster(Service=[service]))).exempt == ("192.0.2.7",)


async def test_a_fault_waits_while_the_clusters_addresses_cannot_be_read() -> None:
    services = cluster()
    services.kube.list = AsyncMock(side_effect=Unavailable(503, "ServiceUnavailable", "later"))
    with pytest.raises(NotYet):
        await looked_up(chosen("192.0.2.0/24"), services)
