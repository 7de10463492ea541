"""Checks what a load with a locustfile or a client needs, before its pod is created.

Both are code by the LoadTest's author, who may not be allowed to read Secrets. So the operator reads the
system's CA and passes on only certificates, which are public. For Secrets that opt in, see `secrets.py`.
"""

import base64
import re
from typing import Final

from faultlab.contract.locustfile.files import BadFiles, check_path
from faultlab_operator.core.cache import Object
from faultlab_operator.errors import Blocked, NotFound
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.loads.locustfile import Locustfile
from faultlab_operator.systems.contract import Tls

_CERTIFICATE: Final = re.compile(rb"-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]+-----END CERTIFICATE-----")


class CannotStart(Blocked):
    """The load lacks something that it needs to start. The message says what is missing, and what to do."""


def reword_for_field(message: str, field: str) -> str:
    """Replaces "locustfile" in a message by `field`, the spec field that holds the load's code."""
    return message if field == "locustfile" else re.sub(r"(?<![-\w])locustfile\b|Locust file", field, message)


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


async def read_ca_certificates(kube: KubeClient, namespace: str, tls: Tls) -> str:
    """Returns only the certificates in the CA's Secret, as PEM. Raises CannotStart if there are none."""
    try:
        data = (await kube.get("Secret", namespace, tls.secret)).get("data") or {}
    except NotFound:
        data = {}
    pem_blocks = _CERTIFICATE.findall(base64.b64decode(data.get(tls.key, "")))
    if not pem_blocks:
        raise CannotStart(
            "NoCertificate",
            f"there is no certificate under the key {tls.key} of Secret {tls.secret}: put the CA's there, "
            "as PEM",
        )
    return "".join(f"{block.decode()}\n" for block in pem_blocks)
