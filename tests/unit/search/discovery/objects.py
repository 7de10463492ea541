"""Objects for the tests of `faultlab try`, and the validation that each of its proposals has to pass."""

import json
from functools import cache, partial
from pathlib import Path
from typing import Any

from faultlab.contract.labels import SYSTEM_KIND
from faultlab_embedded.schema.cel import CelRules
from faultlab_embedded.schema.structural import prune, set_defaults
from faultlab_embedded.schema.validation import validate
from faultlab_operator.api.generate import build_crd
from faultlab_operator.kinds import KINDS
from faultlab_operator.scenario.dry_run import find_unsupported_expectations
from faultlab_operator.scenario.manifests import build_fault_manifest
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.systems.existing.resource import ExistingSystem
from faultlab_operator.systems.existing.selection import check_selector, matches_selector
from faultlab_search.discovery.inventory import Inventory, build_inventory
from faultlab_search.proposals.output import describe_plan
from faultlab_search.proposals.plan import Plan, build_plan

Object = dict[str, Any]
build_full_plan = partial(build_plan, allows_data_loss=True)


def container(name: str, image: str, args: str = "", port: int = 0, **env: str) -> Object:
    return {
        "name": name,
        "image": image,
        "args": args.split(),
        "ports": [{"containerPort": port}] if port else [],
        "env": [{"name": key, "value": value} for key, value in env.items()],
    }


def with_secret(each: Object, variable: str, secret: str, key: str) -> Object:
    reference = {"name": variable, "valueFrom": {"secretKeyRef": {"name": secret, "key": key}}}
    return {**each, "env": [*each["env"], reference]}


def redis(args: str = "", port: int = 0, **env: str) -> Object:
    return container("redis", "redis:7.2", args, port, **env)


def labelled(text: str) -> dict[str, str]:
    return dict(pair.split("=") for pair in text.split())


def workload(
    name: str,
    labels: str,
    *containers: Object,
    sidecars: tuple[Object, ...] = (),
    kind: str = "StatefulSet",
    **more: Any,
) -> Object:
    native = [{**sidecar, "restartPolicy": "Always"} for sidecar in sidecars]
    pod = {"containers": list(containers or [redis()]), "initContainers": native}
    template = {"metadata": {"labels": labelled(labels)}, "spec": pod}
    spec = {"selector": {"matchLabels": labelled(labels)}, "template": template, **more}
    return {"kind": kind, "metadata": {"name": name}, "spec": spec}


def pod(name: str, labels: str, owner: str, *containers: Object, **spec: Any) -> Object:
    """`owner` is KIND/NAME, or empty."""
    kind, _, controller = owner.partition("/")
    owners = [{"kind": kind, "name": controller, "controller": True}] if owner else []
    metadata = {"name": name, "labels": labelled(labels), "ownerReferences": owners}
    return {"kind": "Pod", "metadata": metadata, "spec": {"containers": list(containers), **spec}}


def service(name: str, labels: str, port: int, called: str = "", **more: Any) -> Object:
    spec = {"selector": labelled(labels), "ports": [{"port": port, "name": called}], **more}
    return {"kind": "Service", "metadata": {"name": name}, "spec": spec}


def app(name: str, port: int = 8080, called: str = "", replicas: int = 1, **env: str) -> list[Object]:
    """A Deployment of an image that says nothing, and its Service."""
    main = container("main", "example.org/image:1", port=port, **env)
    labels = f"app={name}"
    return [
        workload(name, labels, main, kind="Deployment", replicas=replicas),
        service(name, labels, port, called),
    ]


def inventory(*objects: Object) -> Inventory:
    return build_inventory({"metadata": {"name": "ns"}}, objects)


def plan_text(*objects: Object, service: str | None = None) -> str:
    found = inventory(*objects)
    return "\n".join(describe_plan(found, build_full_plan(found, service), Path("plan.yaml"), ""))


def proposed(
    *objects: Object, service: str | None = None, logins: tuple[str, ...] = (), optional: tuple[str, ...] = ()
) -> dict[str, Object]:
    """The spec of each scenario, once it has proven valid."""
    return validated(build_full_plan(inventory(*objects), service, logins, optional=optional))


def validated(plan: Plan, *, with_rules: bool = False) -> dict[str, Object]:
    """The rules in CEL are slow, and about which fields go together, so one test of each kind is enough."""
    for document in plan.scenarios:
        scenario, (system,) = Scenario.parse(document), document["spec"]["systems"]
        assert not find_unsupported_expectations(scenario)
        for manifest in (document, system, build_fault_manifest(scenario, 0, "", 0)):
            _admit(manifest["kind"], json.dumps(manifest["spec"]), manifest["metadata"]["name"], with_rules)
        spec = ExistingSystem.parse(system).spec
        check_selector(spec)
        assert not matches_selector(spec.selector, {SYSTEM_KIND: "ExistingSystem", "app": "load"})
    specs = {scenario["metadata"]["name"]: scenario["spec"] for scenario in plan.scenarios}
    assert len(specs) == len(plan.scenarios)
    return specs


def fault_of(spec: Object) -> Any:
    return spec["timeline"][0]["fault"]["spec"]


def members(spec: Object, *objects: Object) -> str:
    """The workloads and pods that the operator would select for the scenario's system."""
    selector = ExistingSystem.parse(spec["systems"][0]).spec.selector
    pods = [
        (manifest, manifest["spec"].get("template", manifest)) for manifest in objects if "spec" in manifest
    ]
    chosen = [
        manifest for manifest, pod in pods if matches_selector(selector, pod["metadata"].get("labels", {}))
    ]
    return " ".join(manifest["metadata"]["name"] for manifest in chosen if manifest["kind"] != "Service")


@cache
def _schema(kind: str) -> Any:
    return build_crd(KINDS[kind])["spec"]["versions"][0]["schema"]["openAPIV3Schema"]


@cache
def _admit(kind: str, spec: str, name: str, with_rules: bool) -> None:
    """Checks the spec against the CRD's schema and fills in defaults, as the API server does."""
    schema = _schema(kind)
    obj = {
        "apiVersion": "faultlab.dev/v1alpha1",
        "kind": kind,
        "metadata": {"name": name},
        "spec": json.loads(spec),
    }
    assert not prune(obj, schema, root=True)
    set_defaults(obj, schema)
    assert not validate(obj, schema)
    assert not (with_rules and CelRules(schema).check(obj))
