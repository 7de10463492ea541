"""A system that clients reach through a Service: `speaks: http` or `tcp`.

The operator sends nothing to such a system. All that it knows comes from the Kubernetes API.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from faultlab.contract.member import MemberStatus
from faultlab_kube.objects import format_labels, get_labels
from faultlab_operator.common.containers import list_containers
from faultlab_operator.errors import MemberUnreachable, NotFound
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.systems.existing.problem import NO_ENDPOINTS, NO_SERVICE, Unsuitable
from faultlab_operator.systems.existing.resource import ExistingSystemSpec, ServiceReference
from faultlab_operator.systems.existing.selection import ExternalPod, Pod, is_serving


class PodStatus(MemberStatus, frozen=True, rename="camel", kw_only=True):
    """The status of a member that is known only by its pod."""

    image: str

    @property
    def software(self) -> str:
        """The container's image, since the member reports no program or version."""
        return self.image


class PodReader:
    """A substitute for `StatusPoller` that takes each member's status from its pod, and sends nothing."""

    def __init__(self, spec: ExistingSystemSpec) -> None:
        self.pods: Mapping[str, ExternalPod] = {}
        self.refusals: dict[str, Unsuitable] = {}
        self._speaks = spec.speaks

    async def verify(self, pod: ExternalPod) -> None:
        """Admits every pod: a database or a cache does not speak the Service's protocol."""

    async def fetch_status(self, name: str, _address: str) -> MemberStatus:
        """Returns the status of the member's pod. Raises MemberUnreachable while it does not run."""
        pod = self.pods.get(name)
        if pod is None or not (pod.ready or pod.started_at):
            raise MemberUnreachable(f"{name} does not run")
        return PodStatus(
            system=self._speaks, member=name, ready=pod.ready, started_at=pod.started_at, image=pod.image
        )


async def check_service(
    kube: KubeClient, namespace: str, reference: ServiceReference, watched: Sequence[Pod]
) -> set[str]:
    """Checks the Service, and returns the names of the watched pods behind it if it has session affinity.

    Without affinity the result is empty. Raises Unsuitable unless the Service exists, has the port, and has a
    ready pod behind it. Pods are listed only if none of the `watched` ones will do, since this runs at every
    change of any member.
    """
    try:
        service = await kube.get("Service", namespace, reference.name)
    except NotFound as error:
        raise Unsuitable(
            NO_SERVICE,
            f"there is no Service {reference.name} in namespace {namespace}: write one in spec.service.name "
            f"that `kubectl -n {namespace} get services` shows",
        ) from error
    spec = service.get("spec") or {}
    if spec.get("type") == "ExternalName":
        raise Unsuitable(
            "ExternalService",
            f"Service {reference.name} is another name for {spec.get('externalName')}, "
            "and the lab sends load only to pods: write the Service of your pods in spec.service.name",
        )
    port = _find_service_port(spec, reference)
    # Without a selector, somebody else writes the endpoints, and the load shows whether they answer.
    if not (selector := spec.get("selector")):
        return set()
    selected = [pod for pod in watched if selector.items() <= get_labels(pod).items()]
    try:
        _check_endpoints(reference, selector, port, selected)
    except Unsuitable:
        _check_endpoints(reference, selector, port, await kube.list("Pod", namespace, selector))
    is_sticky = spec.get("sessionAffinity") == "ClientIP"
    return {pod["metadata"]["name"] for pod in selected} if is_sticky else set()


def _find_service_port(spec: Mapping[str, Any], reference: ServiceReference) -> Mapping[str, Any]:
    """Returns the Service's entry for the referenced port; empty if a headless Service needs none.

    Raises Unsuitable if the port does not lead to the pods.
    """
    ports = {
        declared["port"]: declared
        for declared in spec.get("ports") or ()
        if declared.get("protocol", "TCP") == "TCP"
    }
    headless = spec.get("clusterIP") == "None"
    if reference.port in ports:
        target = ports[reference.port].get("targetPort") or reference.port
        if headless and isinstance(target, int) and target != reference.port:
            raise Unsuitable(
                "NoSuchPort",
                f"Service {reference.name} is headless, "
                f"so nothing forwards port {reference.port} to {target}: "
                f"write {target} in spec.service.port",
            )
        return dict(ports[reference.port])
    if headless and (
        not ports or any(declared.get("targetPort") == reference.port for declared in ports.values())
    ):
        return {}  # Its name resolves to the pods' own addresses.
    advice = f"write {' or '.join(map(str, ports))} in spec.service.port" if ports else "add it there"
    raise Unsuitable("NoSuchPort", f"Service {reference.name} has no TCP port {reference.port}: {advice}")


def _check_endpoints(
    reference: ServiceReference, selector: Mapping[str, str], port: Mapping[str, Any], pods: Sequence[Pod]
) -> None:
    """Raises Unsuitable unless one of the pods is a ready endpoint of the Service's port."""
    labels = format_labels(selector)
    ready = [pod for pod in pods if is_serving(pod)]
    target = port.get("targetPort")
    if not pods:
        cause = f"no pod has the labels {labels}, which it selects"
    elif not ready:
        cause = f"no pod with the labels {labels} is Ready"
    elif isinstance(target, str) and not any(target in _list_port_names(pod) for pod in ready):
        cause = f"its targetPort is {target}, and no Ready pod has a port of that name"
    else:
        return
    raise Unsuitable(NO_ENDPOINTS, f"Service {reference.name} has no ready endpoints: {cause}")


def _list_port_names(pod: Pod) -> set[str | None]:
    """Returns the names of the ports that the pod's containers declare, with None for an unnamed port."""
    names: set[str | None] = set()
    for container in list_containers(pod):
        names.update(port.get("name") for port in container.get("ports") or ())
    return names
