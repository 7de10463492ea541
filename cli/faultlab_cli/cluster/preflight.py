"""Checks a scenario's prerequisites, so that a run fails with a message instead of a timeout."""

from collections.abc import Callable

from faultlab.contract.labels import CHAOS
from faultlab_cli.cluster import refusals
from faultlab_cli.cluster.kube import ApiError, Document, Kube
from faultlab_cli.cluster.operator_pod import OperatorPod
from faultlab_cli.errors import CliError

NAMESPACE_LABELS = {CHAOS: "enabled", "pod-security.kubernetes.io/enforce": "restricted"}
"""The labels of a namespace that a run creates: those that the chart gives to the systems' namespaces."""
SCENARIO_KINDS = "/apis/faultlab.dev/v1alpha1"


def prepare(kube: Kube, operator: OperatorPod, namespace: str, notify: Callable[[str], None]) -> None:
    """Checks that the CRDs are installed, waits for the operator, and creates the namespace if needed.

    Raises CliError if a step fails, or if the operator has another version or does not serve the namespace.
    """
    try:
        kube.get(SCENARIO_KINDS)
    except ApiError as error:
        if error.http_status != 404:
            raise
        raise CliError(refusals.explain_not_installed(kube.origin, "scenarios.faultlab.dev")) from error
    served = operator.await_ready(notify)
    operator.check_version()
    if served and namespace not in served:
        raise CliError(
            f"the operator serves the namespaces {', '.join(served)}, not {namespace}: use one of these "
            "with -n, or add it to the chart's value operator.watchNamespaces"
        )
    _ensure_namespace(kube, namespace)


def _ensure_namespace(kube: Kube, namespace: str) -> None:
    """Creates the namespace, or checks that the existing one allows faults. Raises CliError.

    A user who may not read namespaces is not stopped: the operator reports later what is missing.
    """
    try:
        found = kube.find(f"/api/v1/namespaces/{namespace}")
    except ApiError as error:
        if error.http_status == 403:
            return
        raise
    if found is None:
        kube.request("POST", "/api/v1/namespaces", json=_build_namespace(namespace))
        return
    metadata = found["metadata"]
    if "deletionTimestamp" in metadata:
        raise CliError(f"namespace {namespace} is being deleted: wait, or use another with -n")
    if metadata.get("labels", {}).get(CHAOS) != "enabled":
        raise CliError(
            f"namespace {namespace} does not allow faults: it lacks the label {CHAOS}=enabled; "
            f"`{kube.kubectl} label namespace {namespace} {CHAOS}=enabled`, or use another with -n"
        )


def _build_namespace(name: str) -> Document:
    """Returns the manifest of a Namespace with the labels in `NAMESPACE_LABELS`."""
    metadata = {"name": name, "labels": NAMESPACE_LABELS}
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}
