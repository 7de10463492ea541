"""Checks what a load with a locustfile or a client needs before its pod is made.

Either is code by the LoadTest's author, who may not be allowed to read Secrets. So the operator reads
the system's CA and passes on only certificates, which are public. For Secrets that opt in, see `secrets.py`.
"""

import base64
import re
from typing import Final

from faultlab.contract.load import SERVICE_PROTOCOLS
from faultlab.contract.locustfile.files import BadFiles, check_path
from faultlab.contract.own_client import SPEAKS
from faultlab_operator.errors import NotFound
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.loads.locustfile import Locustfile
from faultlab_operator.systems.contract import Tls

_CERTIFICATE: Final = re.compile(rb"-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]+-----END CERTIFICATE-----")


class CannotStart(Exception):
    """The load lacks something. The message says what, and what to do."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason
        """For the condition Ready."""


def protocol_mismatch(has_client: bool, speaks_client: bool) -> str:
    """Says so if only one of a load and its system is meant for the user's own client."""
    if has_client and not speaks_client:
        return f"a client is for a system with speaks: {SPEAKS} and a port: write these"
    if speaks_client and not has_client:
        return (
            f"a system that speaks {SPEAKS} needs yours: write load.workload, and use `faultlab run --client "
            "FILE`. `faultlab client new WORKLOAD` writes an example"
        )
    return ""


def about_field(message: str, field: str) -> str:
    """Words a message about a locustfile for the field that has the load's code, whose parts are the same."""
    return message if field == "locustfile" else re.sub(r"(?<![-\w])locustfile\b|Locust file", field, message)


async def check_locustfile(kube: KubeClient, namespace: str, locustfile: Locustfile, speaks: str) -> None:
    """Raises CannotStart unless the system is one for such code, and the file is there."""
    if speaks not in (*SERVICE_PROTOCOLS, SPEAKS):
        raise CannotStart(
            "NotAService",
            "a locustfile is for a system that speaks http or tcp; stores are loaded by the lab's "
            "own clients: leave locustfile out",
        )
    _check_files(locustfile)
    if (wanted := locustfile.config_map) is None:
        return
    try:
        found = await kube.get("ConfigMap", namespace, wanted.name)
    except NotFound as error:
        raise CannotStart(
            "NoLocustfile",
            f"there is no ConfigMap {wanted.name} in namespace {namespace}: make it with `kubectl -n "
            f"{namespace} create configmap {wanted.name} --from-file={wanted.key}`",
        ) from error
    keys = sorted({*(found.get("data") or ()), *(found.get("binaryData") or ())})
    if wanted.key not in keys:
        raise CannotStart(
            "NoLocustfile",
            f"ConfigMap {wanted.name} has no key {wanted.key}: write one of its keys in "
            f"locustfile.configMap.key ({', '.join(keys[:8]) or 'it has none'})",
        )


def _check_files(locustfile: Locustfile) -> None:
    """Leaves unpacking to the load's pod, where it can harm nobody else."""
    files, place = locustfile.all_files(), locustfile.place()
    try:
        files.check()
        for path in filter(None, (place, locustfile.working_directory)):
            check_path(path)
    except BadFiles as error:
        raise CannotStart("BadFiles", f"the files of the locustfile: {error}") from error
    is_among_files = place in files.text or place in files.packed
    if locustfile.inline is None and locustfile.config_map is None:
        if not is_among_files:
            raise CannotStart(
                "NoLocustfile", f"locustfile.files has no {place}: name the Locust file in locustfile.path"
            )
    elif is_among_files:
        raise CannotStart(
            "BadFiles", f"{place} is among the files, and also inline or in a ConfigMap: leave one out"
        )


async def certificates(kube: KubeClient, namespace: str, tls: Tls) -> str:
    """The certificates in the CA's Secret as PEM, without whatever else is there. Raises CannotStart."""
    try:
        data = (await kube.get("Secret", namespace, tls.secret)).get("data") or {}
    except NotFound:
        data = {}
    found = _CERTIFICATE.findall(base64.b64decode(data.get(tls.key, "")))
    if not found:
        raise CannotStart(
            "NoCertificate",
            f"there is no certificate under the key {tls.key} of Secret {tls.secret}: put the CA's there, "
            "as PEM",
        )
    return "".join(f"{each.decode()}\n" for each in found)
