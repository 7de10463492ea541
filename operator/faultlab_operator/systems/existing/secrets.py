"""Reads the Secrets that an ExistingSystem names. They are never cached."""

import base64
import ssl

from faultlab.contract.own_client import SPEAKS
from faultlab_operator.children.opt_in import read_opted_in
from faultlab_operator.errors import NotFound
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.systems.existing.problem import Unsuitable
from faultlab_operator.systems.existing.resource import ExistingSystem
from faultlab_operator.systems.existing.server_status import Login
from faultlab_operator.systems.existing.tls import TlsTrust


async def read_login(kube: KubeClient, system: ExistingSystem) -> Login | None:
    """Returns the login from the system's Secret, or None if the operator needs none. Raises Blocked.

    With a user's own client, only the load logs in.
    """
    if system.spec.credentials is None or system.spec.speaks == SPEAKS:
        return None
    keys = ["username", "password"]
    secret = await read_opted_in(kube, system.metadata.namespace, system.spec.credentials.secret_name, keys)
    return Login(*(_decode(secret["data"][key]) for key in keys))


async def read_ca(kube: KubeClient, system: ExistingSystem) -> str | None:
    """Reads the CA's certificate from its Secret, as PEM; None if the system has no TLS.

    Raises Unsuitable if the certificate is missing or invalid, or comes with a private key.
    """
    if system.spec.tls is None:
        return None
    secret = system.spec.tls.ca_secret
    namespace = system.metadata.namespace
    try:
        data = (await kube.get("Secret", namespace, secret.name)).get("data") or {}
    except NotFound as error:
        raise Unsuitable(
            "NoSecret",
            f"there is no Secret {secret.name} in namespace {namespace}: make it with "
            f"`kubectl -n {namespace} create secret generic {secret.name} --from-file={secret.key}=FILE`",
        ) from error
    ca = _decode(data.get(secret.key))
    location = f"key {secret.key} of Secret {secret.name}"
    if "PRIVATE KEY" in ca:
        raise Unsuitable("NoCA", f"{location} holds a private key: name one with the CA's certificate alone")
    try:
        TlsTrust(ca, None)
    except (ssl.SSLError, TypeError, ValueError) as error:
        raise Unsuitable("NoCA", f"{location} holds no certificate: put the CA's there, as PEM") from error
    return ca


def _decode(value: str | None) -> str:
    """Returns a value of a Secret as stripped text."""
    return base64.b64decode(value or "").decode(errors="replace").strip()
