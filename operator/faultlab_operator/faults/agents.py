"""The HTTP client of the nodes' agents, with a method for each request of `faultlab_chaos.contract.wire`."""

import asyncio
import time
from collections.abc import Callable, Iterable

import aiohttp
import msgspec

from faultlab.contract.addresses import format_url_host
from faultlab_chaos.contract.signing import CHALLENGE_HEADER, Response, Signer
from faultlab_chaos.contract.version import describe_mismatch
from faultlab_chaos.contract.wire import (
    AGENT_PORT,
    PER_POD_MS,
    Capabilities,
    CollectedProbes,
    CollectProbes,
    InjectionsStatus,
    InjectionState,
    Leftovers,
    OpenedProbes,
    OpenProbes,
    PodRef,
    ProbeDatagram,
    SendProbes,
    SentProbes,
    WantedInjections,
)
from faultlab_operator.core.cache import Cache, Object
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.pods import PodLocation
from faultlab_operator.kube.agent_key import SECRET, AgentKey
from faultlab_operator.kube.resources import AGENT_APP, APP_NAME

REQUEST_TIMEOUT_S = 1.0
"""The timeout of a request: longer than an agent usually needs, and short enough that a lost request does not
end a lease.
"""

SLOW_REQUEST_S = 0.5
"""An agent that takes longer to read or change its injections counts as slow."""

SLOW_AGENT_TIMEOUT_S = 2.5
"""The timeout for a slow agent.

It serves these requests in order, so an early retry would only wait behind the first attempt.
"""

SEARCH_TIMEOUT_S = 3.0


class Agents:
    """The client of all nodes' agents. Every request raises AgentError if the node's agent does not carry it
    out.

    While `may_act` returns False, no request is sent, because another operator may be in charge of the faults
    by now.
    """

    def __init__(
        self,
        cache: Cache,
        http: aiohttp.ClientSession,
        namespace: str,
        key: AgentKey,
        may_act: Callable[[], bool] = lambda: True,
    ) -> None:
        self._may_act = may_act
        self._cache = cache
        self._http = http
        self.namespace = namespace
        self._key = key
        self._signer = Signer()
        self._slow_nodes: set[str] = set()

    def list_pods(self) -> list[Object]:
        """Returns the agents' pods, whether they run or not."""
        return self._cache.list("Pod", self.namespace, {APP_NAME: AGENT_APP})

    def get_address(self, node: str) -> str:
        """Returns the address of the node's agent. Raises AgentError if none runs there.

        A terminating agent serves until its process ends, and is used while there is no other.
        """
        terminating_address = ""
        for pod in self.list_pods():
            status = pod.get("status") or {}
            address = str(status.get("podIP") or "")
            if (pod.get("spec") or {}).get("nodeName") != node or status.get("phase") in (
                "Succeeded",
                "Failed",
            ):
                continue
            if address and not pod["metadata"].get("deletionTimestamp"):
                return address
            terminating_address = terminating_address or address
        if terminating_address:
            return terminating_address
        raise AgentError(
            f"no agent runs on node {node}: look at the pods {APP_NAME}={AGENT_APP} "
            f"in namespace {self.namespace}"
        )

    def list_nodes(self) -> list[str]:
        """Returns the nodes that have an agent or a pod of the lab."""
        return sorted(
            {node for pod in self._cache.list("Pod") if (node := (pod.get("spec") or {}).get("nodeName"))}
        )

    async def find_version_mismatch(self, nodes: Iterable[str]) -> str:
        """Names the first of these nodes whose agent has another version, and says what to do.

        Returns "" if there is none. An agent that does not answer is left to fail its next request.
        """
        mismatches = await asyncio.gather(*map(self._compare_version, sorted(nodes)))
        mismatch = next(filter(None, mismatches), "")
        return mismatch and (
            f"{mismatch}: wait for `kubectl -n {self.namespace} rollout status daemonset/{AGENT_APP}`, or "
            "install the agents with the operator's image"
        )

    async def _compare_version(self, node: str) -> str:
        timeout = aiohttp.ClientTimeout(total=REQUEST_TIMEOUT_S)
        try:
            async with self._http.get(self._build_url(node, "/healthz"), timeout=timeout) as reply:
                await reply.read()
                return describe_mismatch(f"the agent of node {node}", reply.headers, "the operator")
        except AgentError, aiohttp.ClientError, OSError:
            return ""

    def _build_url(self, node: str, path: str) -> str:
        return f"http://{format_url_host(self.get_address(node))}:{AGENT_PORT}{path}"

    async def fetch_leftovers(self, node: str) -> Leftovers:
        """Returns what the node's agent finds left behind by injections."""
        return await self._request("GET", node, "/v1/leftovers", None, Leftovers, SEARCH_TIMEOUT_S)

    async def put(self, node: str, wanted: WantedInjections) -> InjectionsStatus:
        """Sends the node's agent all injections that the owner wants, and returns their status."""
        return await self._request_injections("PUT", node, wanted)

    async def fetch_active_injections(self, node: str) -> InjectionsStatus:
        """Returns the injections that are active on the node."""
        return await self._request_injections("GET", node, None)

    async def fetch_states(self, fault: str, pods: Iterable[PodLocation]) -> dict[str, InjectionState]:
        """Asks the agents of these pods' nodes whether a fault is applied, and returns states by pod name.

        The result has every pod on those nodes with an injection of this fault, and no pod without one.
        """
        nodes = sorted({pod.node for pod in pods})
        states: dict[str, InjectionState] = {}
        for status in await asyncio.gather(*map(self.fetch_active_injections, nodes)):
            states.update({state.pod.name: state for state in status.injections if state.id == fault})
        return states

    async def fetch_capabilities(self, node: str, timeout_s: float = REQUEST_TIMEOUT_S) -> Capabilities:
        """Returns the results of the agent's capability checks, which show what the node can inject."""
        return await self._request("GET", node, "/v1/capabilities", None, Capabilities, timeout_s)

    async def open_probes(self, node: str, pods: tuple[PodRef, ...]) -> OpenedProbes:
        """Has the node's agent open a probe socket in each pod, and returns the sockets."""
        return await self.post(
            node, "/v1/probes/open", OpenProbes(pods), OpenedProbes, len(pods) * PER_POD_MS
        )

    async def send_probes(self, node: str, datagrams: tuple[ProbeDatagram, ...]) -> None:
        """Sends probe datagrams.

        Raises AgentError if any could not be sent, because it would prove nothing.
        """
        wait_ms = len({datagram.source for datagram in datagrams}) * PER_POD_MS
        sent = await self.post(node, "/v1/probes/send", SendProbes(datagrams), SentProbes, wait_ms)
        if sent.errors:
            nonce, why = next(iter(sent.errors.items()))
            source = next(datagram.source.name for datagram in datagrams if datagram.nonce == nonce)
            raise AgentError(f"node {node} could not send a probe from pod {source}: {why}")

    async def collect_probes(self, node: str, wanted: CollectProbes) -> CollectedProbes:
        """Returns the nonces that the node's probe sockets received, waiting up to `wanted.wait_ms`."""
        timeout = REQUEST_TIMEOUT_S + wanted.wait_ms / 1000
        return await self._request("POST", node, "/v1/probes/collect", wanted, CollectedProbes, timeout)

    async def post[ResponseT](
        self, node: str, path: str, body: msgspec.Struct, answer: type[ResponseT], wait_ms: int = 0
    ) -> ResponseT:
        """Sends any other request; `wait_ms` is the time that the agent is expected to spend on it."""
        return await self._request("POST", node, path, body, answer, REQUEST_TIMEOUT_S + wait_ms / 1000)

    async def _request_injections(
        self, method: str, node: str, wanted: WantedInjections | None
    ) -> InjectionsStatus:
        """Calls /v1/injections, with a longer timeout for a slow node, and records which nodes are slow."""
        timeout_s = SLOW_AGENT_TIMEOUT_S if node in self._slow_nodes else REQUEST_TIMEOUT_S
        started_at = time.monotonic()
        try:
            return await self._request(method, node, "/v1/injections", wanted, InjectionsStatus, timeout_s)
        finally:
            if time.monotonic() - started_at > SLOW_REQUEST_S:
                self._slow_nodes.add(node)
            elif wanted is not None:  # A quick read does not show that the next change will be quick.
                self._slow_nodes.discard(node)

    async def _request[ResponseT](
        self,
        method: str,
        node: str,
        path: str,
        body: msgspec.Struct | None,
        response_type: type[ResponseT],
        timeout_s: float = REQUEST_TIMEOUT_S,
    ) -> ResponseT:
        """Sends a request to the node's agent and decodes its response, retrying once with a renewed key
        after a 401.

        Raises AgentError if this operator is not the leader, or the agent is unreachable, refuses, or sends
        an invalid response.
        """
        if not self._may_act():
            raise AgentError(f"the agent of node {node} was not contacted: this operator is not the leader")
        key = self._key.value
        status, content, _ = await self._send(method, node, path, body, key, timeout_s)
        if status == 401 and await self._key.renew(key):
            status, content, _ = await self._send(method, node, path, body, self._key.value, timeout_s)
        if status == 401:
            raise AgentError(
                await self.find_version_mismatch([node])
                or f"the agent of node {node} has a different key from Secret {self.namespace}/{SECRET}: "
                "if that does not change within two minutes, delete its pod"
            )
        if status >= 300:
            detail = content[:300].decode(errors="replace")
            raise AgentError(f"the agent of node {node} refused {path}: {status} {detail}")
        try:
            return msgspec.json.decode(content, type=response_type)
        except msgspec.DecodeError as error:
            raise AgentError(
                f"the agent of node {node} answered {path} with no {response_type.__name__}"
            ) from error

    async def _send(
        self, method: str, node: str, path: str, body: msgspec.Struct | None, key: str, timeout_s: float
    ) -> Response:
        """Sends one signed request, and returns the response.

        Raises AgentError without a response, marked as `unsure` if the request may have arrived.
        """
        url = self._build_url(node, path)
        data = b"" if body is None else msgspec.json.encode(body)
        timeout = aiohttp.ClientTimeout(total=timeout_s)

        async def transmit(headers: dict[str, str]) -> Response:
            async with self._http.request(method, url, data=data, headers=headers, timeout=timeout) as reply:
                return Response(reply.status, await reply.read(), reply.headers.get(CHALLENGE_HEADER, ""))

        try:
            return await self._signer.send(key, node, method, path, data, transmit)
        except (TimeoutError, aiohttp.ClientError, OSError) as error:
            reason = str(error) or f"no answer within {timeout_s:g} s"
            unsure = not isinstance(error, aiohttp.ClientConnectorError)
            raise AgentError(
                f"the agent of node {node} cannot be reached: {reason}", unsure=unsure
            ) from error
