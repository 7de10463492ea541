"""Translates a service's volumes, secrets and configs. No pod mounts a path of the host."""

import base64
import os
import posixpath
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

from faultlab.masking.masker import SecretFinder
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document
from faultlab_search.compose.files import CONTENT, DATABASE_FILE, ProjectFiles, is_data_folder
from faultlab_search.compose.init_containers import (
    TOOL_PREFIX,
    TOOLS_MOUNT,
    add_init_container,
    add_tools,
    add_volume,
)
from faultlab_search.compose.names import map_hosts, to_unique_label
from faultlab_search.compose.project import TIME_ZONE_FILES, Project
from faultlab_search.compose.stores import find_data_folder, holds_store_data

MAX_SECRET_BYTES: Final = 1_000_000
_CLAIM_SPEC: Final = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
_UNPACK: Final = "cat /faultlab-archive/* | tar -xzp --no-same-owner"
_COPY_FROM_IMAGE: Final = (
    'for folder; do cd /faultlab-claims/$((number += 1)); exec 9>lock; {run}flock 9; test ! -d "$folder" || '
    'test -n "$({run}ls -A {content} 2>/dev/null)" || {run}cp -a "$folder/." {content} || exit; done'
)
"""Docker's rule: an empty volume gets the files, owner and mode of the image's folder, if it has one."""


def build_manifest(kind: str, name: str, **fields: object) -> Document:
    """Returns a manifest without a namespace."""
    version = {"Deployment": "apps/v1", "Job": "batch/v1"}.get(kind, "v1")
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}


class Volumes:
    """Adds volumes to pods, and collects the claims and Secrets behind them."""

    def __init__(
        self, project: Project, lab_image: str, secret_finder: SecretFinder, *, on_cluster: bool
    ) -> None:
        self._on_cluster = on_cluster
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
        for target, mount in list(mounts.items()):
            is_writable_copy = self._on_cluster and mount["type"] == "bind" and not mount.get("read_only")
            if is_writable_copy and os.path.isfile(f"{mount['source']}/package.json"):
                # The host's packages are never copied, so the image's take their place.
                packages = {
                    "type": "volume",
                    "source": f"packages:{os.path.relpath(mount['source'], self._project.root)}",
                }
                mounts.setdefault(f"{target}/node_modules", packages)
        bound = tuple(f"{target}/" for target, mount in mounts.items() if mount["type"] == "bind")
        from_image = {}
        for target, mount in sorted(mounts.items()):
            place = {"mountPath": target, "readOnly": mount.get("read_only", False)}
            if mount["type"] == "tmpfs":
                _mount(pod, to_unique_label(target), {"emptyDir": {"medium": "Memory"}}, place)
            elif mount["type"] != "bind":
                claim = to_unique_label(mount.get("source") or f"{name}:{target}")
                options = mount.get("volume", {})
                self._mount_claim(pod, claim, place, options.get("subpath", ""))
                # The embedded world has no real images. But a volume such as /app/node_modules exists only to
                # keep the built files visible.
                has_files = self._on_cluster or (target.startswith(bound) and not folder)
                if has_files and not (options.get("nocopy") or options.get("subpath")):
                    from_image[target] = claim
            elif mount["source"] not in TIME_ZONE_FILES:
                self._mount_copy(pod, Path(os.path.realpath(mount["source"])), place)
        for kind, parent in (("secrets", "/run/secrets"), ("configs", "/")):
            for entry in service.get(kind, ()):
                content = self._read_declared(kind, entry["source"])
                place = {"mountPath": posixpath.join(parent, entry.get("target") or entry["source"])}
                self._mount_file(pod, to_unique_label(f"{kind}:{entry['source']}"), content, 0o555, place)
        if from_image:
            self._fill_from_image(pod, from_image)

    def list_configuration(self, service: Document) -> Iterator[str]:
        """Yields the text of each configuration file that `mount_all` has given to the service."""
        mounts = service.get("volumes", ())
        sources = [os.path.realpath(mount["source"]) for mount in mounts if mount["type"] == "bind"]
        declared = [f"of configs.{entry['source']}" for entry in service.get("configs", ())]
        for name, text in self.files.configuration.items():
            if name in declared or any(map((self._project.root / name).is_relative_to, sources)):
                yield text

    def _fill_from_image(self, pod: Document, claims: dict[str, str]) -> None:
        """Adds an init container that copies folders of the service's image. `claims` has one for each."""
        run = ""
        mounts: list[Document] = []
        for number, claim in enumerate(claims.values(), 1):
            mounts.append({"name": claim, "mountPath": f"/faultlab-claims/{number}"})
        if self._on_cluster:
            add_tools(pod, self._lab_image)
            mounts.append(TOOLS_MOUNT)
            run = TOOL_PREFIX
        command = [
            *f"{run}sh".split(),
            "-c",
            _COPY_FROM_IMAGE.format(run=run, content=CONTENT),
            "sh",
            *claims,
        ]
        add_init_container(pod, "faultlab-volumes", pod["containers"][0]["image"], command, *mounts)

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
            user = pod["containers"][0].get("securityContext", {}).get("runAsUser")
            if user and self._on_cluster:  # PostgreSQL, for one, must own its folder.
                _fill_once(pod, name, self._lab_image, f"mkdir -pm 777 {CONTENT} && chown {user} {CONTENT}")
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


def place_together(pods: Iterable[Document]) -> None:
    """Keeps pods that are connected by claims on one node, by declaring one common claim in all of them.

    kind binds a claim to the node of its first pod, so a pod with claims of two others might fit nowhere. An
    affinity would not do, because it ignores pods that have ended.
    """
    groups: list[tuple[set[str], list[Document]]] = []
    for pod in pods:
        claims = {volume["name"] for volume in pod.get("volumes", ()) if "persistentVolumeClaim" in volume}
        members = [pod]
        for group in [group for group in groups if group[0] & claims]:
            groups.remove(group)
            claims |= group[0]
            members += group[1]
        if claims:
            groups.append((claims, members))
    for claims, members in groups:
        for pod in members:
            add_volume(pod, min(claims), {"persistentVolumeClaim": {"claimName": min(claims)}})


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
    add_volume(pod, name, source)
    pod["containers"][0].setdefault("volumeMounts", []).append({"name": name, **place})


def _fill_once(pod: Document, claim: str, image: str, script: str) -> Document | None:
    """Adds and returns an init container that runs the script in a new claim; None if the pod has one."""
    if any(container["name"] == claim for container in pod.setdefault("initContainers", [])):
        return None
    # Pods may share the claim.
    guarded = f"cd /faultlab-claim; exec 9>lock; flock 9; test -e filled || {{ {script} && touch filled; }}"
    mount = {"name": claim, "mountPath": "/faultlab-claim"}
    return add_init_container(pod, claim, image, ["sh", "-c", guarded], mount)
