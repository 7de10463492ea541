"""What a container needs from its pod, and how its process is launched from that."""

from collections.abc import Mapping
from pathlib import Path
from typing import Protocol

from faultlab_embedded.images.image import Image
from faultlab_embedded.node.context import NodeContext
from faultlab_embedded.node.environment import build_container_environment, build_service_links, expand
from faultlab_embedded.node.runtime.launch import ContainerLaunch
from faultlab_embedded.node.runtime.rootfs import Bind
from faultlab_embedded.node.storage.image_files import prepare_image_binds, resolve_user
from faultlab_kube.objects import Object


class PodContext(Protocol):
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

    def build_binds(self, container: Object, env: Mapping[str, str]) -> list[Bind]:
        """Returns the bind mounts for a container's volumes and for the pod's files in /etc."""
        ...

    def image_directory(self, container: str) -> Path:
        """Returns the directory for the files that a container gets from its image."""
        ...

    def termination_log(self, container: str) -> Path:
        """Returns the file behind the container's terminationMessagePath."""
        ...

    def lookup(self, resource: str, name: str) -> Object | None:
        """Returns an object from the pod's namespace, or None."""
        ...

    def schedule_status_update(self) -> None:
        """Schedules a write of the pod's status, after a container's state has changed."""
        ...


def prepare_launch(
    context: NodeContext, pod_context: PodContext, container: Object, image: Image
) -> ContainerLaunch:
    """Prepares the files of one run of a container, and returns how to launch it.

    Raises ConfigError, ValueError or OSError.
    """
    pod = pod_context.pod
    name = container["name"]
    env = build_container_environment(
        pod, container, _build_base_env(context, pod, image), pod_context.lookup
    )
    argv = image.argv(
        [expand(word, env) for word in container.get("command") or ()],
        [expand(word, env) for word in container.get("args") or ()],
    )
    security = container.get("securityContext") or {}
    user = resolve_user(pod, container, image)
    mounts = pod_context.build_binds(container, env)
    read_only = bool(security.get("readOnlyRootFilesystem"))
    if target := container.get("terminationMessagePath"):
        message = pod_context.termination_log(name)
        message.write_bytes(b"")
        mounts = [*mounts, Bind(str(message), target, directory=False)]
    binds = [
        *prepare_image_binds(pod_context.image_directory(name), image, user, mounts, read_only=read_only),
        *mounts,
    ]
    return ContainerLaunch(
        argv=argv,
        env=env,
        cwd=container.get("workingDir") or image.working_dir,
        staging=str(context.run / "rootfs"),
        namespaces=pod_context.namespaces,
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


def _build_base_env(context: NodeContext, pod: Object, image: Image) -> dict[str, str]:
    """Returns the variables that precede a container's own: basics, the image's, and Service links."""
    api = {"name": "https", "port": context.api_port, "protocol": "TCP"}
    env = {
        "PATH": image.search_path(),
        "HOSTNAME": pod["spec"].get("hostname") or pod["metadata"]["name"],
        "HOME": "/root",
        **image.env,
    }
    if pod["spec"].get("enableServiceLinks", True):
        for service in context.registry.list("services", pod["metadata"]["namespace"]):
            if address := context.hosts.get_cluster_ip(service):
                env |= build_service_links(
                    service["metadata"]["name"], address, service["spec"].get("ports") or ()
                )
    return env | build_service_links("kubernetes", context.address, [api])
