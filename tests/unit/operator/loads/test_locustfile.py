"""A LoadTest with a locustfile: what its pod gets, and what keeps it from starting."""

import base64
from collections.abc import AsyncIterator
from typing import Any

import msgspec
import pytest
from aiohttp import ClientSession, web
from aiohttp.test_utils import TestServer

from faultlab.contract.load import LoadConfig
from faultlab.load.main import find_config_problem
from faultlab.load.service.settings import build_host, list_members
from faultlab_operator.children.user_code import CannotStart
from faultlab_operator.errors import MemberUnreachable
from faultlab_operator.loads.own_code import read_ca_certificates
from faultlab_operator.loads.pod import build_load_children
from faultlab_operator.loads.resource import LoadTest
from faultlab_operator.members.loads import LoadsHub
from faultlab_operator.systems.contract import Tls

from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.lab import NAMESPACE, Lab, running_lab
from tests.unit.operator.systems.existing import test_service as shop

pytestmark = pytest.mark.usefixtures("short_waits")

SYSTEM = {"kind": "ExistingSystem", "name": "shop"}
CERTIFICATE = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"


@pytest.fixture
async def lab(members: list[Any]) -> AsyncIterator[Lab]:
    async with running_lab(members) as made:
        shop.make_service(made)
        shop.make_pod(made, "web", "aaaaa")
        shop.apply(made)
        yield made


def ready(lab: Lab) -> dict[str, Any]:
    return lab.condition("LoadTest", "mine", "Ready")


def create(lab: Lab, resource: str, name: str, data: dict[str, str]) -> None:
    lab.registry.create(resource, {"metadata": {"name": name, "namespace": NAMESPACE}, "data": data})


def test_the_pod_of_a_locustfile_gets_no_secret_and_no_token() -> None:
    spec = {"system": SYSTEM, "locustfile": {"inline": "code"}, "clientAuth": {"secretName": "other"}}
    load = LoadTest.parse({"metadata": {"name": "mine", "uid": "1"}, "spec": spec})
    config, pod = build_load_children(
        load, (), 1, "lab", speaks="http", tls=Tls("shop-tls"), certificates=CERTIFICATE
    )
    assert b"secret" not in msgspec.json.encode(pod).lower()
    assert pod["spec"]["automountServiceAccountToken"] is False
    folders = {mount["name"]: mount["mountPath"] for mount in pod["spec"]["containers"][0]["volumeMounts"]}
    files = {
        f"{folders[volume['name']]}/{projection['path']}": config["data"][projection["key"]]
        for volume in pod["spec"]["volumes"]
        for projection in volume.get("configMap", {}).get("items", ())
    }
    settings = msgspec.json.decode(config["data"]["config.json"], type=LoadConfig)
    assert settings.locustfile is not None
    assert files == {settings.locustfile.path: "code", settings.ca_file: CERTIFICATE}


def test_the_pod_finds_the_files_where_its_configuration_says() -> None:
    own = {"files": {"load/shop.py": "code"}, "packedFiles": {"a.bin": "AAAA"}, "path": "load/shop.py"}
    load = LoadTest.parse({"metadata": {"name": "mine"}, "spec": {"system": SYSTEM, "locustfile": own}})
    config, pod = build_load_children(load, (), 1, "lab", speaks="http")
    folders = {mount["name"]: mount["mountPath"] for mount in pod["spec"]["containers"][0]["volumeMounts"]}
    files = {
        f"{folders[volume['name']]}/{projection['path']}": msgspec.json.decode(
            config["data"][projection["key"]]
        )
        for volume in pod["spec"]["volumes"]
        for projection in volume.get("configMap", {}).get("items", ())
    }
    settings = msgspec.json.decode(config["data"]["config.json"], type=LoadConfig).locustfile
    assert settings is not None
    assert settings.place == "load/shop.py"
    assert files == {settings.files: {"text": own["files"], "packed": own["packedFiles"]}}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("own", "says"),
    [
        ({"inline": "code", "files": {"../x.py": ""}}, "not a path within"),
        ({"inline": "code", "workingDirectory": "a/../.."}, "not a path within"),
        ({"inline": "code", "files": {"locustfile.py": "other"}}, "leave one out"),
        ({"files": {"shop.py": "code"}}, "in locustfile.path"),
    ],
)
async def test_files_that_cannot_be_laid_out_keep_the_pod_from_being_made(
    lab: Lab, own: dict[str, Any], says: str
) -> None:
    lab.apply("LoadTest", "mine", {"system": SYSTEM, "locustfile": own})
    await until(lambda: says in ready(lab).get("message", ""))
    assert lab.get("Pod", "mine-load") is None


async def test_only_certificates_are_taken_from_the_secret_of_the_ca(lab: Lab) -> None:
    texts = {"both": f"a private key\n{CERTIFICATE}", "password": "a password"}
    create(
        lab, "secrets", "tls", {key: base64.b64encode(text.encode()).decode() for key, text in texts.items()}
    )
    assert await read_ca_certificates(lab.services.kube, NAMESPACE, Tls("tls", "both")) == CERTIFICATE
    for tls in (Tls("tls", "password"), Tls("tls"), Tls("none")):
        with pytest.raises(CannotStart, match="there is no certificate"):
            await read_ca_certificates(lab.services.kube, NAMESPACE, tls)


@pytest.mark.slow
async def test_a_load_waits_for_its_config_map_and_fails_on_an_image_that_is_not_there(lab: Lab) -> None:
    locustfile = {"configMap": {"name": "files", "key": "shop.py"}, "image": "example/load:1"}
    lab.apply("LoadTest", "mine", {"system": SYSTEM, "locustfile": locustfile})
    await until(lambda: "there is no ConfigMap files" in ready(lab).get("message", ""))
    create(lab, "configmaps", "files", {"load.py": "code"})
    await until(lambda: "has no key shop.py" in ready(lab)["message"])
    lab.apply(
        "LoadTest",
        "mine",
        {"system": SYSTEM, "locustfile": locustfile | {"configMap": {"name": "files", "key": "load.py"}}},
    )
    await until(lambda: lab.get("Pod", "mine-load"))
    assert (lab.get("Pod", "mine-load") or {})["spec"]["containers"][0]["image"] == "example/load:1"
    container = {"name": "load", "state": {"waiting": {"reason": "ErrImagePull", "message": "not found"}}}
    lab.set_pod_status("mine-load", {"phase": "Pending", "containerStatuses": [container]})
    await until(lambda: ready(lab)["reason"] == "BadImage")
    assert_mentions(ready(lab)["message"], "example/load:1", "pulled", "not found")
    assert (lab.get("LoadTest", "mine") or {})["status"]["phase"] == "Failed"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("phase", "state"),
    [
        ("Pending", {"waiting": {"reason": "ErrImagePull"}}),
        ("Failed", {"terminated": {"reason": "StartError", "exitCode": 128}}),
    ],
)
async def test_a_standing_load_gets_a_new_pod_once_its_image_is_corrected(
    lab: Lab, phase: str, state: dict[str, Any]
) -> None:
    def apply(image: str) -> None:
        locustfile = {"inline": "code", "image": image}
        lab.apply("LoadTest", "mine", {"system": SYSTEM, "record": False, "locustfile": locustfile})

    def list_images() -> list[str]:
        pod = lab.get("Pod", "mine-load")
        return [container["image"] for container in pod["spec"]["containers"]] if pod else []

    apply("example/laod:1")
    await until(list_images)
    lab.set_pod_status("mine-load", {"phase": phase, "containerStatuses": [{"name": "load", "state": state}]})
    await until(lambda: ready(lab).get("reason") == "BadImage")

    apply("example/load:1")
    await until(lambda: list_images() == ["example/load:1"], within_s=30)


@pytest.mark.slow
async def test_a_locustfile_gets_the_service_and_the_members_of_a_raft_cluster(
    lab: Lab, members: list[Any]
) -> None:
    for member in members:
        member.leader = "demo-0"
    members[0].role = "leader"
    lab.apply("RaftCluster", "demo", {"replicas": 3})
    system = {"kind": "RaftCluster", "name": "demo"}
    lab.apply("LoadTest", "mine", {"system": system, "locustfile": {"inline": "code"}})
    await until(lambda: lab.get("Pod", "mine-load"))
    data = lab.get("ConfigMap", "mine-load-config")["data"]
    config = msgspec.json.decode(data["config.json"], type=LoadConfig)
    assert find_config_problem(config) is None
    assert build_host(config) == f"demo.{NAMESPACE}.svc:7000"
    assert list_members(config) == [f"demo-{index}.demo.{NAMESPACE}.svc:7000" for index in range(3)]


async def test_the_operator_follows_no_redirect_of_a_load() -> None:
    asked = []

    async def answer(request: web.Request) -> web.Response:
        asked.append(request.path)
        return web.Response(status=302, headers={"Location": "/elsewhere"})

    app = web.Application()
    app.router.add_get("/{path:.*}", answer)
    async with TestServer(app) as server, ClientSession() as http:
        hub = LoadsHub(http, port=server.port or 0)
        hub.follow(NAMESPACE, "mine", server.host)
        with pytest.raises(MemberUnreachable, match="302"):
            await hub.fetch_page(NAMESPACE, "mine", "stats/report", max_bytes=100)
        await hub.close()
    assert "/stats/report" in asked
    assert "/elsewhere" not in asked
