"""An ExistingSystem from its manifest to its status: pods are objects, their servers real ones."""

import base64
from collections.abc import AsyncIterator
from copy import deepcopy
from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.load import LoadConfig
from faultlab_operator.core import Key
from faultlab_operator.members.resp import send_commands
from faultlab_operator.systems import SYSTEMS

from tests.support.polling import until
from tests.unit.operator.lab import NAMESPACE, WELL, Lab, running_lab
from tests.unit.operator.systems.existing.stores import Stores, free_port, stores_in

pytestmark = pytest.mark.slow

KEY = Key("ExistingSystem", NAMESPACE, "guest")
ADDRESSES = ("127.78.2.1", "127.78.2.2", "127.78.2.3")


@pytest.fixture
async def lab(members: list[Any]) -> AsyncIterator[Lab]:
    async with running_lab(members) as made:
        yield made


@pytest.fixture
async def stores(tmp_path: Path) -> AsyncIterator[Stores]:
    async with stores_in(tmp_path) as made:
        yield made


@pytest.fixture
async def port(stores: Stores) -> int:
    """Starts a Redis primary and two replicas, and returns their port."""
    port = free_port()
    await stores.redis(ADDRESSES[0], port)
    for address in ADDRESSES[1:]:
        await stores.redis(address, port, "--replicaof", ADDRESSES[0], str(port))
    return port


def make_pod(
    lab: Lab, name: str, address: str, labels: dict[str, str] | None = None, **spec: Any
) -> dict[str, Any]:
    """Creates a pod as a user's StatefulSet would, with none of the lab's labels."""
    metadata = {"name": name, "namespace": NAMESPACE, "labels": labels or {"app": "redis"}}
    container = {"name": "member", "image": "none"}
    made = lab.registry.create("pods", {"metadata": metadata, "spec": {"containers": [container], **spec}})
    lab.set_pod_status(name, {"phase": "Running", "podIP": address, **WELL})
    return made


def make_login(lab: Lab) -> None:
    data = {key: base64.b64encode(b"default").decode() for key in ("username", "password")}
    metadata = {"name": "login", "namespace": NAMESPACE, "labels": {"faultlab.dev/load": "enabled"}}
    lab.registry.create("secrets", {"metadata": metadata, "data": data})


def read_condition(lab: Lab, condition: str = "Ready") -> tuple[str | None, str | None]:
    found = lab.condition("ExistingSystem", "guest", condition)
    return found.get("status"), found.get("reason")


def apply(lab: Lab, **spec: Any) -> None:
    whole = {"selector": {"matchLabels": {"app": "redis"}}, "speaks": "redis", **spec}
    lab.apply("ExistingSystem", "guest", whole)


async def test_pods_of_others_are_taken_in_as_they_are_and_released(
    lab: Lab, port: int, stores: Stores
) -> None:
    for index, address in enumerate(ADDRESSES[:2]):
        make_pod(lab, f"redis-{index}", address)
    make_pod(lab, "another", "127.78.2.9", {"app": "web"})
    before = deepcopy(lab.registry.list("pods", NAMESPACE))
    apply(lab, port=port)
    await until(lambda: read_condition(lab) == ("True", "AllMembersReady"), within_s=5)
    make_pod(lab, "redis-2", ADDRESSES[2])  # no list is made again: the watch brings it
    await until(lambda: (lab.get("ExistingSystem", "guest") or {})["status"]["readyMembers"] == "3/3")

    external = lab.get("ExistingSystem", "guest")
    assert external is not None
    assert external["status"]["leader"] == "redis-0"
    assert [member["role"] for member in external["status"]["members"]] == ["master", "slave", "slave"]
    system = SYSTEMS["ExistingSystem"]
    assert system.topology.members(external) == ("redis-0", "redis-1", "redis-2")
    endpoints = system.clients.endpoints(system.resource.parse(external))
    assert [(endpoint.name, endpoint.host, endpoint.client_port) for endpoint in endpoints] == [
        (f"redis-{index}", address, port) for index, address in enumerate(ADDRESSES)
    ]
    cache = lab.services.cache
    assert cache.get("Pod", NAMESPACE, "redis-2") is not None, "faults find it there"
    assert cache.get("Pod", NAMESPACE, "another") is None

    with lab.services.members.poll_fast(KEY):
        await send_commands(ADDRESSES[2], port, ("CONFIG", "SET", "requirepass", "new"))
        await until(lambda: read_condition(lab, "Accepted") == ("False", "PasswordMissing"))
        await stores.stop(ADDRESSES[2])
        await until(lambda: read_condition(lab) == ("False", "MembersNotReady"))
        assert read_condition(lab, "Accepted") == ("True", "MembersAccepted"), (
            "one that is down was right all the same"
        )

    lab.registry.delete("existingsystems.faultlab.dev", NAMESPACE, "guest")
    await until(lambda: cache.get("Pod", NAMESPACE, "redis-2") is None)
    assert lab.services.members.get_views(KEY) == {}
    after = {pod["metadata"]["name"]: pod for pod in lab.registry.list("pods", NAMESPACE)}
    assert [after[pod["metadata"]["name"]] for pod in before] == before, "nothing of them was written"


async def test_a_load_speaks_as_the_store_does_and_logs_in_as_the_system_says(
    lab: Lab, stores: Stores
) -> None:
    port = free_port()
    await stores.redis(ADDRESSES[0], port, "--requirepass", "default")
    make_login(lab)
    make_pod(lab, "redis-0", ADDRESSES[0])
    apply(lab, port=port)
    lab.apply("LoadTest", "load", {"system": {"kind": "ExistingSystem", "name": "guest"}})
    await until(
        lambda: "asks for a password" in lab.condition("LoadTest", "load", "Ready").get("message", "")
    )
    apply(lab, port=port, credentials={"secretName": "login"})
    pod = await until(lambda: lab.get("Pod", "load-load"))
    made = lab.get("ConfigMap", "load-load-config")
    assert made is not None
    config = msgspec.json.decode(made["data"]["config.json"], type=LoadConfig)
    assert (config.speaks, config.members[0].host, config.members[0].client_port) == (
        "redis", ADDRESSES[0], port,
    )  # fmt: skip
    assert not config.sessions, "so that no write is sent again, which might be applied twice"
    mounted = [volume["secret"]["secretName"] for volume in pod["spec"]["volumes"] if "secret" in volume]
    (copy,) = (lab.get("Secret", name) or {} for name in mounted)
    assert copy["data"].keys() == {"env.FAULTLAB_USERNAME", "env.FAULTLAB_PASSWORD"}


async def test_what_is_wrong_is_reported_with_what_to_write_and_passes_once_it_is_put_right(
    lab: Lab, port: int
) -> None:
    async def refused(reason: str, advice: str) -> None:
        await until(
            lambda: read_condition(lab) == read_condition(lab, "Accepted") == ("False", reason), within_s=5
        )
        message = lab.condition("ExistingSystem", "guest", "Accepted")["message"]
        assert advice in message
        await until(lambda: (reason, message) in lab.events("guest"), within_s=1)

    apply(lab, port=port)
    await refused("NothingSelected", "no pod in namespace lab has the labels app=redis: write those in spec")
    make_pod(lab, "on-the-host", ADDRESSES[0], hostNetwork=True)
    await refused("HostNetwork", "run it without hostNetwork")
    external = lab.get("ExistingSystem", "guest")
    assert external is not None
    assert SYSTEMS["ExistingSystem"].topology.members(external) == (), "no fault may touch it"
    lab.registry.delete("pods", NAMESPACE, "on-the-host", grace_seconds=0)

    own = {"app": "redis", "faultlab.dev/system-kind": "RaftCluster", "faultlab.dev/system-name": "demo"}
    make_pod(lab, "demo-0", ADDRESSES[0], own)
    await refused("OwnSystem", "{kind: RaftCluster, name: demo}")
    lab.registry.delete("pods", NAMESPACE, "demo-0", grace_seconds=0)

    make_pod(lab, "redis-0", ADDRESSES[0])
    apply(lab, speaks="etcd", port=port)
    await refused("NotSpoken", "write speaks: redis")
    apply(lab, port=port, credentials={"secretName": "login"})
    await refused("NoSecret", "kubectl -n lab create secret generic login")
    make_login(lab)
    await until(lambda: read_condition(lab) == ("True", "AllMembersReady"), within_s=5)
    lab.registry.patch("secrets", NAMESPACE, "login", {"metadata": {"labels": None}})
    await refused("SecretNotEnabled", "label --overwrite secret login faultlab.dev/load=enabled")
    apply(lab, port=port, leader="redis-7")
    await refused("UnknownLeader", "write one of redis-0")

    lab.registry.patch("namespaces", None, NAMESPACE, {"metadata": {"labels": {"faultlab.dev/chaos": None}}})
    await refused("NamespaceNotEnabled", "kubectl label namespace lab faultlab.dev/chaos=enabled")
