"""Groups whose roles run other programs and servers, and the spec fields that a Scenario reserves."""

import json

import pytest

from faultlab_operator.children.group import Plan, Role
from faultlab_operator.children.servers import Server
from faultlab_operator.scenario.resource import SystemSpec
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.group import group_system
from faultlab_operator.systems.paxos.resource import PaxosGroup

from tests.support.polling import until
from tests.unit.operator.lab import running_lab

POSTGRES = Server("postgres:18-bookworm", ("postgres",), port=5432, user=999)
PLAN = Plan(
    "shop",
    {"orders": 1, "database": Role(2, server=POSTGRES, volume="1Gi"), "kept": Role(1, "keeper", POSTGRES)},
    settings={"transactions": "saga"},
    member_rules={"orders-0": "lie"},
)
GROUP = {"metadata": {"name": "demo", "namespace": "lab", "uid": "1"}}


@pytest.mark.slow
async def test_each_role_runs_its_program_its_server_or_both(members, monkeypatch):
    monkeypatch.setitem(SYSTEMS, "PaxosGroup", group_system(PaxosGroup, lambda _: PLAN, endpoints="orders"))
    async with running_lab(members) as lab:
        lab.apply("PaxosGroup", "demo", {})
        await until(lambda: lab.condition("PaxosGroup", "demo", "Ready").get("status") == "True")
        status = lab.get("PaxosGroup", "demo")["status"]
        sets = {role: lab.get("StatefulSet", f"demo-{role}")["spec"] for role in PLAN.roles}
        config = json.loads(lab.get("ConfigMap", "demo-config")["data"]["config.json"])

    pods = {role: spec["template"]["spec"] for role, spec in sets.items()}
    assert {
        role: [container["command"][:2] for container in pod["containers"]] for role, pod in pods.items()
    } == {
        "orders": [["faultlab-node", "shop"]],
        "database": [["postgres"]],
        "kept": [["faultlab-node", "keeper"], ["postgres"]],
    }
    assert pods["database"]["containers"][0]["securityContext"]["runAsUser"] == 999
    assert not any("secret" in volume for volume in pods["database"]["volumes"])
    assert sets["database"]["volumeClaimTemplates"][0]["spec"]["resources"]["requests"] == {"storage": "1Gi"}
    assert (status["readyMembers"], status["members"][1]["role"]) == ("4/4", "database")
    assert [member["clientPort"] for member in config["members"]] == [7000, 5432, 5432, 7000]
    assert (config["settings"], config["memberRules"]) == (PLAN.settings, {"demo-orders-0": "lie"})


@pytest.mark.parametrize("kind", SYSTEMS)
def test_a_spec_uses_the_fields_that_a_scenario_reserves_with_their_types(kind):
    def types(model):
        fields = model.model_json_schema()["properties"].items()
        return {name: field.get("anyOf", [field])[0].get("type", "object") for name, field in fields}

    reserved, own = types(SystemSpec), types(SYSTEMS[kind].resource.model_fields["spec"].annotation)
    assert reserved == {"replicas": "integer", "reads": "string"}, "update docs/contributing/add-a-system.md"
    assert {name: own.get(name, reserved[name]) for name in reserved} == reserved
