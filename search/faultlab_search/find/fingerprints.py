"""Digests of all that a search's verdicts depend on. They contain no path, and settings are masked first."""

import hashlib
import secrets
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import msgspec

from faultlab.masking.manifests import mask_manifest
from faultlab_cli.cluster.kube import ApiError, Kube
from faultlab_cli.errors import CliError
from faultlab_cli.world.contexts import EMBEDDED_ORIGIN
from faultlab_cli.world.images import build_masker, list_scenario_images, open_resolver
from faultlab_embedded.images.errors import ImageError
from faultlab_operator.common.times import parse_time
from faultlab_operator.faults.pod.workloads import RESTARTED_AT
from faultlab_operator.scenario.diagnostics.pod_secrets import find_secret_references
from faultlab_search.discovery.settings import list_mounted_config_maps
from faultlab_search.discovery.workloads import Workload
from faultlab_search.find.results import RESULTS_FILE
from faultlab_search.find.subject import Subject

if TYPE_CHECKING:
    from faultlab_embedded.images.folders.registry import Folder

_TOKEN_VOLUME: Final = "kube-api-access-"
"""The API server gives each pod a volume with this prefix and a random name."""


class FolderContent(NamedTuple):
    """What the embedded world builds an image from."""

    digest: str
    modified_at_s: int


def compute_fingerprints(
    kube: Kube,
    subject: Subject,
    generated_load: Sequence[str] = (),
    setup: Sequence[str] = (),
    copy_inputs: object = None,
) -> dict[str, str]:
    """Returns a digest for each part of the subject, by the part's name. Raises CliError.

    A load that is yet to be generated is identified by `generated_load`, the options that shape it.
    `setup` has the commands that prepare a copy, and `copy_inputs` what its pod templates do not show.
    """
    members = subject.build_data_rule().members
    spec = dict(mask_manifest(subject.source.applied)["spec"])
    load = dict(spec.pop("load", None) or {})
    for field in load.keys() & {"locustfile", "client"}:
        # The list of the files that were not sent changes with any file nearby, such as the results.
        load[field] = {**(load[field] or {}), "leftBehind": None}
    if generated_load:
        load["generated"] = list(generated_load)
    namespace = subject.namespace
    if subject.is_copy:  # Each copy may get another namespace, and its system is named after that.
        namespace = ""
        load["system"] = None
        spec["systems"] = [system["spec"] for system in spec["systems"]]
    specs = [member.pods[0]["spec"] for member in members]
    # The templates have the values of the ConfigMaps in variables, and the scenario those that it creates.
    config_maps = {
        name for pod in specs for name in list_mounted_config_maps(_drop_token(pod.get("volumes")))
    }
    for manifest in subject.source.spec.get("systems") or ():
        if manifest["kind"] == "ConfigMap":
            config_maps.discard(manifest["metadata"]["name"])
    parts = {
        "images": _identify_images(kube, members, list_scenario_images(subject.source.applied)),
        "pod templates": {member.name: _describe_template(member) for member in members},
        "ConfigMaps": {name: _identify_object(kube, subject, "configmaps", name) for name in config_maps},
        "Compose project": copy_inputs,
        "load": load,
        "scenario": [namespace, spec],
        "setup": list(setup),
        "choice of --optional": sorted(set(subject.optional)),
    }
    # A copy's Secrets are new at each start, and `copy_inputs` covers their sources.
    if not subject.is_copy and (names := dict(find_secret_references(specs))):
        parts["Secrets"] = {name: _identify_object(kube, subject, "secrets", name) for name in names}
    return {name: _compute_digest(part) for name, part in parts.items()}


def read_folder_content(image: str, folder: Folder) -> FolderContent:
    """Reads the files that go into an image, except the results of searches. Raises CliError."""
    from faultlab_embedded.images.folders import files, recipe

    try:
        stage = recipe.read(image, folder)
    except ImageError as error:
        raise CliError(build_masker(folder.build_args).mask(str(error), "prose")) from error
    ending = f"/{RESULTS_FILE}"
    searches = {file.source.parent for path, file in stage.files.items() if file and path.endswith(ending)}
    searches.discard(Path(folder.path).resolve())  # With `--out .`, the code is beside the results.
    trees: list[files.Tree] = [
        {path: file for path, file in tree.items() if file and searches.isdisjoint(file.source.parents)}
        for tree in (stage.files, *(install.files for install in stage.installs))
    ]
    settings = {
        "env": stage.env,
        "command": [*stage.entrypoint, *stage.command],
        "args": [argument for install in stage.installs for argument in install.arguments],
        "base": [stage.base, stage.python, stage.user, stage.working_dir],
    }
    digest = _compute_digest([mask_manifest(settings), *map(files.fingerprint, trees)])
    times = [file.source.stat().st_mtime for tree in trees for file in tree.values() if file]
    return FolderContent(digest, int(max(times, default=0)))


def _identify_images(kube: Kube, members: Sequence[Workload], planned: Sequence[str]) -> set[str]:
    """Returns the images' names and ids, or the digest of the folder that a name stands for."""
    pods = [pod for member in members for pod in member.pods]
    names = {*planned, *(container.get("image", "") for pod in pods for container in _list_containers(pod))}
    folders: dict[str, FolderContent] = {}
    if kube.origin == EMBEDDED_ORIGIN:
        with open_resolver() as resolver:
            for name in names:
                if folder := resolver.folders.find(name):
                    folders[name] = read_folder_content(name, folder)
    identities = {folders[name].digest if name in folders else name for name in names}
    for pod in pods:
        for status in (pod.get("status") or {}).get("containerStatuses") or ():
            if content := folders.get(status.get("image")):  # A pod keeps the code that it started with.
                created_at = pod["metadata"]["creationTimestamp"]
                if parse_time(created_at).timestamp() < content.modified_at_s:
                    identities.add(f"the folder as it was at {created_at}")
            elif status.get("imageID"):  # A tag may have been pushed again.
                identities.add(status["imageID"])
    return identities


def _describe_template(member: Workload) -> Any:
    """Returns the masked template, without its images and without what differs for each pod or restart."""
    template = member.pods[0]
    metadata = template.get("metadata") or {}
    spec = dict(template["spec"])
    annotations = {**(metadata.get("annotations") or {}), RESTARTED_AT: ""}
    if "uid" in metadata:  # A controller that is not built in is known only by one of its pods.
        annotations = {}
        spec |= {"nodeName": "", "hostname": ""}
    spec["volumes"] = _drop_token(spec.get("volumes"))
    for field in ("containers", "initContainers"):
        spec[field] = [
            container | {"volumeMounts": _drop_token(container.get("volumeMounts"))}
            for container in spec.get(field) or ()
        ]
    # Masking reads the images, to know a program's options.
    masked = mask_manifest({"labels": member.labels, "annotations": annotations, "spec": spec})
    for container in _list_containers(masked):
        container.pop("image", None)
    return [member.replicas, masked]


def _list_containers(pod: Mapping[str, Any]) -> list[Any]:
    return [*pod["spec"]["containers"], *(pod["spec"].get("initContainers") or ())]


def _drop_token(volumes: Sequence[Mapping[str, Any]] | None) -> list[Mapping[str, Any]]:
    return [volume for volume in volumes or () if not volume["name"].startswith(_TOKEN_VOLUME)]


def _identify_object(kube: Kube, subject: Subject, plural: str, name: str) -> object:
    """Returns a ConfigMap's masked content, or a Secret's version, which reveals nothing about it."""
    try:
        found = kube.find(f"/api/v1/namespaces/{subject.namespace}/{plural}/{name}") or {}
    except ApiError as error:
        if error.http_status != 403:
            raise
        return secrets.token_hex()  # What the user may not read may have changed.
    if plural == "secrets":
        return found and found["metadata"]["resourceVersion"]
    return mask_manifest({field: found.get(field) for field in ("data", "binaryData")})


def _compute_digest(part: object) -> str:
    return hashlib.sha256(msgspec.json.encode(part, order="deterministic")).hexdigest()[:16]
