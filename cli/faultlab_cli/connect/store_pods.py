"""Finds the pods of a system that `faultlab connect` can talk to, or says which client to use instead."""

# Imports inside functions are deferred to keep start-up fast.

import shlex
from collections.abc import Sequence
from typing import Final

from faultlab.contract.labels import SYSTEM_KIND, SYSTEM_NAME
from faultlab.contract.ports import CLIENT_PORT
from faultlab_cli.cluster.kube import Document, Kube
from faultlab_cli.errors import CliError
from faultlab_kube.objects import get_labels

_SERVER: Final = "server"
"""The container in which a member's pod runs a public image, with that server's own protocol."""
_LOCAL_PORT: Final = 17000
_CLIENTS: Final = {
    "redis": "redis-cli -p {port}",
    "redis-cluster": "redis-cli -p {port}",
    "etcd": "etcdctl --endpoints 127.0.0.1:{port} member list",
    "postgres": "psql -h 127.0.0.1 -p {port} -U postgres",
    "http": "curl http://127.0.0.1:{port}/",
}
"""The usual client of each protocol."""


class StorePodFinder:
    """Finds the pods through which a client can reach one system."""

    def __init__(self, kube: Kube, namespace: str, name: str) -> None:
        self._kube = kube
        self._namespace = namespace
        self._name = name
        self._cli_options = (
            "" if namespace == kube.namespace else f" -n {shlex.quote(namespace)}"
        ) + kube.options

    def find_pods(self, member: str | None) -> list[str]:
        """Returns the running pods that serve clients in Redis's protocol, or only `member`, whatever its
        role.

        Raises CliError if the system or the member does not exist, or needs another client.
        """
        path = f"/api/v1/namespaces/{self._namespace}/pods"
        system_pods = self._kube.list_objects(path, params={"labelSelector": f"{SYSTEM_NAME}={self._name}"})
        # A load's pod also has the label of its system, even if that system is not one of the lab's.
        if not any(map(_find_client_container, system_pods)):
            raise self._make_external_system_error(member)
        alive = {pod["metadata"]["name"]: pod for pod in system_pods if _is_running(pod)}
        running = {name: pod for name, pod in alive.items() if _find_client_container(pod)}
        if member is not None and member not in running:
            if member in alive:
                raise self._make_other_port_error(alive[member])
            raise self._make_no_such_member_error(member, list(running))
        names = [member] if member else [name for name, pod in running.items() if _serves_clients(pod)]
        redis_pods = [name for name in names if _find_client_container(running[name])["name"] != _SERVER]
        if names and not redis_pods:
            raise self._make_own_client_error(running[names[0]])
        return redis_pods

    def make_wrong_protocol_error(self, pod: str) -> CliError:
        """Returns the error for a pod whose reply was not in Redis's protocol."""
        return CliError(
            f"{pod} does not speak Redis's protocol on port {CLIENT_PORT}. Connect its own client to "
            f"127.0.0.1:{_LOCAL_PORT} after:\n  {self._format_port_forward_command(pod, CLIENT_PORT)}"
        )

    def _make_no_such_member_error(self, member: str, running: Sequence[str]) -> CliError:
        """Returns the error for a member that is not running, which lists the running members."""
        running_names = ", ".join(running) or "none"
        return CliError(f"{member} is not a running member of {self._name}; running: {running_names}")

    def _make_other_port_error(self, pod: Document) -> CliError:
        """Returns the error for a member that does not listen on the lab's client port.

        The message says how to forward the member's own client port, or that it serves no clients.
        """
        name = pod["metadata"]["name"]
        for container in pod["spec"]["containers"]:
            for port in container.get("ports") or ():
                if port.get("name") == "client":
                    return CliError(
                        f"{name} runs {container['image']}. Connect its own client to "
                        f"127.0.0.1:{_LOCAL_PORT} after:\n  "
                        f"{self._format_port_forward_command(name, port['containerPort'])}"
                    )
        return CliError(f"{name} serves no clients: name another member, or leave --member out")

    def _make_own_client_error(self, pod: Document) -> CliError:
        """Returns the error for a pod that runs a public image, whose server needs its own client."""
        name = pod["metadata"]["name"]
        image = _find_client_container(pod)["image"]
        program = "sh"
        if _serves_clients(pod) and self._find_protocol(_get_system_kind(pod)) == "postgres":
            program = f"psql -h /tmp -p {CLIENT_PORT} -U postgres"
        return CliError(
            f"{name} runs {image}, which does not speak Redis's protocol. Use its own client in the pod:\n"
            f"  faultlab exec {name} -c {_SERVER}{self._cli_options} -- {program}"
        )

    def _make_external_system_error(self, member: str | None) -> CliError:
        """Returns the error for a name that is one of the user's own systems, or no system at all.

        For an own system, the message says how to forward its port, or that `member` does not exist.
        """
        from faultlab_operator.systems import SYSTEMS

        for kind, system in SYSTEMS.items():
            if system.topology.selects is not None and (manifest := self._find_manifest(kind)) is not None:
                resource = _parse_system(kind, manifest)
                ports = [endpoint.client_port for endpoint in system.clients.endpoints(resource)]
                members = system.topology.members(manifest)
                if member is not None and member not in members:
                    return self._make_no_such_member_error(member, members)
                candidates = members if member is None else (member,)
                return self._make_port_forward_error(system.clients.speaks(resource), candidates, ports)
        return CliError(
            f"there is no store {self._name} in namespace {self._namespace}; `faultlab get faultlab -A` "
            "shows all. A scenario removes its systems when it ends, unless it is run with --keep"
        )

    def _make_port_forward_error(
        self, protocol: str, members: Sequence[str], ports: Sequence[int]
    ) -> CliError:
        """Returns the error for a third-party system, with the commands to reach it by a port-forward."""
        is_store = protocol not in ("http", "tcp")
        # A service's members include its database and its cache, and its port is that of a Service.
        pod, port = (members[0], ports[0]) if is_store and members and ports else ("POD", "PORT")
        lines = [
            f"{self._name} is not one of the lab's own systems, and speaks {protocol}. Forward a port of "
            f"one of its pods ({', '.join(members) or 'none is running'}), and use its own client:",
            self._format_port_forward_command(pod, port),
        ]
        if protocol in _CLIENTS:
            lines.append(_CLIENTS[protocol].format(port=_LOCAL_PORT))
        return CliError("\n  ".join(lines))

    def _format_port_forward_command(self, pod: str, port: int | str) -> str:
        """Returns the `faultlab port-forward` command from the suggested local port to a pod's port."""
        return f"faultlab port-forward {pod} {_LOCAL_PORT}:{port}{self._cli_options}"

    def _find_protocol(self, kind: str) -> str:
        """Returns the protocol that the system speaks, or "" if the kind is unknown or the object missing."""
        from faultlab_operator.systems import SYSTEMS

        manifest = self._find_manifest(kind) if kind in SYSTEMS else None
        return "" if manifest is None else SYSTEMS[kind].clients.speaks(_parse_system(kind, manifest))

    def _find_manifest(self, kind: str) -> Document | None:
        """Fetches the system's object of the given kind, or returns None if there is no such object."""
        from faultlab_operator.resources.base import API_VERSION
        from faultlab_operator.systems import SYSTEMS

        plural = SYSTEMS[kind].resource.plural
        return self._kube.find(f"/apis/{API_VERSION}/namespaces/{self._namespace}/{plural}/{self._name}")


def _parse_system(kind: str, manifest: Document) -> object:
    """Parses a system's manifest into its resource class. Raises CliError if the manifest is invalid."""
    from faultlab_operator.systems import SYSTEMS

    try:
        return SYSTEMS[kind].resource.parse(manifest)
    except ValueError as error:
        raise CliError(f"cannot read this {kind}: is the lab running another version of Faultlab?") from error


def _get_system_kind(pod: Document) -> str:
    """Returns the kind of the pod's system from its label, or the string "None" without the label."""
    return str(get_labels(pod).get(SYSTEM_KIND))


def _serves_clients(pod: Document) -> bool:
    """Returns whether a pod takes clients' requests, which is assumed for an unknown kind of system."""
    from faultlab_operator.systems import SYSTEMS

    system = SYSTEMS.get(_get_system_kind(pod))
    return system is None or system.clients.serves_clients(pod["metadata"]["name"])


def _find_client_container(pod: Document) -> Document:
    """Returns the pod's container that has the client port, or an empty dict if there is none."""
    for container in pod["spec"]["containers"]:
        if any(port.get("containerPort") == CLIENT_PORT for port in container.get("ports") or ()):
            return dict(container)
    return {}


def _is_running(pod: Document) -> bool:
    """Returns whether the pod's phase is Running, whether or not the pod is ready."""
    return bool(pod.get("status", {}).get("phase") == "Running")
