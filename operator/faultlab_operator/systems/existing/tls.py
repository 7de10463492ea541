"""Verifies a store's servers against the user's CA, and explains what is wrong with their TLS."""

import asyncio
import ssl
from contextlib import closing
from typing import Any, Final

from faultlab_operator.systems.existing.problem import Unsuitable

_NAME_MISMATCH: Final = (62, 64)
"""OpenSSL's X509_V_ERR_HOSTNAME_MISMATCH and X509_V_ERR_IP_ADDRESS_MISMATCH."""
_ALERT_TIMEOUT_S: Final = 1.0


class TlsTrust:
    """A CA, and the name that the servers' certificates must have.

    Without a name, it is their pod's address.
    """

    def __init__(self, ca: str, server_name: str | None) -> None:
        """`ca` is PEM. Raises ssl.SSLError or ValueError if it holds no certificate."""
        self.ca = ca
        self.server_name = server_name
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.context.load_verify_locations(cadata=ca)


def build_connect_options(trust: TlsTrust | None, address: str) -> dict[str, Any]:
    """Returns the keyword arguments with which asyncio and aiohttp connect to a server."""
    return {} if trust is None else {"ssl": trust.context, "server_hostname": trust.server_name or address}


def make_wrong_name_error(at: str, trust: TlsTrust) -> Unsuitable:
    """Returns the error for a certificate that is not valid for the expected server name or address."""
    expected_name = trust.server_name or "its pod's address, at which the lab connects"
    return Unsuitable(
        "CertificateName",
        f"{at} has a certificate that is not valid for {expected_name}: write a name that every member's "
        "certificate has in spec.tls.serverName",
    )


def make_untrusted_error(at: str, reason: str) -> Unsuitable:
    """Returns the error for a certificate that fails verification against the user's CA."""
    return Unsuitable(
        "CertificateUntrusted",
        f"{at} has a certificate that fails verification ({reason}): it must be unexpired, "
        "and signed by the CA in spec.tls.caSecret",
    )


def make_client_certificate_error(at: str) -> Unsuitable:
    """Returns the error for a server that demands a client certificate, which the lab does not have."""
    return Unsuitable(
        "ClientCertificate",
        f"{at} asks for a client certificate, and the lab has none: let clients log in with a password "
        "(Redis: `tls-auth-clients optional`; etcd: no --client-cert-auth and no --trusted-ca-file)",
    )


def make_no_tls_error(at: str) -> Unsuitable:
    """Returns the error for a server that does not speak TLS although the spec asks for it."""
    return Unsuitable("NoTLS", f"{at} does not speak TLS: write its TLS port in spec.port, or leave tls out")


async def check_refusal(at: str, trust: TlsTrust, address: str, port: int) -> None:
    """Connects without sending anything, and raises Unsuitable if the server ends the session with an alert.

    In TLS 1.3 a server refuses a client after the handshake, and a client that writes first may see only a
    reset.
    """
    try:
        async with asyncio.timeout(_ALERT_TIMEOUT_S):
            reader, writer = await asyncio.open_connection(
                address, port, **build_connect_options(trust, address)
            )
            with closing(writer):
                await reader.read(1)
    except OSError as error:
        if problem := diagnose_tls_error(at, trust, error):
            raise problem from error


def diagnose_tls_error(at: str, trust: TlsTrust | None, error: BaseException) -> Unsuitable | None:
    """Returns an Unsuitable with advice if a certificate is why the connection failed, and otherwise None."""
    cause: BaseException | None = error
    while cause is not None and type(cause) not in (ssl.SSLError, ssl.SSLCertVerificationError):
        cause = cause.__cause__
    if trust is None or not isinstance(cause, ssl.SSLError):
        return None
    if isinstance(cause, ssl.SSLCertVerificationError):
        if cause.verify_code in _NAME_MISMATCH:
            return make_wrong_name_error(at, trust)
        return make_untrusted_error(at, cause.verify_message)
    if cause.reason in ("TLSV13_ALERT_CERTIFICATE_REQUIRED", "SSLV3_ALERT_BAD_CERTIFICATE"):
        return make_client_certificate_error(at)
    return None
