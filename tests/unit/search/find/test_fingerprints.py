"""A search is continued only on the same code and settings."""

import copy
import os
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from faultlab_cli.cluster.kube import ApiError
from faultlab_cli.world.contexts import EMBEDDED_ORIGIN
from faultlab_embedded.images.folders.registry import Folder, FolderRegistry
from faultlab_search.discovery.inventory import build_inventory
from faultlab_search.find.fingerprints import compute_fingerprints

from tests.support.platforms import needs_linux
from tests.unit.search.find.fakes import SHOP, make_shop

CREATED_AT_S = 1_893_456_000
SPEC = {
    "containers": [{"name": "web", "image": "shop:1", "env": [{"name": "MODE", "value": "safe"}]}],
    "initContainers": [{"name": "migrate", "image": "schema:1"}],
    "volumes": [{"name": "code", "projected": {"sources": [{"configMap": {"name": "code"}}]}}],
}


def compute(*objects: dict, read=lambda _: {"data": {"main.py": "pass"}}, origin: str = "kind") -> dict:
    inventory = build_inventory(SHOP[0], objects)
    subject = replace(make_shop(), inventory=inventory, members=inventory.workloads)
    return compute_fingerprints(SimpleNamespace(origin=origin, find=read), subject)


def list_changes(before: dict, after: dict) -> list[str]:
    return [part for part in before if before[part] != after[part]]


def make_deployment(annotations: dict | None = None, **container: object) -> dict:
    spec = copy.deepcopy(SPEC)
    spec["containers"][0] |= container
    template = {"metadata": {"labels": {"app": "web"}, "annotations": annotations}, "spec": spec}
    return {"kind": "Deployment", "metadata": {"name": "web"}, "spec": {"selector": {}, "template": template}}


def make_pod(suffix: str, image: str = "shop:1") -> dict:
    token = {"name": f"kube-api-access-{suffix}"}
    container = {"name": "web", "image": image, "volumeMounts": [token]}
    metadata = {"name": "web", "uid": suffix, "labels": {"app": "web"}, "annotations": {"address": suffix}}
    return {
        "kind": "Pod",
        "metadata": metadata | {"creationTimestamp": "2030-01-01T00:00:00Z"},
        "spec": {"containers": [container], "volumes": [token], "nodeName": suffix},
        "status": {"containerStatuses": [{"name": "web", "image": image, "imageID": f"embedded://{image}"}]},
    }


@pytest.mark.parametrize(
    ("change", "parts"),
    [
        ({"env": [{"name": "MODE", "value": "fast"}]}, ["pod templates"]),
        ({"args": ["--no-retries"]}, ["pod templates"]),
        ({"readinessProbe": {"tcpSocket": {"port": 80}}}, ["pod templates"]),
        ({"annotations": {"checksum/secret": "2"}}, ["pod templates"]),
        ({"image": "shop:2"}, ["images"]),
        ({"annotations": {"kubectl.kubernetes.io/restartedAt": "now"}}, []),
    ],
)
def test_the_whole_template_counts_except_a_restart(change: dict, parts: list[str]) -> None:
    assert list_changes(compute(make_deployment()), compute(make_deployment(**change))) == parts


def test_the_image_of_an_init_container_counts() -> None:
    changed = make_deployment()
    changed["spec"]["template"]["spec"]["initContainers"][0]["image"] = "schema:2"
    assert list_changes(compute(make_deployment()), compute(changed)) == ["images"]


def test_a_password_goes_into_no_digest() -> None:
    first, second = (make_deployment(env=[{"name": "PASSWORD", "value": f"canary{n}"}]) for n in (1, 2))
    assert compute(first) == compute(second)


def test_a_config_map_that_has_changed_or_cannot_be_read_counts() -> None:
    def refuse(_path: str) -> None:
        raise ApiError(403, {})

    web = make_deployment()
    changed = compute(web, read=lambda _: {"data": {"main.py": "repaired()"}})
    assert list_changes(compute(web), changed) == ["ConfigMaps"]
    assert compute(web, read=refuse) != compute(web, read=refuse)


def test_a_secret_counts_by_its_version_and_never_by_its_content() -> None:
    web = make_deployment(envFrom=[{"secretRef": {"name": "settings"}}])

    def with_secret(version: str, value: str) -> dict:
        secret = {"metadata": {"resourceVersion": version}, "data": {"MODE": value}}
        return compute(web, read=lambda path: secret if path.endswith("/secrets/settings") else None)

    assert list_changes(with_secret("1", "a"), with_secret("2", "a")) == ["Secrets"]
    assert with_secret("1", "a") == with_secret("1", "b")
    assert "Secrets" not in compute(make_deployment())


def test_the_successor_of_an_operators_pod_is_the_same_workload() -> None:
    assert compute(make_pod("first")) == compute(make_pod("second"))


@needs_linux
def test_an_image_from_a_folder_is_known_by_its_content(tmp_path: Path, monkeypatch) -> None:
    def check_out(name: str, files: dict[str, str], age_s: int = 60) -> dict:
        dockerfile = 'FROM python\nCOPY . /app\nCMD ["python", "main.py"]'
        for path, text in ({"Dockerfile": dockerfile, "main.py": "pass"} | files).items():
            file = tmp_path / name / path
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
            os.utime(file, (0, CREATED_AT_S - age_s))
        monkeypatch.setattr(FolderRegistry, "read", lambda _: {f"{name}:1": Folder(str(tmp_path / name))})
        return compute(make_pod("any", f"{name}:1"), origin=EMBEDDED_ORIGIN)

    first = check_out("first", {})
    assert check_out("second", {"nightly/find.json": "{}", "nightly/runs/1/run.json": "{}"}) == first
    assert list_changes(first, check_out("repaired", {"main.py": "repaired()"})) == ["images"]
    assert check_out("edited-after-the-start", {}, age_s=-60) != first
