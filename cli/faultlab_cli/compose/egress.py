"""Keeps a running copy away from outside systems: a NetworkPolicy, and a watch where none is enforced."""

import _thread
import signal
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import msgspec

from faultlab.contract.web_ui import TOKEN_HEADER
from faultlab.text import join_names
from faultlab_cli.cluster.kube import ApiError, Document
from faultlab_cli.cluster.operator_pod import FETCH_TIMEOUT, RETRY_INTERVAL_S, OperatorPod
from faultlab_cli.compose.translation import SERVICE_LABEL
from faultlab_cli.errors import CliError
from faultlab_operator.metering.egress import WEB_PORTS, Egress, EgressReport
from faultlab_operator.metering.traces import NODE

MAX_UNWATCHED_S: Final = 60.0
"""How long the copy may go without a complete reading, as while the operator or an agent restarts."""
DEFENCES: Final = """\
Two defences keep the copy from outside systems, such as a real database. --allow-outside lifts both.
  A NetworkPolicy admits only the copy, DNS, the lab, and public addresses on ports 80 and 443. Not every \
cluster enforces it.
  Once the services have started, work that leaves the copy stops the load and the faults. The first \
requests have arrived by then.
  Neither sees DNS, or what a service sends to public ports 80 and 443 while it starts or is not ready. \
Without enforcement, nothing guards the first start, and a rare connection of a busy service can be missed."""
_PRIVATE_NETWORKS: Final = (
    "10.0.0.0/8",
    "172.16.0.0/12",
    "192.168.0.0/16",
    # Clusters and VPNs also take their addresses from these three.
    "100.64.0.0/10",
    "198.18.0.0/15",
    "240.0.0.0/4",
    # The clouds' metadata services, which hand out the node's credentials.
    "169.254.0.0/16",
    "168.63.129.16/32",
)


def build_egress_policy(lab_namespace: str) -> Document:
    """Returns the NetworkPolicy for a copy's services. It restricts no other pod, and no ingress."""
    lab = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": lab_namespace}}}
    public = [
        {"ipBlock": {"cidr": "0.0.0.0/0", "except": list(_PRIVATE_NETWORKS)}},
        {"ipBlock": {"cidr": "2000::/3"}},
    ]
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": "compose-egress"},
        "spec": {
            "podSelector": {"matchExpressions": [{"key": SERVICE_LABEL, "operator": "Exists"}]},
            "policyTypes": ["Egress"],
            "egress": [
                # The load and the receivers of the faults' probes are in the copy's namespace too.
                {"to": [{"podSelector": {}}, lab]},
                # A resolver may be a pod, or a cache on the node.
                {"ports": [{"protocol": "UDP", "port": 53}, {"protocol": "TCP", "port": 53}]},
                {"to": public, "ports": [{"protocol": "TCP", "port": port} for port in WEB_PORTS]},
            ],
        },
    }


class EgressWatch:
    """Follows the operator's reports on a copy in a thread, and interrupts the command if work leaves it."""

    def __init__(self, operator: OperatorPod, namespace: str) -> None:
        self._operator = operator
        self._path = f"/v1/namespaces/{namespace}/egress?label={SERVICE_LABEL}"
        self._reason: str | None = None
        self._began = threading.Event()
        """Set once all pods are measured, or the watch has given up."""
        self._has_ended = False
        self._lock = threading.Lock()

    @contextmanager
    def run(self) -> Iterator[None]:
        """Watches during the block, in the main thread. Raises CliError if the block had to be stopped.

        The block gets a KeyboardInterrupt with the reason, so it heals and cleans up as after Ctrl-C.
        """
        # SIGINT would not do, because a command in a shell's background ignores it.
        previous = signal.signal(signal.SIGTERM, self._interrupt)
        try:
            try:
                threading.Thread(target=self._watch, name="egress watch", daemon=True).start()
                self._began.wait()
                if self._reason is None:
                    yield
            finally:
                with self._lock:
                    self._has_ended = True
        except KeyboardInterrupt:
            if self._reason is None:
                raise
        finally:
            signal.signal(signal.SIGTERM, previous)
        if self._reason is not None:
            raise CliError(f"stopped, because {self._reason}")

    def _interrupt(self, _signal: int, _frame: object) -> None:
        raise KeyboardInterrupt(self._reason or "")

    def _watch(self) -> None:
        reason = "the watch on the copy's connections has failed"
        try:
            reason = self._await_reason()
        finally:  # Even after a bug in this thread, the load must not go on unwatched.
            with self._lock:
                if not self._has_ended:
                    self._reason = reason
                    _thread.interrupt_main(signal.SIGTERM)
            self._began.set()
            self._operator.close()

    def _await_reason(self) -> str:
        """Returns why the command must stop, once it must or has ended."""
        problem = "the operator sends no report"
        deadline = time.monotonic() + MAX_UNWATCHED_S
        while time.monotonic() < deadline and not self._has_ended:
            try:
                headers = {TOKEN_HEADER: self._operator.read_token() or ""}
                with self._operator.stream(self._path, headers=headers, timeout=FETCH_TIMEOUT) as response:
                    for line in response.iter_lines():
                        report = msgspec.json.decode(line, type=EgressReport)
                        if report.egress:
                            return _describe_egress(report.egress[0])
                        if report.unmeasured:
                            problem = f"no agent measures {join_names(report.unmeasured, limit=3)}"
                        else:
                            deadline = time.monotonic() + MAX_UNWATCHED_S
                            self._began.set()
                        if self._has_ended or time.monotonic() > deadline:
                            break
            except (CliError, msgspec.DecodeError) as error:
                problem = str(error)
                if isinstance(error, ApiError) and error.http_status == 404:
                    problem = "the lab's operator is too old: upgrade it"
                    break
            time.sleep(RETRY_INTERVAL_S)
        return f"the copy's connections cannot be watched ({problem}). --allow-outside goes on without that"


def _describe_egress(egress: Egress) -> str:
    host = "its node" if egress.address == NODE else egress.address or "an address"
    return (
        f"{egress.source} sent work out of the copy, to port {egress.port} of {host}. Point it at a service "
        "of the copy, or add --allow-outside if the load and the faults may reach that system"
    )
