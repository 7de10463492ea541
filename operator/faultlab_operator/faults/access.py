"""Decides whether a fault may affect another namespace, or use the operator's rights on the API server.

The operator does not know who wrote a fault. The chart's admission policies do, and they consult the
cluster's authorizer. A fault that they have not checked needs the consent of each namespace that it names.

A webhook would need certificates, and would block all writes while the operator is down. Consent is only the
fallback, because it cannot tell two users apart. An object counts as checked only if it is younger than the
policy and its binding, because CRDs outlive an uninstall. So a check that is added later needs a new policy.
"""

from datetime import datetime, timedelta
from typing import Final

from faultlab.contract.labels import SCENARIO
from faultlab_operator.common.times import parse_time
from faultlab_operator.core.cache import Object
from faultlab_operator.errors import NotFound, Refused
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.resource import FaultResource
from faultlab_operator.faults.scope import check_namespace
from faultlab_operator.services import Services

POLICY: Final = "faultlab-cross-namespace"
"""The name of the ValidatingAdmissionPolicy and of its binding."""
CONSENT: Final = "faultlab.dev/allow-faults-from"
"""The annotation with which a namespace accepts faults from others: their names, separated by commas, or `*`.
"""
POLICY_DELAY: Final = timedelta(seconds=3)
"""How long a new policy takes to be certainly in force.

An API server loads new policies once a second, and creation times are rounded down to seconds.
"""


def crosses_namespaces(fault: FaultResource) -> bool:
    """Returns whether the fault's spec or status names a namespace other than its own."""
    return {*_list_named_namespaces(fault), fault.target_namespace} != {fault.metadata.namespace}


def needs_check(fault: FaultResource) -> bool:
    """Returns whether the fault needs authorization, as it crosses namespaces or its kind asks for it."""
    return crosses_namespaces(fault) or FAULTS[fault.kind_name].admission is not None


class NamespaceAccess:
    """Authorizes faults, based on the admission policies as `refresh` last found them."""

    def __init__(self, services: Services) -> None:
        self._services = services
        self._enforced_since: dict[str, datetime | None] = {}
        self.loaded = False

    async def refresh(self) -> None:
        """Looks up since when each policy has been enforced, except in a single-user lab, and sets `loaded`.

        Raises Unavailable.
        """
        if not self._services.settings.single_user:
            policies = (POLICY, *(kind.admission.policy for kind in FAULTS.values() if kind.admission))
            self._enforced_since = {name: await self._find_policy(name) for name in policies}
        self.loaded = True

    def find_refusal(self, fault: FaultResource) -> Refusal | None:
        """Returns why the fault may not affect the namespaces that it names, or None if it may.

        Unless an admission policy has checked the fault, another namespace must allow the fault's own, and a
        fault of a kind with `admission` needs the namespace's consent label.
        """
        if not needs_check(fault):
            return None
        try:
            FAULTS[fault.kind_name].check_consent(self._services, fault)
        except Refusal as error:
            return error
        admission = FAULTS[fault.kind_name].admission
        own = fault.metadata.namespace
        named = _list_named_namespaces(fault)
        pinned = fault.status.namespace
        if pinned and pinned not in named:
            return Refusal(
                "NamespaceNotSelected", f"its status names namespace {pinned}, but its spec does not"
            )
        for namespace in named:
            try:
                check_namespace(namespace, self._services.cache)
            except Refusal as error:
                return error
            if namespace != own and not self._was_checked(fault, POLICY):
                allowed = self._get_allowed_sources(namespace)
                if not allowed & {own, "*"}:
                    return self._refuse_without_consent(own, namespace, allowed)
            if admission is not None and not self._was_checked(fault, admission.policy):
                labels = self._get_metadata(namespace).get("labels") or {}
                if labels.get(admission.consent_label) != "enabled":
                    return self._refuse_without_label(namespace, *admission)
        return None

    async def _find_policy(self, name: str) -> datetime | None:
        """Returns since when a policy has been enforced, which is `POLICY_DELAY` after both it and its
        binding existed. Returns None if either is missing or unreadable, or the binding does not deny.
        """
        try:
            policy = await self._services.kube.get("ValidatingAdmissionPolicy", "", name)
            binding = await self._services.kube.get("ValidatingAdmissionPolicyBinding", "", name)
        except NotFound, Refused:
            return None
        if "Deny" not in binding["spec"]["validationActions"]:
            return None
        return max(_get_creation_time(policy), _get_creation_time(binding)) + POLICY_DELAY

    def _was_checked(self, fault: FaultResource, policy: str) -> bool:
        """Returns whether the admission policy was in force when the fault was created.

        The operator itself creates a Scenario's faults, so the Scenario must have been checked as well.
        """
        if self._services.settings.single_user:
            return True
        since = self._enforced_since.get(policy)
        metadata = fault.metadata
        if since is None or metadata.creation_timestamp is None:
            return False
        if SCENARIO in metadata.labels and fault.scenario is None:
            return False  # It was orphaned, and nothing shows any more whether its Scenario was checked.
        for owner in metadata.owner_references:
            if owner.kind == "Scenario":
                scenario = self._services.cache.get("Scenario", metadata.namespace, owner.name)
                if (
                    scenario is None
                    or scenario["metadata"]["uid"] != owner.uid
                    or _get_creation_time(scenario) < since
                ):
                    return False
        return parse_time(metadata.creation_timestamp) >= since

    def _get_metadata(self, namespace: str) -> Object:
        """Returns the cached metadata of the Namespace object, or an empty dict if it is unknown."""
        return (self._services.cache.get("Namespace", "", namespace) or {}).get("metadata") or {}

    def _get_allowed_sources(self, namespace: str) -> set[str]:
        """Returns the namespaces from which this namespace's annotation accepts faults."""
        annotations = self._get_metadata(namespace).get("annotations") or {}
        return set(annotations.get(CONSENT, "").replace(",", " ").split())

    def _refuse_without_label(self, namespace: str, policy: str, label: str) -> Refusal:
        """Returns the refusal for a fault that `policy` did not check, with advice to label the namespace."""
        why = f"the admission policy {policy} is not in force"
        remedy = ""
        if self._enforced_since.get(policy) is not None:
            why = f"it is older than the admission policy {policy}"
            remedy = "delete it and apply it again, or "
        return Refusal(
            "NoConsent",
            f"nobody has checked that its author could do this by hand in namespace {namespace} ({why}): "
            f"{remedy}give consent with `kubectl label namespace {namespace} {label}=enabled`",
        )

    def _refuse_without_consent(self, own: str, namespace: str, allowed: set[str]) -> Refusal:
        """Returns the refusal for an unchecked fault on another namespace, with advice on giving consent."""
        why = f"the admission policy {POLICY} is not in force"
        remedy = f"create the fault in {namespace}"
        if self._enforced_since.get(POLICY) is not None:
            why = f"it is older than the admission policy {POLICY}"
            remedy = "delete it and apply it again"
        return Refusal(
            "NoConsent",
            f"nobody has checked that its author may inject faults in namespace {namespace} ({why}): "
            f"{remedy}, or give consent with `kubectl annotate --overwrite namespace {namespace} "
            f"{CONSENT}={','.join(sorted({*allowed, own}))}`",
        )


def _list_named_namespaces(fault: FaultResource) -> list[str]:
    """Returns the namespaces in the fault's selector, or else the fault's own namespace."""
    selector = fault.spec.selector
    return list((selector.namespaces if selector else None) or [fault.metadata.namespace])


def _get_creation_time(obj: Object) -> datetime:
    return parse_time(obj["metadata"]["creationTimestamp"])
