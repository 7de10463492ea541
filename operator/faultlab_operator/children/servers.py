"""A third-party server, such as a database, as a container in the pods of a group's role."""

from collections.abc import Mapping
from typing import Final, NamedTuple

from faultlab.contract.ports import CLIENT_PORT
from faultlab_operator.children.common import (
    CONTAINER_SECURITY,
    Object,
    build_container_resources,
    build_ports,
)
from faultlab_operator.resources.containers import Resources

_VOLUMES: Final = ("data", "tmp")


class Server(NamedTuple):
    """A container from a public image. It can write to its volume at /data and to /tmp."""

    image: str
    command: tuple[str, ...]
    port: int = CLIENT_PORT
    """The server's port. The chart's network policies admit only the default between pods.

    A server that shares its pod with a member needs another port.
    """
    env: Mapping[str, str] = {}
    user: int | None = None
    """The uid and gid, for an image that needs its own."""
    in_front: bool = False
    """Whether the server takes the clients, while the member beside it only manages it.

    The server then has the client port and is the first container, which faults hit. Both containers have the
    same mounts and the same user.
    """
    files: Mapping[str, str] = {}
    """Text files by name, which the server finds in /config."""
    resources: Resources | None = None
    """The container's resources; None means the same as a member's."""


def with_server(pod: Object, server: Server, *, keep_member: bool) -> Object:
    """Returns a copy of a member's pod spec with the server's container added.

    Without `keep_member`, the server replaces the member's container. Raises ValueError if the server runs
    beside the member and needs one of its ports.
    """
    (member,) = pod["containers"]
    if (
        keep_member
        and not server.in_front
        and server.port in {port["containerPort"] for port in member["ports"]}
    ):
        raise ValueError(f"the member listens on port {server.port}: give {server.image} another one")
    volumes = (*_VOLUMES, "config") if server.files else _VOLUMES
    # A pod without any of its Service's named ports is not an endpoint, and so gets no DNS name.
    port = "server" if keep_member else "client"
    user = {} if server.user is None else {"runAsUser": server.user, "runAsGroup": server.user}
    container = {
        **{field: member[field] for field in ("resources", "terminationMessagePolicy")},
        "name": "server",
        "image": server.image,
        # Not the member's policy: the lab's image may be one that is never pulled.
        "imagePullPolicy": "IfNotPresent",
        "command": list(server.command),
        "env": [*member["env"], *({"name": name, "value": value} for name, value in server.env.items())],
        "ports": build_ports(**{port: server.port}),
        "securityContext": CONTAINER_SECURITY | user,
        "readinessProbe": {"tcpSocket": {"port": port}, "periodSeconds": 1, "failureThreshold": 2},
        "volumeMounts": [mount for mount in member["volumeMounts"] if mount["name"] in volumes],
    }
    if server.resources is not None:
        container["resources"] = build_container_resources(server.resources)
    if keep_member and server.in_front:
        return _put_server_in_front(pod, container, user)
    if keep_member:
        return pod | {"containers": [member, container]}
    return pod | {
        "containers": [container],
        "volumes": [volume for volume in pod["volumes"] if volume["name"] in volumes],
    }


def _put_server_in_front(pod: Object, server: Object, user: Object) -> Object:
    """Returns the pod with the server as its first container, on the client port.

    The server gets no readiness probe, because the member's readiness covers it.
    """
    (member,) = pod["containers"]
    ports = member["ports"]
    front = {field: value for field, value in server.items() if field != "readinessProbe"} | {
        "ports": [port for port in ports if port["containerPort"] == CLIENT_PORT],
        "volumeMounts": member["volumeMounts"],
    }
    behind = member | {"ports": [port for port in ports if port["containerPort"] != CLIENT_PORT]}
    return pod | {"securityContext": pod["securityContext"] | user, "containers": [front, behind]}
