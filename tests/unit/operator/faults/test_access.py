"""A fault is injected in another namespace only if admission checked it or that namespace consents."""

from collections.abc import AsyncIterator, Iterator
from dataclasses import replace
from typing import Any

import pytest

from faultlab_operator.api.generate import load_crds
from faultlab_operator.core import Key, Settings
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.access import CONSENT
from faultlab_operator.faults.reconciler import FaultReconciler

from tests.support.polling import until
from tests.unit.operator.faults.fakes import NAMESPACE
from tests.unit.operator.faults.stepping import SteppedLab

ACROSS = {"labelSelectors": {"faultlab.dev/system-name": "demo"}, "namespaces": [NAMESPACE]}


@pytest.fixture
async def lab() -> AsyncIterator[SteppedLab]:
    made = SteppedLab()
    yield made
    await made.reconciler.close()


def across(lab: SteppedLab) -> Key:
    return lab.fault(namespace="plain", selector=ACROSS)


async def consent(lab: SteppedLab, namespaces: str) -> None:
    await lab.kube.patch("Namespace", "", NAMESPACE, {"metadata": {"annotations": {CONSENT: namespaces}}})


def injected(lab: SteppedLab) -> bool:
    return any(lab.agents.held.values())


@pytest.mark.parametrize("value", ["other, plain", "*"])
async def test_without_the_policy_a_fault_needs_consent_from_start_to_end(
    lab: SteppedLab, value: str
) -> None:
    key = across(lab)
    await consent(lab, "plainer")
    status = await lab.step(key)
    assert (status["state"], status["reason"], injected(lab)) == ("Refused", "NoConsent", False)
    assert f"namespace lab {CONSENT}=plain,plainer`" in status["message"]
    await consent(lab, value)
    assert ((await lab.step(key))["state"], injected(lab)) == ("Active", True)
    assert lab.kube.pod_events == [("demo-1", "ProcessFault plain/hit pauses demo-1 (duration 60s)")]
    await consent(lab, "")
    status = await lab.step(key)
    assert (status["state"], status["reason"], injected(lab)) == ("Healed", "NoConsent", False)


@pytest.mark.parametrize(
    ("policy", "permitted"),
    [({}, True), ({"created": "2999-01-01T00:00:00Z"}, False), ({"action": "Audit"}, False)],
)
async def test_only_a_policy_that_could_have_denied_the_fault_replaces_consent(
    lab: SteppedLab, policy: dict[str, str], permitted: bool
) -> None:
    lab.install_policy(**policy)
    await lab.step(across(lab))
    assert injected(lab) is permitted


@pytest.mark.parametrize(("year", "permitted"), [(2019, False), (2021, True)])
async def test_a_scenarios_fault_counts_as_checked_only_if_the_scenario_was(
    lab: SteppedLab, year: int, permitted: bool
) -> None:
    lab.install_policy()
    owner = {"name": "run", "uid": "1"}
    metadata = {**owner, "namespace": "plain", "creationTimestamp": f"{year}-01-01T00:00:00Z"}
    lab.kube.put({"kind": "Scenario", "metadata": metadata})
    key = across(lab)
    await lab.kube.patch(*key, {"metadata": {"ownerReferences": [{"kind": "Scenario", **owner}]}})
    await lab.step(key)
    assert injected(lab) is permitted


async def test_a_copied_status_does_not_carry_a_fault_into_another_namespace(lab: SteppedLab) -> None:
    lab.install_policy()
    original, copy = lab.fault(), lab.fault(namespace="plain")
    await lab.kube.patch(*copy, {"status": await lab.step(original)})
    await lab.kube.delete(*original)
    await lab.reconciler.reconcile(original)
    await until(lambda: not injected(lab))
    assert (await lab.step(copy))["state"] == "Healed"
    assert "its status names namespace lab" in lab.message(copy, "Interrupted")
    assert not injected(lab)


async def test_a_restarted_operator_keeps_a_permitted_fault(lab: SteppedLab) -> None:
    lab.install_policy()
    key = across(lab)
    await lab.step(key)
    await lab.reconciler.close()
    lab.reconciler = FaultReconciler(lab.services, lab.agents)  # type: ignore[arg-type]
    status = await lab.step(key)
    assert (status["state"], status.get("reason"), injected(lab)) == ("Active", None, True)


async def test_the_embedded_worlds_only_user_needs_no_consent(lab: SteppedLab) -> None:
    services = replace(lab.services, settings=Settings.from_environment({"FAULTLAB_SINGLE_USER": "true"}))
    lab.reconciler = FaultReconciler(services, lab.agents)  # type: ignore[arg-type]
    await lab.step(across(lab))
    assert injected(lab)


def test_no_other_field_of_any_kind_names_a_namespace() -> None:
    """A new one needs a check here and in the chart's admission policy."""

    def fields(schema: Any, path: str) -> Iterator[str]:
        yield path
        for name, child in schema.get("items", schema).get("properties", {}).items():
            yield from fields(child, f"{path}.{name}")

    found = set()
    for crd in load_crds():
        spec = crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]
        found |= {path for path in fields(spec, crd["spec"]["names"]["kind"]) if "namespace" in path.lower()}
    assert found == {f"{kind}.selector.namespaces" for kind in FAULTS}
