"""A pod's volumes: directories of the node that containers get bound into their roots.

`emptyDir` and the generated ones live below HOME/pods/UID and go with the pod, claims below HOME/claims and
go with the claim. `fsGroup` is not applied: in a user namespace there is one user. Sizes are not enforced.
"""

import os
import shutil
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path

from faultlab_embedded.kinds.podspec import list_all_containers
from faultlab_embedded.node.environment import ConfigError, Lookup, expand
from faultlab_embedded.node.runtime.rootfs import Bind
from faultlab_embedded.node.storage.payload import (
    DEFAULT_MODE,
    Payload,
    build_config_payload,
    build_downward_payload,
    build_projected_payload,
    write_payload,
)
from faultlab_kube.objects import Object

TOKEN_PATH = "/var/run/secrets/kubernetes.io/serviceaccount"
_TOKEN_VOLUME = "kube-api-access"
_HOST_PATH_TYPES: dict[str, tuple[Callable[[Path], bool], str]] = {
    "Directory": (Path.is_dir, "directory"),
    "File": (Path.is_file, "file"),
    "Socket": (Path.is_socket, "socket file"),
    "CharDevice": (Path.is_char_device, "character device"),
    "BlockDevice": (Path.is_block_device, "block device"),
}


@dataclass(frozen=True, slots=True)
class ApiAccess:
    """The API server access details that are mounted into pods."""

    token: Callable[[str, str], str]
    """Returns the bearer token for (namespace, service account)."""
    ca_pem: bytes


class PodVolumes:
    """The volumes of one pod. Both `prepare` and `refresh` may be called repeatedly."""

    def __init__(
        self,
        home: Path,
        memory: Path,
        pod: Object,
        lookup: Lookup,
        claim_path: Callable[[str], Path],
        access: ApiAccess,
    ) -> None:
        uid: str = pod["metadata"]["uid"]
        self._directory = home / "pods" / uid
        self._memory = memory / uid
        self._lookup = lookup
        self._claim_path = claim_path
        self._access = access
        self._sources: dict[str, Path] = {}
        self._generated: set[str] = set()

    def prepare(self, pod: Object) -> None:
        """Creates or finds each volume's directory, and writes the generated files and the service account's
        token. Raises ConfigError for the first thing that is missing.
        """
        self._directory.mkdir(parents=True, exist_ok=True)
        for volume in pod["spec"].get("volumes") or ():
            self._sources[volume["name"]] = self._prepare(pod, volume)
        if self._should_mount_token(pod):
            self._sources[_TOKEN_VOLUME] = self._write(_TOKEN_VOLUME, self._build_token_files(pod))

    def refresh(self, pod: Object) -> None:
        """Rewrites generated files whose sources changed. A source that vanished leaves its last content."""
        for volume in pod["spec"].get("volumes") or ():
            if any(kind in volume for kind in ("configMap", "secret", "projected", "downwardAPI")):
                try:
                    self._prepare(pod, volume)
                except ConfigError:
                    continue

    def refers_to(self, pod: Object, resource: str, name: str) -> bool:
        """Returns whether any of the pod's volumes uses the ConfigMap or Secret."""
        key, name_key = ("configMap", "name") if resource == "configmaps" else ("secret", "secretName")
        for volume in pod["spec"].get("volumes") or ():
            if (volume.get(key) or {}).get(name_key) == name:
                return True
            for projection in (volume.get("projected") or {}).get("sources") or ():
                if (projection.get(key) or {}).get("name") == name:
                    return True
        return False

    def build_binds(self, pod: Object, container: Object, env: Mapping[str, str]) -> list[Bind]:
        """Returns a container's bind mounts, including the service account's token if the pod mounts one.

        Raises ConfigError for a missing volume or subPath.
        """
        mounts = list(container.get("volumeMounts") or ())
        if self._should_mount_token(pod) and not any(
            mount["mountPath"].rstrip("/") == TOKEN_PATH for mount in mounts
        ):
            mounts.append({"name": _TOKEN_VOLUME, "mountPath": TOKEN_PATH, "readOnly": True})
        return [self._build_bind(pod, mount, env) for mount in mounts]

    def remove(self) -> None:
        """Deletes the directories that belong only to this pod. Claims are kept."""
        for directory in (self._directory, self._memory):
            shutil.rmtree(directory, ignore_errors=True)

    def write_file(self, name: str, text: str) -> Path:
        """Writes one of the pod's own files, such as its hosts file, outside all volumes.

        Returns its path.
        """
        path = self._directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def image_directory(self, container: str) -> Path:
        """Returns the directory for the files that a container gets from its image."""
        return self._directory / "images" / container

    def termination_log(self, container: str) -> Path:
        """Returns the file behind a container's terminationMessagePath."""
        return self._directory / f"{container}.termination-log"

    def _build_bind(self, pod: Object, mount: Object, env: Mapping[str, str]) -> Bind:
        """Returns the bind mount for one `volumeMount`. Raises ConfigError if the volume is unknown."""
        name = mount["name"]
        source = self._sources.get(name)
        if source is None:
            known = ", ".join(sorted(self._sources)) or "none"
            raise ConfigError(f"volumeMount {name!r}: the pod has no such volume; it has: {known}")
        sub_path = mount.get("subPath") or expand(mount.get("subPathExpr") or "", env)
        if sub_path:
            source = self._resolve_sub_path(source, sub_path, name in self._generated)
        read_only = bool(mount.get("readOnly")) or name in self._generated or name == _TOKEN_VOLUME
        read_only = read_only or self._claim_is_read_only(pod, name)
        return Bind(str(source), mount["mountPath"], os.path.isdir(source), read_only)

    @staticmethod
    def _claim_is_read_only(pod: Object, name: str) -> bool:
        """Returns whether the named volume is a PersistentVolumeClaim that the pod uses read-only."""
        volumes = {volume["name"]: volume for volume in pod["spec"].get("volumes") or ()}
        return bool((volumes.get(name, {}).get("persistentVolumeClaim") or {}).get("readOnly"))

    @staticmethod
    def _resolve_sub_path(source: Path, sub_path: str, generated: bool) -> Path:
        """Returns the real path of a mount's `subPath`, which is created unless the volume is generated.

        Raises ConfigError if the path leaves the volume or is missing from a generated volume.
        """
        if sub_path.startswith("/") or ".." in Path(sub_path).parts:
            raise ConfigError(f"subPath {sub_path!r} must be relative and must not contain '..'")
        path = Path(os.path.realpath(source / sub_path))
        if not generated and not path.is_relative_to(os.path.realpath(source)):
            raise ConfigError(f"subPath {sub_path!r} leads out of its volume")
        if not path.exists():
            if generated:
                raise ConfigError(f"subPath {sub_path!r}: the volume has no such file")
            path.mkdir(parents=True)
        return path

    def _prepare(self, pod: Object, volume: Object) -> Path:
        """Creates or finds one of the pod's volumes, and returns its path on the host. Raises ConfigError."""
        name: str = volume["name"]
        if "hostPath" in volume:
            return _prepare_host_path(volume["hostPath"])
        if "persistentVolumeClaim" in volume:
            return self._claim_path(volume["persistentVolumeClaim"]["claimName"])
        files = self._build_payload(pod, volume)
        if files is not None:
            self._generated.add(name)
            return self._write(name, files)
        if "emptyDir" not in volume and len(volume) > 1:
            kind = next(key for key in volume if key != "name")
            raise ConfigError(f"volume {name!r}: the embedded world has no {kind} volumes")
        in_memory = (volume.get("emptyDir") or {}).get("medium") == "Memory"
        path = (self._memory if in_memory else self._directory / "volumes") / name
        path.mkdir(parents=True, exist_ok=True)
        path.chmod(0o777)
        return path

    def _build_payload(self, pod: Object, volume: Object) -> Payload | None:
        """Returns the files of a ConfigMap, Secret, downward API or projected volume, or else None."""
        if source := volume.get("configMap"):
            return build_config_payload("configmaps", source, source["name"], DEFAULT_MODE, self._lookup)
        if source := volume.get("secret"):
            return build_config_payload("secrets", source, source["secretName"], DEFAULT_MODE, self._lookup)
        if source := volume.get("downwardAPI"):
            mode = source.get("defaultMode") or DEFAULT_MODE
            return build_downward_payload(pod, source.get("items") or (), mode)
        if source := volume.get("projected"):
            return build_projected_payload(pod, source, self._lookup, lambda: self._issue_token(pod))
        return None

    def _write(self, name: str, files: Payload) -> Path:
        """Writes the files of a generated volume, and returns the volume's directory."""
        directory = self._directory / "files" / name
        write_payload(directory, files)
        return directory

    def _issue_token(self, pod: Object) -> str:
        """Returns an API token for the pod's service account."""
        account = pod["spec"].get("serviceAccountName") or "default"
        return self._access.token(pod["metadata"]["namespace"], account)

    def _build_token_files(self, pod: Object) -> Payload:
        """Returns the files of the service account volume: `token`, `ca.crt` and `namespace`."""
        return {
            "token": (self._issue_token(pod).encode(), DEFAULT_MODE),
            "ca.crt": (self._access.ca_pem, DEFAULT_MODE),
            "namespace": (pod["metadata"]["namespace"].encode(), DEFAULT_MODE),
        }

    def _should_mount_token(self, pod: Object) -> bool:
        """Returns whether to mount a token automatically.

        As in Kubernetes, the pod decides, else its ServiceAccount, and the default is yes. There is no
        automatic mount if a container mounts something at the token's path itself.
        """
        for container in list_all_containers(pod["spec"]):
            mounts = container.get("volumeMounts") or ()
            if any(mount["mountPath"].rstrip("/") == TOKEN_PATH for mount in mounts):
                return False
        automount = pod["spec"].get("automountServiceAccountToken")
        if automount is None:
            account = self._lookup("serviceaccounts", pod["spec"].get("serviceAccountName") or "default")
            automount = (account or {}).get("automountServiceAccountToken")
        return automount is not False


def _prepare_host_path(source: Object) -> Path:
    """Returns a hostPath volume's path, after creating it if the volume's type asks for that.

    Raises ConfigError if the path is missing or is of another type.
    """
    path = Path(source["path"])
    kind = source.get("type") or ""
    if kind == "DirectoryOrCreate":
        path.mkdir(parents=True, exist_ok=True)
    elif kind == "FileOrCreate":
        path.touch()
    if not path.exists():
        raise ConfigError(
            f"hostPath {str(path)!r} does not exist on this machine; create it or use DirectoryOrCreate"
        )
    is_of_kind, name = _HOST_PATH_TYPES.get(kind.removesuffix("OrCreate"), (Path.exists, ""))
    if not is_of_kind(path):
        raise ConfigError(f"hostPath {str(path)!r} is not a {name}")
    return path
