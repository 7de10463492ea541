"""Reads the Secrets that an ExistingSystem names. They are never cached."""

import base64
import binascii
import ssl
from collections.abc import Sequence

from faultlab.contract.own_client import SPEAKS
from faultlab_operator.errors import NotFound
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.systems.existing.problem import Unsuitable
from faultlab_operator.systems.existing.resource import ExistingSystem
from faultlab_operator.systems.existing.server_status import Login
from faultlab_operator.systems.existing.tls import TlsTrust


async def read_login(kube: KubeClient, system: ExistingSystem) -> Login | None:
    """Returns the login from the system's Secret, or None if the operator needs none. Raises Unsuitable.

    With a user's own client, only the load logs in.
    """
    if system.spec.credentials is None or system.spec.speaks == SPEAKS:
        return None
    options = "--type=kubernetes.io/basic-auth --from-literal=username=USER --from-literal=password=PASSWORD"
    name = system.spec.credentials.secret_name
    return Login(
        *await _read_secret_keys(kube, system.metadata.namespace, name, ("username", "password"), options)
    )


async def read_ca(kube: KubeClient, system: ExistingSystem) -> str | None:
    """Reads the CA's certificate from its Secret, as PEM; None if the system has no TLS.

    Raises Unsuitable if the certificate is missing or invalid, or comes with a private key.
    """
    if system.spec.tls is None:
        return None
    secret = system.spec.tls.ca_secret
    options = f"--from-file={secret.key}=FILE"
    (ca,) = await _read_secret_keys(kube, system.metadata.namespace, secret.name, (secret.key,), options)
    location = f"key {secret.key} of Secret {secret.name}"
    if "PRIVATE KEY" in ca:  # Loads mount it.
        raise Unsuitable("NoCA", f"{location} holds a private key: name one with the CA's certificate alone")
    try:
        TlsTrust(ca, None)
    except (ssl.SSLError, TypeError, ValueError) as error:
        raise Unsuitable("NoCA", f"{location} holds no certificate: put the CA's there, as PEM") from error
    return ca


async def _read_secret_keys(
    kube: KubeClient, namespace: str, name: str, keys: Sequence[str], options: str
) -> list[str]:
    """Returns the values of these keys of a Secret, as stripped text.

    Raises Unsuitable if the Secret or a key is missing or unusable. `options` is for the advice on creating
    the Secret.
    """
    create_command = f"`kubectl -n {namespace} create secret generic {name} {options}`"
    try:
        secret = await kube.get("Secret", namespace, name)
    except NotFound as error:
        raise Unsuitable(
            "NoSecret", f"there is no Secret {name} in namespace {namespace}: make it with {create_command}"
        ) from error
    try:
        data = secret.get("data") or {}
        return [base64.b64decode(data[key]).decode().strip() for key in keys]
    except (KeyError, binascii.Error, UnicodeDecodeError) as error:
        raise Unsuitable(
            "NoSecret",
            f"Secret {name} has no usable key {error}: name another, or make it with {create_command}",
        ) from error
