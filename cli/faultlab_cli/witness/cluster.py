"""Finds pods, and reaches their nodes' agents through the API server's port forwarding.

That takes the rights of the lab's administrator: to read the agents' key, and to forward ports to them.
"""

import asyncio
from contextlib import ExitStack, suppress
from functools import cached_property
from typing import Final
from urllib.parse import quote

import httpx
import msgspec

from faultlab.contract.labels import CHAOS
from faultlab_chaos.contract.address_set import AddressSet
from faultlab_chaos.contract.signing import CHALLENGE_HEADER, Response, Signer
from faultlab_chaos.contract.version import describe_mismatch
from faultlab_chaos.contract.wire import AGENT_PORT, Problem
from faultlab_cli.cluster.kube import ApiError, Document, Kube
from faultlab_cli.cluster.refusals import INSTALL_ADVICE
from faultlab_cli.cluster.remote import Forwarder, build_api_server
from faultlab_cli.errors import CliError
from faultlab_cli.witness.manifests import API_VERSION, Selector
from faultlab_kube.label_selectors import matches_selector
from faultlab_kube.objects import get_annotations, get_labels
from faultlab_kube.quantities import parse_quantity
from faultlab_kube.remote.client import PodName
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.pods import PodLocation, get_addresses, locate_container, locate_network
from faultlab_operator.kube.agent_key import SECRET
from faultlab_operator.kube.resources import AGENT_APP, APP_NAME
from faultlab_operator.kube.shared_key import extract_key_text

_TIMEOUT_S: Final = 15.0


def locate(pod: Document, container: str | None = None) -> PodLocation:
    """Returns where the pod's container runs. Raises AgentError if there is nothing to measure."""
    location = locate_container(pod, container)
    name = pod["metadata"]["name"]
    if location is not None:
        return location
    if container is None or locate_network(pod) is None:
        raise AgentError(f"pod {name} is not running")
    raise AgentError(f"pod {name} has no started container {container}")


def _meets_other_criteria(pod: Document, selector: Selector) -> bool:
    """Returns whether the pod has the label expressions, annotations and phase that the selector asks for."""
    labels = get_labels(pod)
    annotations = get_annotations(pod)
    phases = selector.pod_phase_selectors or ("Pending", "Running")
    return (
        matches_selector({"matchExpressions": msgspec.to_builtins(selector.expression_selectors)}, labels)
        and selector.annotation_selectors.items() <= annotations.items()
        and pod.get("status", {}).get("phase") in phases
    )


class WitnessCluster(ExitStack):
    """Reads a cluster's pods, and calls their nodes' agents. Use it as a context manager.

    Methods raise CliError; `post` raises AgentError for a failure on one node.
    """

    def __init__(self, kube: Kube, lab_namespace: str) -> None:
        super().__init__()
        self._kube = kube
        self._lab_namespace = lab_namespace
        self._ports: dict[str, int] = {}
        self._failures: list[str] = []
        self._signer = Signer()

    def find_experiment(self, kind: str, namespace: str, name: str) -> Document | None:
        """Fetches a Chaos Mesh object from the cluster, or returns None if the object does not exist."""
        namespace, name = (quote(segment, safe="") for segment in (namespace, name))
        return self._kube.find(f"/apis/{API_VERSION}/namespaces/{namespace}/{kind.lower()}/{name}")

    def find_pod(self, namespace: str, name: str) -> Document | None:
        """Fetches a pod, or returns None. Raises CliError if the namespace does not allow faults."""
        self._check_namespace(namespace)
        return self._kube.find(self._kube.find_resource("pods").build_path(namespace, name))

    def select(self, selector: Selector, default_namespace: str) -> list[Document]:
        """Returns the selected pods. As in Chaos Mesh, pods given by name override all other criteria."""
        if selector.pods:
            named: list[Document] = []
            for namespace, names in selector.pods.items():
                candidates = (self.find_pod(namespace, name) for name in names)
                named += [pod for pod in candidates if pod is not None]
            return named
        nodes = set(selector.nodes)
        if selector.node_selectors:
            nodes |= {node["metadata"]["name"] for node in self._list("nodes", None, selector.node_selectors)}
        pods = []
        for namespace in selector.namespaces or (default_namespace,):
            self._check_namespace(namespace)
            pods += self._list("pods", namespace, selector.label_selectors, selector.field_selectors)
        pods = [pod for pod in pods if _meets_other_criteria(pod, selector)]
        if nodes or selector.node_selectors:
            return [pod for pod in pods if pod["spec"].get("nodeName") in nodes]
        return pods

    def list_addresses(self, namespace: str) -> AddressSet:
        """Returns the addresses of the namespace's pods and, if they can be read, of its Services."""
        addresses: list[str] = []
        for pod in self._list("pods", namespace, {}):
            addresses += get_addresses(pod)
        with suppress(ApiError):
            for service in self._list("services", namespace, {}):
                addresses += [ip for ip in service["spec"].get("clusterIPs") or () if ip != "None"]
        return AddressSet.of(addresses)

    def find_controller(self, pod: Document) -> Document | None:
        """Returns the object that created the pod; None if there is none, or if it cannot be read."""
        for owner in pod["metadata"].get("ownerReferences") or ():
            if owner.get("controller"):
                try:
                    resource = self._kube.find_manifest_resource(
                        {**owner, "metadata": {"name": owner["name"]}}
                    )
                    return self._kube.find(resource.build_path(pod["metadata"]["namespace"], owner["name"]))
                except CliError:
                    return None
        return None

    def read_node_memory_bytes(self, name: str) -> float | None:
        """Fetches a Kubernetes node's total memory from its status, or returns None if it cannot be read."""
        try:
            node = self._kube.find(self._kube.find_resource("nodes").build_path(None, name)) or {}
            return float(parse_quantity(str(node["status"]["capacity"]["memory"])))
        except ApiError, KeyError, ValueError:
            return None

    def find_operator_pod(self) -> PodLocation:
        """Returns the operator's pod, which is under no fault and so serves as a control.

        Raises AgentError.
        """
        for pod in self._list("pods", self._lab_namespace, {APP_NAME: "faultlab-operator"}):
            if (location := locate_container(pod)) is not None and location.is_running:
                return location
        raise AgentError("the lab's operator, whose pod serves as the control, is not running")

    async def post[T](
        self, node: str, path: str, body: msgspec.Struct, answer: type[T], wait_ms: int = 0
    ) -> T:
        """Posts a request to the node's agent, and decodes the response as the type `answer`.

        `wait_ms` is how long the agent may work on it. Raises AgentError.
        """
        key = self._key
        url = f"http://127.0.0.1:{self._forward_to_agent(node)}{path}"
        data = msgspec.json.encode(body)

        async def transmit(headers: dict[str, str]) -> Response:
            reply = await asyncio.to_thread(
                self._client.post, url, content=data, headers=headers, timeout=_TIMEOUT_S + wait_ms / 1000
            )
            if mismatch := describe_mismatch(f"the agent of node {node}", reply.headers, "this command"):
                raise AgentError(f"{mismatch}: upgrade the older one")
            return Response(reply.status_code, reply.content, reply.headers.get(CHALLENGE_HEADER, ""))

        try:
            response = await self._signer.send(key, node, "POST", path, data, transmit)
            if httpx.codes.is_error(response.status):
                raise AgentError(msgspec.json.decode(response.content, type=Problem).error)
            return msgspec.json.decode(response.content, type=answer)
        except (httpx.HTTPError, msgspec.DecodeError) as error:
            reason = self._failures[-1] if self._failures else error
            raise AgentError(f"the agent of node {node} does not answer: {reason}") from error

    @cached_property
    def _client(self) -> httpx.Client:
        """An HTTP client that ignores proxies, and is closed on exit."""
        return self.enter_context(httpx.Client(trust_env=False))

    @cached_property
    def _key(self) -> str:
        """The key from the agents' Secret. Raises CliError if the Secret is missing."""
        secret = self._kube.find(self._kube.find_resource("secrets").build_path(self._lab_namespace, SECRET))
        if secret is None:
            raise CliError(
                f"the lab's agents do not run in namespace {self._lab_namespace}. {INSTALL_ADVICE}"
            )
        return extract_key_text(secret) or ""

    @cached_property
    def _forwarder(self) -> Forwarder:
        """The port forwarder to the cluster, which is started on first use and closed on exit."""
        return self.enter_context(Forwarder(build_api_server(self._kube)))

    def _forward_to_agent(self, node: str) -> int:
        """Returns a local port that leads to the node's agent, and opens it on first use.

        Raises AgentError if no agent runs on the node.
        """
        if node not in self._ports:
            agents = map(locate_container, self._list("pods", self._lab_namespace, {APP_NAME: AGENT_APP}))
            agent = next(
                (
                    location
                    for location in agents
                    if location is not None and location.is_running and location.node == node
                ),
                None,
            )
            if agent is None:
                raise AgentError(f"no agent runs on node {node}")
            pod = PodName(self._lab_namespace, agent.ref.name)
            forwarding = self._forwarder.forward_port(pod, AGENT_PORT, on_failure=self._failures.append)
            self._ports[node] = self.enter_context(forwarding)
        return self._ports[node]

    def _check_namespace(self, namespace: str) -> None:
        """Raises CliError unless the namespace exists and has the label that enables faults."""
        namespace_object = self._kube.find(self._kube.find_resource("namespaces").build_path(None, namespace))
        if namespace_object is None:
            raise CliError(f"there is no namespace {namespace}")
        if get_labels(namespace_object).get(CHAOS) != "enabled":
            raise CliError(
                f"measuring sends traffic from pods and traces their processes, which namespace {namespace} "
                f"does not allow: `{self._kube.kubectl} label namespace {namespace} {CHAOS}=enabled`"
            )

    def _list(
        self, plural: str, namespace: str | None, labels: dict[str, str], fields: dict[str, str] | None = None
    ) -> list[Document]:
        """Returns the objects of a resource that match the labels and fields, in all namespaces for None."""
        selectors = {"labelSelector": labels, "fieldSelector": fields}
        params = {name: ",".join(map("=".join, terms.items())) for name, terms in selectors.items() if terms}
        return self._kube.list_objects(self._kube.find_resource(plural).build_path(namespace), params=params)
