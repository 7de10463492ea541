"""What a container gets from its pod, and the start of its process that follows from it."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any, Protocol

from faultlab_embedded.images.image import Image
from faultlab_embedded.node.context import NodeContext
from faultlab_embedded.node.environment import container_environment, expand, service_links
from faultlab_embedded.node.runtime.launch import Launch
from faultlab_embedded.node.runtime.rootfs import Bind
from faultlab_embedded.node.storage.image_files import image_binds, user_of

Object = Mapping[str, Any]


class PodSurroundings(Protocol):
    """The interface that a container needs from its pod."""

    @property
    def pod(self) -> Object:
        """The pod as it is now, its status with the address included."""
        ...

    @property
    def namespaces(self) -> Mapping[str, int]:
        """Descriptors of the sandbox; empty for hostNetwork."""
        ...

    @property
    def address(self) -> str:
        """Returns the pod's address for probes."""
        ...

    def binds(self, container: Object, env: Mapping[str, str]) -> list[Bind]:
        """Volumes and the pod's own /etc files."""
        ...

    def image_directory(self, container: str) -> Path:
        """Returns the directory for the files that a container gets from its image."""
        ...

    def termination_log(self, container: str) -> Path:
        """Returns the file behind the container's terminationMessagePath."""
        ...

    def lookup(self, resource: str, name: str) -> Object | None:
        """A ConfigMap, Secret or ServiceAccount of the pod's namespace."""
        ...

    def changed(self) -> None:
        """The container's state changed: the status has to be written."""
        ...


def launch_of(context: NodeContext, around: PodSurroundings, container: Object, image: Image) -> Launch:
    """Prepares the files of one run and says how to start it. Raises ConfigError, ValueError, OSError."""
    pod, name = around.pod, container["name"]
    env = container_environment(pod, container, _base_env(context, pod, image), around.lookup)
    argv = image.argv(
        [expand(word, env) for word in container.get("command") or ()],
        [expand(word, env) for word in container.get("args") or ()],
    )
    security = container.get("securityContext") or {}
    user, mounts = user_of(pod, container, image), around.binds(container, env)
    read_only = bool(security.get("readOnlyRootFilesystem"))
    if target := container.get("terminationMessagePath"):
        message = around.termination_log(name)
        message.write_bytes(b"")
        mounts = [*mounts, Bind(str(message), target, directory=False)]
    binds = [*image_binds(around.image_directory(name), image, user, mounts, read_only=read_only), *mounts]
    return Launch(
        argv=argv,
        env=env,
        cwd=container.get("workingDir") or image.working_dir,
        staging=str(context.run / "rootfs"),
        namespaces=around.namespaces,
        binds=binds,
        user=user if user.uid else None,
        keep_visible=image.keep_visible,
        own_pids=not pod["spec"].get("hostPID"),
        read_only=read_only,
        privileged=bool(security.get("privileged")),
        no_new_privileges=security.get("allowPrivilegeEscalation") is False,
        stdin=bool(container.get("stdin")),
        terminal=bool(container.get("tty")),
    )


def _base_env(context: NodeContext, pod: Object, image: Image) -> dict[str, str]:
    api = {"name": "https", "port": context.api_port, "protocol": "TCP"}
    env = {
        "PATH": image.search_path(),
        "HOSTNAME": pod["spec"].get("hostname") or pod["metadata"]["name"],
        "HOME": "/root",
        **image.env,
    }
    if pod["spec"].get("enableServiceLinks", True):
        for service in context.registry.list("services", pod["metadata"]["namespace"]):
            if address := context.hosts.cluster_ip(service):
                env |= service_links(service["metadata"]["name"], address, service["spec"].get("ports") or ())
    return env | service_links("kubernetes", context.address, [api])
