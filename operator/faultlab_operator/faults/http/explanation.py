"""Explains the counts of an HTTP fault, for its status and for the verdict. Pure."""

import re
from typing import Final

from faultlab.contract.http_calls import HttpCounts
from faultlab.text import format_count, join_names
from faultlab_chaos.contract.http import SKIPPED

_PATH_SYNTAXES: Final = {
    "a regular expression": re.compile(r"/\(?\.[*+]|\\[dw]|\][*+{]|\$$"),
    "{...}": re.compile(r"\{.*\}"),
    "<...>": re.compile(r"<.*>"),
    ":name": re.compile(r"/:\w"),
}
"""Routing syntaxes that `match.path` lacks. Messages name the syntax, since the path may hold a secret."""


def explain_none_affected(counts: HttpCounts, path: str | None = None) -> str:
    """Returns a clause that says why an HTTP fault probably affected no request, and what to change.

    `path` is the fault's `match.path`.
    """
    port = f"port {join_names([str(number) for number in counts.ports])}"
    if counts.skipped:
        reason = max(counts.skipped, key=counts.skipped.__getitem__)
        return f"the effect did not apply, because {SKIPPED.get(reason, reason)}; choose another effect"
    if counts.matched:
        return (
            f"{format_count(counts.matched, 'request')} matched, but none was drawn, "
            "or none got as far as the fault's stage; raise `percent`, or let the fault last longer"
        )
    if counts.seen:
        reason = f"none of the {format_count(counts.seen, 'request')} on {port} met `match` and `callers`"
        if counts.seen == 1:
            reason = f"the only request on {port} did not meet `match` and `callers`"
        for syntax, pattern in _PATH_SYNTAXES.items():
            if pattern.search(path or ""):
                return f"{reason}; `match.path` takes {syntax} literally, so write * for the part that varies"
        return reason
    return _explain_none_seen(counts, port)


def _explain_none_seen(counts: HttpCounts, port: str) -> str:
    """Returns the likely reason why the relays saw no request on the port, for the user."""
    if counts.tls_connections:
        return f"the connections to {port} use TLS, which the fault cannot read; use a port without TLS"
    if counts.other_connections:
        return f"the connections to {port} do not speak HTTP; a network fault works for any protocol"
    if counts.bypassed_bytes:
        return "all requests came on connections that were older than the fault"
    if not counts.listening:
        return f"nothing listens on {port}; write the pod's port, which is a Service's targetPort"
    return f"no request arrived on {port}; send requests that need the target"
