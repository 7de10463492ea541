"""Translates a service's volumes, secrets and configs. No pod mounts a path of the host."""

import base64
import os
import posixpath
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from faultlab.masking import SecretFinder
from faultlab_cli.compose.files import CONTENT, DATABASE_FILE, ProjectFiles, is_data_folder
from faultlab_cli.compose.names import map_hosts, to_unique_label
from faultlab_cli.compose.project import TIME_ZONE_FILES, Project
from faultlab_cli.compose.stores import find_data_folder, holds_store_data
from faultlab_cli.errors import CliError
from faultlab_cli.manifest_files import Document

MAX_SECRET_BYTES: Final = 1_000_000
_CLAIM_SPEC: Final = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
_UNPACK: Final = "cat /faultlab-archive/* | tar -xzp --no-same-owner"
_COPY_FROM_IMAGE: Final = f'mkdir -p "$0" {CONTENT}; cp -a "$0/." {CONTENT}'


def build_manifest(kind: str, name: str, **fields: object) -> Document:
    """Returns a manifest without a namespace."""
    version = {"Deployment": "apps/v1", "Job": "batch/v1"}.get(kind, "v1")
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}


class Volumes:
    """Adds volumes to pods, and collects the claims and Secrets behind them."""

    def __init__(self, project: Project, lab_image: str, secret_finder: SecretFinder) -> None:
        self._secret_finder = secret_finder
        self._project = project
        self._lab_image = lab_image
        self._archives: dict[Path, list[Document]] = {}
        self._data_folders = set(_list_data_folders(project))
        sources = project.model.get("secrets", {}).values()
        secret_files = [Path(os.path.realpath(source["file"])) for source in sources if "file" in source]
        secret_files += [path.resolve() for path in project.variable_files]
        self.files = ProjectFiles(
            project.root, map_hosts(project.services), {*self._data_folders, *secret_files}
        )
        self.claims: dict[str, Document] = {}
        self.secrets: dict[str, Document] = {}

    def add_secret(self, name: str, key: str, value: bytes) -> None:
        """Stores a value in the Secret of this name."""
        secret = self.secrets.setdefault(name, build_manifest("Secret", name, data={}))
        secret["data"][key] = base64.b64encode(value).decode()

    def mount_all(self, name: str, pod: Document) -> None:
        """Adds all mounts of the named service to its pod's spec. Raises CliError and OSError."""
        service = self._project.services[name]
        mounts = {posixpath.normpath(mount["target"]): mount for mount in service.get("volumes", ())}
        for entry in [*service.get("tmpfs", ()), *(["/dev/shm"] if "shm_size" in service else [])]:
            mounts.setdefault(entry.partition(":")[0], {"type": "tmpfs"})
        if folder := find_data_folder(service):
            mounts.setdefault(posixpath.normpath(folder), {"type": "volume"})
        bound = tuple(f"{target}/" for target, mount in mounts.items() if mount["type"] == "bind")
        for target, mount in sorted(mounts.items()):
            place = {"mountPath": target, "readOnly": mount.get("read_only", False)}
            if mount["type"] == "tmpfs":
                _mount(pod, to_unique_label(target), {"emptyDir": {"medium": "Memory"}}, place)
            elif mount["type"] != "bind":
                claim = to_unique_label(mount.get("source") or f"{name}:{target}")
                self._mount_claim(pod, claim, place, mount.get("volume", {}).get("subpath", ""))
                if target.startswith(bound) and not folder:
                    # A volume such as /app/node_modules exists to keep the image's files visible.
                    _fill_once(pod, claim, pod["containers"][0]["image"], _COPY_FROM_IMAGE, target)
            elif mount["source"] not in TIME_ZONE_FILES:
                self._mount_copy(pod, Path(os.path.realpath(mount["source"])), place)
        for kind, parent in (("secrets", "/run/secrets"), ("configs", "/")):
            for entry in service.get(kind, ()):
                content = self._read_declared(kind, entry["source"])
                place = {"mountPath": posixpath.join(parent, entry.get("target") or entry["source"])}
                self._mount_file(pod, to_unique_label(f"{kind}:{entry['source']}"), content, 0o555, place)

    def _read_declared(self, kind: str, name: str) -> bytes:
        """Returns the content of an entry of the project's `secrets` or `configs`."""
        source = self._project.model[kind][name]
        file = Path(source.get("file", ""))
        if "content" not in source and not (file.is_file() and file.stat().st_size <= MAX_SECRET_BYTES):
            raise CliError(f"{kind}.{name}: expected a variable, or a file of at most 1 MB")
        content: bytes = source["content"].encode() if "content" in source else file.read_bytes()
        self.files.configuration[f"of {kind}.{name}"] = content.decode(errors="replace")
        if kind == "secrets":
            self._secret_finder.hide(content.decode(errors="replace"))
        return content

    def _mount_copy(self, pod: Document, source: Path, place: Document) -> None:
        """Mounts a copy of a file or folder. A folder gets a claim, so that what is written there lasts."""
        name = to_unique_label(f"files:{source.relative_to(self._project.root)}")
        if source.is_file() and DATABASE_FILE.fullmatch(source.name):
            self._mount_claim(pod, name, place)
            _fill_once(pod, name, self._lab_image, f"touch {CONTENT} && chmod 666 {CONTENT}")
            return
        if source.is_file():
            content = self.files.read(source, is_named=True)
            if content is None:
                return
            if len(content) <= MAX_SECRET_BYTES:
                self._mount_file(pod, name, content, 0o755 if source.stat().st_mode & 0o100 else 0o644, place)
                return
        self._mount_claim(pod, name, place)
        if not source.exists() or self.files.withhold(source):
            return
        if source not in self._archives:
            archive = self.files.pack(source)
            self._archives[source] = []
            for index, start in enumerate(range(0, len(archive), MAX_SECRET_BYTES)):
                self.add_secret(f"{name}-{index}", f"{index:03}", archive[start : start + MAX_SECRET_BYTES])
                self._archives[source].append({"secret": {"name": f"{name}-{index}"}})
        if container := _fill_once(pod, name, self._lab_image, _UNPACK):
            pod["volumes"].append({"name": f"{name}-tar", "projected": {"sources": self._archives[source]}})
            container["volumeMounts"].append({"name": f"{name}-tar", "mountPath": "/faultlab-archive"})

    def _mount_file(self, pod: Document, name: str, content: bytes, mode: int, place: Document) -> None:
        self.add_secret(name, CONTENT, content)
        _mount(pod, name, {"secret": {"secretName": name, "defaultMode": mode}}, place | {"subPath": CONTENT})

    def _mount_claim(self, pod: Document, name: str, place: Document, below: str = "") -> None:
        self.claims[name] = build_manifest("PersistentVolumeClaim", name, spec=_CLAIM_SPEC)
        # A claim's root may have lost+found, and stores refuse a folder that is not empty.
        path = posixpath.normpath(f"{CONTENT}/{below}")
        _mount(pod, name, {"persistentVolumeClaim": {"claimName": name}}, place | {"subPath": path})


def _list_data_folders(project: Project) -> Iterator[Path]:
    """Yields the bind-mounted folders that have data, rather than code or configuration."""
    for service in project.services.values():
        for mount in service.get("volumes", ()):
            if mount["type"] == "bind" and os.path.isdir(mount["source"]) and not mount.get("read_only"):
                folder = Path(mount["source"]).resolve()
                is_store = holds_store_data(service, posixpath.normpath(mount["target"]))
                if is_store or (folder != project.root and is_data_folder(folder)):
                    yield folder


def _mount(pod: Document, name: str, source: Document, place: Document) -> None:
    """Mounts a volume in the pod's container, and declares it unless the pod has it already."""
    if all(volume["name"] != name for volume in pod.setdefault("volumes", [])):
        pod["volumes"].append({"name": name, **source})
    pod["containers"][0].setdefault("volumeMounts", []).append({"name": name, **place})


def _fill_once(pod: Document, claim: str, image: str, script: str, *arguments: str) -> Document | None:
    """Adds and returns an init container that runs the script in a new claim; None if the pod has one."""
    if any(container["name"] == claim for container in pod.setdefault("initContainers", [])):
        return None
    # Pods may share the claim. Not every image has flock, so its failure is ignored.
    guarded = f"cd /faultlab-claim; exec 9>lock; flock 9; test -e filled || {{ {script} && touch filled; }}"
    container = {
        "name": claim,
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "command": ["sh", "-c", guarded, *arguments],
        "securityContext": {"runAsUser": 0},
        "volumeMounts": [{"name": claim, "mountPath": "/faultlab-claim"}],
    }
    pod["initContainers"].append(container)
    return container
