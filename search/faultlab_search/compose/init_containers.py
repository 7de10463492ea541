"""Builds the containers that the lab adds to a service's pod, and lends a shell to any image. Pure."""

from typing import Final

from faultlab_cli.files.manifest_files import Document

TOOLS_MOUNT: Final = {"name": "faultlab-tools", "mountPath": "/faultlab-tools", "readOnly": True}
TOOL_PREFIX: Final = "/faultlab-tools/ld.so --library-path /faultlab-tools /faultlab-tools/"
"""Before `sh`, `cp`, `ls` or `flock`, runs the lab's program with the lab's C library."""
_COPY_TOOLS: Final = (
    "cd /usr/bin; cp ld.so sh cp ls flock $(ldd sh cp ls flock | grep -o '/[^ ]*' | sort -u) /faultlab-tools"
)


def add_init_container(
    pod: Document, name: str, image: str, command: list[str], *mounts: Document
) -> Document:
    """Adds and returns an init container that runs as root."""
    container = {
        "name": name,
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "command": command,
        "securityContext": {"runAsUser": 0},
        "volumeMounts": list(mounts),
    }
    pod.setdefault("initContainers", []).append(container)
    return container


def add_volume(pod: Document, name: str, source: Document) -> bool:
    """Declares a volume unless the pod has it already, and returns whether it is new."""
    is_new = all(volume["name"] != name for volume in pod.setdefault("volumes", []))
    if is_new:
        pod["volumes"].append({"name": name, **source})
    return is_new


def add_tools(pod: Document, lab_image: str) -> None:
    """Fills the volume of `TOOLS_MOUNT`, because an image such as etcd's has no shell of its own."""
    name = "faultlab-tools"
    if add_volume(pod, name, {"emptyDir": {}}):
        add_init_container(pod, name, lab_image, ["sh", "-c", _COPY_TOOLS], TOOLS_MOUNT | {"readOnly": False})
