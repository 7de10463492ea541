"""Turns API server errors into actionable messages."""

import re
from typing import Any

import httpx

from faultlab_cli.cluster.fields import add_field_hints

INSTALL_ADVICE = (
    "`make kind-up` creates a cluster with the lab in it, or install the lab into this one: "
    "`helm install faultlab charts/faultlab -n faultlab-system --create-namespace`"
)
FORBIDDEN = re.compile(
    r'User "(?P<user>[^"]*)" cannot (?P<verb>\S+) resource "(?P<resource>[^"]*)" '
    r'in API group "(?P<group>[^"]*)"(?: in the namespace "(?P<namespace>[^"]*)")?'
)


def explain_unreachable(url: str, origin: str, error: httpx.TransportError) -> str:
    """Explains why the API server of `origin` (a context, or the embedded world) did not respond.

    Gives specific advice for a certificate that is untrusted or has another name.
    """
    cause = str(error) or type(error).__name__
    if "certificate is not valid for" in cause:
        return (
            f"the certificate of the API server at {url} was issued for another name: "
            f"set tls-server-name to that name in the cluster of {origin}"
        )
    if "CERTIFICATE_VERIFY_FAILED" in cause:
        return (
            f"the API server at {url} has a certificate that {origin} does not trust: the cluster was "
            f"recreated, or this is a different one; {_explain_renewal(origin)}"
        )
    return f"the API server at {url} ({origin}) does not answer: {cause}; is that cluster running?"


def _explain_renewal(origin: str) -> str:
    """Explains how to renew credentials; kind's command needs the cluster's name."""
    kind = re.fullmatch(r"context kind-(\S+)", origin)
    if kind:
        return f"`kind export kubeconfig --name {kind[1]}` writes new credentials"
    return "get new credentials for it, or choose another context with --context"


def explain_refusal(http_status: int, status: dict[str, Any], origin: str) -> str:
    """Returns the message for a refused request: the server's own, or a clearer one for credentials and
    permissions.
    """
    message = str(status.get("message") or f"the API server answered {http_status}")
    if http_status == 401:
        return (
            f"the API server refuses the credentials of {origin} ({message}): they are wrong or expired; "
            f"{_explain_renewal(origin)}"
        )
    if http_status == 403 and (match := FORBIDDEN.search(message)):
        return _explain_forbidden(match, origin)
    if http_status in (403, 502, 504) and not status.get("reason"):
        # Kubernetes did not send this response. A gateway's text, such as "forbidden", explains nothing by
        # itself.
        return f"a request to {origin} failed with HTTP {http_status}: {message}"
    return add_field_hints(message)


def _explain_forbidden(match: re.Match[str], origin: str) -> str:
    """Rewrites a matched RBAC refusal to say who lacks which permission, and what must be bound."""
    resource = match["resource"] + (f".{match['group']}" if match["group"] else "")
    namespace = match["namespace"]
    where = f"in namespace {namespace}" if namespace else "in the whole cluster"
    kind = "Role" if namespace else "ClusterRole"
    return (
        f"{match['user']} ({origin}) may not {match['verb']} {resource} {where}: "
        f"a {kind} with that permission has to be bound to this user"
    )


def explain_not_installed(origin: str, what: str) -> str:
    """Explains that the cluster lacks one of the lab's kinds."""
    return f"{origin} does not know {what}: Faultlab's CRDs are not installed there. {INSTALL_ADVICE}"
