"""Checks the user's own code, and takes it to a pod: that of a load, or of a lock's clients."""

from collections.abc import Collection, Iterator
from typing import TYPE_CHECKING, Final

import msgspec

from faultlab.contract import load
from faultlab.contract.locustfile.files import BadFiles, check_path
from faultlab.contract.locustfile.variables import (
    INDEX_VARIABLE,
    REQUIREMENTS_VARIABLE,
    encode_requirements_request,
)
from faultlab_operator.children.common import Mount, Object
from faultlab_operator.errors import Blocked, NotFound
from faultlab_operator.resources.user_code import DEFAULT_KEY, Locustfile

if TYPE_CHECKING:  # The judge imports this module, and must load without the network libraries.
    from faultlab_operator.kube.client import KubeClient

LOCUSTFILE_FOLDER: Final = "/etc/faultlab/locustfile"
FILES_FOLDER: Final = "/etc/faultlab/files"
FILES_KEY: Final = "files.json"


class CannotStart(Blocked):
    """The load lacks something that it needs to start. The message says what is missing, and what to do."""


def convert_code(code: Locustfile, from_secrets: Collection[str] = ()) -> load.Locustfile:
    """Converts the user's code in a spec to the pod's format.

    `from_secrets` names the variables that Secrets supply. The spec's values for them are left out.
    """
    name = DEFAULT_KEY if code.config_map is None else code.config_map.key
    return load.Locustfile(
        f"{LOCUSTFILE_FOLDER}/{name}",
        requirements=tuple(code.requirements or ()),
        index_url=None if INDEX_VARIABLE in from_secrets else code.index_url,
        env={name: value for name, value in (code.env or {}).items() if name not in from_secrets},
        settings=code.settings or {},
        files=f"{FILES_FOLDER}/{FILES_KEY}" if code.files or code.packed_files else None,
        place=code.path,
        working_directory=code.working_directory,
        left_behind=code.left_behind,
    )


def build_code_data(code: Locustfile) -> dict[str, str]:
    """Returns the entries that carry the code in the pod's own ConfigMap."""
    data = {DEFAULT_KEY: code.inline} if code.inline else {}
    if code.files or code.packed_files:
        data[FILES_KEY] = msgspec.json.encode(code.get_files()).decode()
    return data


def build_key_volume(config_map: str, key: str) -> Object:
    """Returns the source of a volume with one key of a ConfigMap."""
    return {"configMap": {"name": config_map, "items": [{"key": key, "path": key}]}}


def iter_code_mounts(code: Locustfile, config_map: str, copy: str | None = None) -> Iterator[Mount]:
    """Yields the code's volumes.

    `config_map` has `build_code_data`. `copy` names a ConfigMap to mount in place of the user's own.
    """
    if code.files or code.packed_files:
        yield "files", FILES_FOLDER, build_key_volume(config_map, FILES_KEY)
    if code.config_map:
        yield "locustfile", LOCUSTFILE_FOLDER, {"configMap": {"name": copy or code.config_map.name}}
    elif code.inline:
        yield "locustfile", LOCUSTFILE_FOLDER, build_key_volume(config_map, DEFAULT_KEY)


def build_requirements_env(code: load.Locustfile) -> list[Object]:
    """Returns the variable that asks the pod's node for the code's packages, if it needs any."""
    if not code.requirements:
        return []
    request = encode_requirements_request(code.requirements, code.index_url, code.env)
    return [{"name": REQUIREMENTS_VARIABLE, "value": request.replace("$", "$$")}]


async def check_locustfile(kube: KubeClient, namespace: str, locustfile: Locustfile) -> Object | None:
    """Raises CannotStart unless the files are valid. Returns the user's ConfigMap, if they are in one.

    If the Locust file is in a ConfigMap, that ConfigMap and its key must exist.
    """
    _check_files(locustfile)
    if (reference := locustfile.config_map) is None:
        return None
    try:
        config_map = await kube.get("ConfigMap", namespace, reference.name)
    except NotFound as error:
        raise CannotStart(
            "NoLocustfile",
            f"there is no ConfigMap {reference.name} in namespace {namespace}: make it with `kubectl -n "
            f"{namespace} create configmap {reference.name} --from-file={reference.key}`",
        ) from error
    keys = sorted({*(config_map.get("data") or ()), *(config_map.get("binaryData") or ())})
    if reference.key not in keys:
        raise CannotStart(
            "NoLocustfile",
            f"ConfigMap {reference.name} has no key {reference.key}: write one of its keys in "
            f"locustfile.configMap.key ({', '.join(keys[:8]) or 'it has none'})",
        )
    return config_map


def _check_files(locustfile: Locustfile) -> None:
    """Raises CannotStart for invalid paths or sizes, or unless the Locust file has exactly one source.

    Nothing is unpacked here. That happens in the load's pod, where it can harm nobody else.
    """
    files = locustfile.get_files()
    entry_path = locustfile.get_entry_path()
    try:
        files.check()
        for path in filter(None, (entry_path, locustfile.working_directory)):
            check_path(path)
    except BadFiles as error:
        raise CannotStart("BadFiles", f"the files of the locustfile: {error}") from error
    is_among_files = entry_path in files.text or entry_path in files.packed
    if locustfile.inline is None and locustfile.config_map is None:
        if not is_among_files:
            raise CannotStart(
                "NoLocustfile",
                f"locustfile.files has no {entry_path}: name the Locust file in locustfile.path",
            )
    elif is_among_files:
        raise CannotStart(
            "BadFiles", f"{entry_path} is among the files, and also inline or in a ConfigMap: leave one out"
        )
