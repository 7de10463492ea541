"""What a load with a locustfile can take from Secrets, and what it cannot."""

import base64
from collections.abc import AsyncIterator
from typing import Any

import msgspec
import pytest

from faultlab.contract.load import LoadConfig
from faultlab_operator.errors import Blocked
from faultlab_operator.loads.resource import LoadTest
from faultlab_operator.loads.secrets import MAX_TOTAL_BYTES, copy_secrets

from tests.support.polling import until
from tests.unit.operator.lab import NAMESPACE, Lab, running_lab
from tests.unit.operator.systems.existing import test_service as shop

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("short_waits")]

SYSTEM = {"kind": "ExistingSystem", "name": "shop"}
ENABLED = {"faultlab.dev/load": "enabled"}
LOGIN = {"username": b"ada", "password": b"marker\n"}


@pytest.fixture
async def lab(members: list[Any]) -> AsyncIterator[Lab]:
    async with running_lab(members) as made:
        shop.make_service(made)
        shop.make_pod(made, "web", "aaaaa")
        shop.apply(made)
        yield made


def make_secret(lab: Lab, name: str, data: dict[str, bytes], labels: dict[str, str] = ENABLED) -> None:
    encoded = {key: base64.b64encode(value).decode() for key, value in data.items()}
    metadata = {"name": name, "namespace": NAMESPACE, "labels": labels}
    lab.registry.create("secrets", {"metadata": metadata, "data": encoded})


def spec(*secrets: dict[str, str], **fields: Any) -> dict[str, Any]:
    return {"system": SYSTEM, "locustfile": {"inline": "code", "secrets": list(secrets)}, **fields}


def load(*secrets: dict[str, str], **fields: Any) -> LoadTest:
    metadata = {"name": "mine", "namespace": NAMESPACE, "uid": "1"}
    return LoadTest.parse({"metadata": metadata, "spec": spec(*secrets, **fields)})


def variables_of(lab: Lab) -> dict[str, str]:
    """The variables that a kubelet would give the load's container if it started now."""
    variables = {}
    for entry in (lab.get("Pod", "mine-load") or {})["spec"]["containers"][0]["env"]:
        if reference := entry.get("valueFrom", {}).get("secretKeyRef"):
            data = (lab.get("Secret", reference["name"]) or {})["data"]
            variables[entry["name"]] = base64.b64decode(data[reference["key"]]).decode()
        elif entry["name"] == "FAULTLAB_SECRET_VARIABLES":
            variables[entry["name"]] = entry["value"]
    return variables


async def test_the_pod_gets_variables_and_login_which_replace_those_of_the_manifest(lab: Lab) -> None:
    make_secret(lab, "all", {"PIP_INDEX_URL": b"https://u:marker@index/simple", "TOKEN": b"first"})
    make_secret(lab, "api", {"api-token": b"marker ", "unnamed": b"marker"})
    make_secret(lab, "login", LOGIN)
    one_key = {"name": "api", "key": "api-token", "variable": "TOKEN"}
    wanted = spec({"name": "all"}, one_key, clientAuth={"secretName": "login"})
    wanted["locustfile"] |= {"env": {"TOKEN": "plain", "SHOP": "1"}, "indexUrl": "https://other/simple"}
    lab.apply("LoadTest", "mine", wanted)
    await until(lambda: lab.get("Pod", "mine-load"))
    assert variables_of(lab) == {
        "FAULTLAB_SECRET_VARIABLES": "PIP_INDEX_URL,TOKEN,FAULTLAB_USERNAME,FAULTLAB_PASSWORD",
        "PIP_INDEX_URL": "https://u:marker@index/simple",
        "TOKEN": "marker ",
        "FAULTLAB_USERNAME": "ada",
        "FAULTLAB_PASSWORD": "marker",
    }
    config = lab.get("ConfigMap", "mine-load-config") or {}
    own = msgspec.json.decode(config["data"]["config.json"], type=LoadConfig).locustfile
    assert own is not None
    assert (own.env, own.index_url) == ({"SHOP": "1"}, None)
    assert "marker" not in str([config, lab.get("Pod", "mine-load"), lab.get("LoadTest", "mine")])


async def test_a_secret_that_is_replaced_after_the_check_does_not_reach_the_pod(lab: Lab) -> None:
    make_secret(lab, "api", {"TOKEN": b"for loads"})
    lab.apply("LoadTest", "mine", spec({"name": "api"}))
    await until(lambda: lab.get("Pod", "mine-load"))
    await lab.services.kube.delete("Secret", NAMESPACE, "api")
    make_secret(lab, "api", {"TOKEN": b"for production"}, labels={})
    assert variables_of(lab)["TOKEN"] == "for loads"


async def test_a_load_waits_until_its_secret_opts_in(lab: Lab) -> None:
    make_secret(lab, "api", {"TOKEN": b"marker"}, labels={})
    lab.apply("LoadTest", "mine", spec({"name": "api"}))
    await until(lambda: lab.condition("LoadTest", "mine", "Ready").get("reason") == "SecretNotEnabled")
    assert lab.get("Pod", "mine-load") is None
    await lab.services.kube.patch("Secret", NAMESPACE, "api", {"metadata": {"labels": ENABLED}})
    await until(lambda: lab.get("Pod", "mine-load"))


@pytest.mark.parametrize("labels", [{}, {"faultlab.dev/load": "false"}, {"faultlab.dev/chaos": "enabled"}])
async def test_no_field_reaches_a_secret_without_the_label(lab: Lab, labels: dict[str, str]) -> None:
    make_secret(lab, "private", LOGIN, labels)
    ways = [
        (load({"name": "private"}), None),
        (load({"name": "private", "key": "password"}), None),
        (load({"name": "private", "key": "absent"}), None),
        (load(clientAuth={"secretName": "private"}), None),
        (load(), "private"),  # The login of somebody else's system.
    ]
    command = f"kubectl -n {NAMESPACE} label --overwrite secret private faultlab.dev/load=enabled"
    for load_test, system_login in ways:
        with pytest.raises(Blocked, match=command) as refusal:
            await copy_secrets(lab.services.kube, load_test, system_login)
        assert refusal.value.reason == "SecretNotEnabled"


async def test_the_copy_belongs_to_one_load_and_is_made_once(lab: Lab) -> None:
    make_secret(lab, "login", LOGIN)
    kube, mine = lab.services.kube, load({"name": "login"})
    copy = await copy_secrets(kube, mine, None)
    assert copy is not None
    assert await copy_secrets(kube, mine, None) == copy
    made = lab.get("Secret", copy.name) or {}
    assert [owner["uid"] for owner in made["metadata"]["ownerReferences"]] == [mine.metadata.uid]
    assert made["immutable"]
    assert not made["data"].keys() & LOGIN.keys(), "the copy is no login"
    with pytest.raises(Blocked, match="has not opted in"):
        await copy_secrets(kube, load({"name": copy.name}), None)

    await kube.delete("Secret", NAMESPACE, copy.name)
    make_secret(lab, copy.name, {"env.username": b"other", "env.password": b"other"}, labels={})
    with pytest.raises(Blocked, match="another Secret has the name"):
        await copy_secrets(kube, mine, None)


@pytest.mark.parametrize(
    ("data", "source", "says"),
    [
        (None, {"key": "TOKEN"}, "create secret generic api --from-literal=TOKEN=VALUE"),
        ({"OTHER": b"marker"}, {"key": "TOKEN"}, 'patch secret api .*"stringData":{"TOKEN":"VALUE"}'),
        ({}, {}, "has no keys"),
        ({"api-token": b"marker"}, {}, "key: api-token, variable: MY_VARIABLE"),
        ({"PIP_INDEX_URL": b""}, {}, "pip would use PyPI"),
        ({"PATH": b"marker"}, {}, "the lab sets PATH itself"),
        ({"a": b"marker"}, {"key": "a", "variable": "FAULTLAB_SECRET_VARIABLES"}, "the lab sets"),
        ({"KEY": b"marker\xff"}, {}, "is binary"),
        ({"KEY": b"marker\0"}, {}, "is binary"),
        ({"KEY": b"m" * (MAX_TOTAL_BYTES + 1)}, {}, r"64 variables.*100 KiB"),
        ({f"KEY_{number}": b"marker" for number in range(65)}, {}, "at most 64 variables"),
    ],
)
async def test_a_secret_that_cannot_serve_is_refused_with_the_remedy(
    lab: Lab, data: dict[str, bytes] | None, source: dict[str, str], says: str
) -> None:
    if data is not None:
        make_secret(lab, "api", data)
    with pytest.raises(Blocked, match=says) as refusal:
        await copy_secrets(lab.services.kube, load({"name": "api", **source}), None)
    assert "marker" not in str(refusal.value)
