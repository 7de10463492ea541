"""Reads the system's CA for a load with a locustfile or a client.

Both are code by the LoadTest's author, who may not be allowed to read Secrets. So the operator reads the
system's CA and passes on only certificates, which are public. For Secrets that opt in, see `secrets.py`.
"""

import base64
import re
from typing import Final

from faultlab_operator.children.user_code import CannotStart
from faultlab_operator.errors import NotFound
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.systems.contract import Tls

_CERTIFICATE: Final = re.compile(rb"-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]+-----END CERTIFICATE-----")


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
