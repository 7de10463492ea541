"""The agent's general limits, and the checks that enforce them. Each injector also has limits of its own.

A request that exceeds a limit is refused as a whole (400), so that nothing is half done. The exceptions are
injections and probe sockets, each of which is refused by itself.
"""

from collections.abc import Iterable
from typing import Final

from faultlab_chaos.contract.wire import (
    CollectProbes,
    Injection,
    OpenProbes,
    PodRef,
    SendProbes,
)
from faultlab_chaos.errors import RequestRefused

MAX_NAME_LENGTH: Final = 512
MIN_LEASE_MS: Final = 500
MAX_LEASE_MS: Final = 60_000
MAX_PROBE_PODS: Final = 512
MAX_PROBE_SOCKETS: Final = 640
MAX_DATAGRAMS: Final = 4096
MAX_NONCE_LENGTH: Final = 128
MAX_NONCES_PER_SOCKET: Final = 1024
MAX_COLLECT_WAIT_MS: Final = 5_000
PROBE_LIFETIME_S: Final = 10.0
_MAX_PORT: Final = 65_535


def check_injection(injection: Injection) -> None:
    """Raises RequestRefused for an invalid id or lease."""
    check_name_length("injection id", injection.id)
    if not MIN_LEASE_MS <= injection.lease_ms <= MAX_LEASE_MS:
        raise RequestRefused(f"leaseMs is {injection.lease_ms}: expected {MIN_LEASE_MS} to {MAX_LEASE_MS}")


def check_open(request: OpenProbes) -> None:
    """Raises RequestRefused if a request to open probe sockets exceeds a limit."""
    check_count("pods", len(request.pods), MAX_PROBE_PODS)
    for pod in request.pods:
        check_pod(pod)


def check_send(request: SendProbes) -> None:
    """Raises RequestRefused if a request to send probes exceeds a limit, or has an invalid port or nonce."""
    check_count("datagrams", len(request.datagrams), MAX_DATAGRAMS)
    for datagram in request.datagrams:
        check_pod(datagram.source)
        if not 0 < datagram.port <= _MAX_PORT:
            raise RequestRefused(f"port {datagram.port} of nonce {datagram.nonce!r}: expected 1 to 65535")
    _check_nonces(datagram.nonce for datagram in request.datagrams)


def check_collect(request: CollectProbes) -> None:
    """Raises RequestRefused if a request to collect probes exceeds a limit, or has an invalid nonce."""
    check_count("socketIds", len(request.socket_ids), MAX_PROBE_SOCKETS)
    check_count("expected", len(request.expected), MAX_DATAGRAMS)
    _check_nonces(request.expected)
    if not 0 <= request.wait_ms <= MAX_COLLECT_WAIT_MS:
        raise RequestRefused(f"waitMs is {request.wait_ms}: expected 0 to {MAX_COLLECT_WAIT_MS}")


def _check_nonces(nonces: Iterable[str]) -> None:
    """Raises RequestRefused if a nonce is empty or longer than `MAX_NONCE_LENGTH` bytes."""
    for nonce in nonces:
        if not 0 < len(nonce.encode()) <= MAX_NONCE_LENGTH:
            raise RequestRefused(f"nonce {nonce[:20]!r}: expected 1 to {MAX_NONCE_LENGTH} bytes")


def check_pod(pod: PodRef) -> None:
    """Raises RequestRefused if the pod's namespace, name or container id is too long."""
    for name in (pod.namespace, pod.name, pod.container_id):
        if len(name) > MAX_NAME_LENGTH:
            raise RequestRefused(f"a pod has a name of {len(name)} characters: at most {MAX_NAME_LENGTH}")


def check_name_length(what: str, value: str) -> None:
    """Raises RequestRefused, naming `what`, if `value` is empty or longer than `MAX_NAME_LENGTH`."""
    if not 0 < len(value) <= MAX_NAME_LENGTH:
        raise RequestRefused(f"{what} has {len(value)} characters: expected 1 to {MAX_NAME_LENGTH}")


def check_count(what: str, count: int, limit: int) -> None:
    """Raises RequestRefused if `count` exceeds `limit`. `what` names the counted things in the message."""
    if count > limit:
        raise RequestRefused(f"{count} {what}: at most {limit} are accepted at once")
