"""Host names and addresses of either family as text: in a URL, before a port, and to listen on."""

from typing import Final

ALL_ADDRESSES: Final = "::"
"""The wildcard listen address, for both IPv6 and IPv4."""


def strip_host_brackets(host: str) -> str:
    """Strips the URL brackets from an IPv6 address; resolvers and sockets reject them."""
    return host[1:-1] if host.startswith("[") and host.endswith("]") else host


def format_url_host(host: str) -> str:
    """Formats a host for a URL: IPv6 in brackets, its zone's percent sign escaped (RFC 3986, RFC 6874)."""
    return f"[{host.replace('%', '%25')}]" if ":" in host else host


def format_host_port(host: str, port: int) -> str:
    """Formats `HOST:PORT` for people, with an IPv6 address in brackets."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def listen_host(host: str) -> str | None:
    """Converts `host` for an event loop's `create_server`: the wildcard address becomes None.

    Given None, `create_server` opens one socket for each family, and skips a family that the kernel lacks.
    Given `::`, it would accept no IPv4.
    """
    return None if strip_host_brackets(host) == ALL_ADDRESSES else strip_host_brackets(host)
