"""What a container needs from its pod, and how its process is launched from that."""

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
        """The pod's current object, with its address in the status."""
        ...

    @property
    def namespaces(self) -> Mapping[str, int]:
        """The descriptors of the sandbox's namespaces; empty with hostNetwork."""
        ...

    @property
    def address(self) -> str:
        """The pod's address, for probes."""
        ...

    def binds(self, container: Object, env: Mapping[str, str]) -> list[Bind]:
        """Returns the bind mounts for a container's volumes and for the pod's files in /etc."""
        ...

    def image_directory(self, container: str) -> Path:
        """Returns the directory for the files that a container gets from its image."""
        ...

    def termination_log(self, container: str) -> Path:
        """Returns the file behind the container's terminationMessagePath."""
        ...

    def lookup(self, resource: str, name: str) -> Object | None:
        """Returns a ConfigMap, Secret or ServiceAccount from the pod's namespace, or None."""
        ...

    def changed(self) -> None:
        """Schedules a write of the pod's status, after a container's state has changed."""
        ...


def launch_of(context: NodeContext, around: PodSurroundings, container: Object, image: Image) -> Launch:
    """Prepares the files of one run of a container, and returns how to launch it.

    Raises ConfigError, ValueError or OSError.
    """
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
