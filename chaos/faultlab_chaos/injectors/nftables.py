"""The connection over which partitions read and change a pod's nftables tables.

Numbers are from linux/netfilter/nf_tables.h.
"""

import errno
import os
from collections.abc import Sequence
from typing import Final

from faultlab_chaos import nft_encoding as nft
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.netlink import NETFILTER, Message, Netlink, attribute, parse_attributes

_TABLE = 1
_SET_NAME = 2
_SET_USER_DATA = 13
_ELEMENTS = 3
_ELEMENT_EXPIRATION = 5
_COMMENT: Final = 7
"""The type of a set's comment within its user data, as libnftnl defines it."""
_MAX_COMMENT_BYTES: Final = 250


class Kernel:
    """A connection to nftables in the network namespace where it was opened.

    Its methods raise KernelRefused.
    """

    def __init__(self) -> None:
        try:
            self._netlink = Netlink(NETFILTER)
        except OSError as error:
            raise KernelRefused(f"no netfilter netlink here: {error.strerror}", error.errno or 0) from error

    def commit(self, messages: Sequence[Message]) -> None:
        """Applies all messages atomically.

        On failure, the error has the errno of the first message that failed.
        """
        try:
            self._netlink.request(nft.transaction(messages))
        except OSError as error:
            raise _make_refusal_error(error) from error

    def tables(self) -> set[str]:
        """Returns the names of all tables of the family inet."""
        return {table for table, _ in self._dump(nft.GET_TABLE)}

    def read_set_comments(self) -> dict[str, bytes]:
        """Returns the comment of each table's last set, or empty bytes if that has none."""
        comments: dict[str, bytes] = {}
        for table, fields in self._dump(nft.GET_SET):
            data = fields.get(_SET_USER_DATA, b"")
            has_comment = len(data) > 2 and data[0] == _COMMENT
            comments[table] = data[2 : 2 + data[1]].rstrip(b"\0") if has_comment else b""
        return comments

    def read_timeouts(self, table: str, set_name: str) -> list[int]:
        """Returns the milliseconds until each element of a set times out. The set must exist."""
        query = attribute(_TABLE, table) + attribute(_SET_NAME, set_name)
        remaining_ms: list[int] = []
        for _, chunk in self._dump(nft.GET_ELEMENTS, query):
            for _, element in parse_attributes(chunk.get(_ELEMENTS, b"")):
                remaining_ms.append(
                    int.from_bytes(dict(parse_attributes(element)).get(_ELEMENT_EXPIRATION, b""))
                )
        return remaining_ms

    def close(self) -> None:
        self._netlink.close()

    def _dump(self, kind: int, query: bytes = b"") -> list[tuple[str, dict[int, bytes]]]:
        try:
            return nft.dump(self._netlink, kind, query)
        except OSError as error:
            raise _make_refusal_error(error) from error


def encode_comment(comment: bytes) -> bytes:
    """Encodes a set's comment as an attribute. One that is too long is left out."""
    if len(comment) > _MAX_COMMENT_BYTES:
        return b""
    return attribute(_SET_USER_DATA, bytes([_COMMENT, len(comment) + 1]) + comment + b"\0")


def _make_refusal_error(error: OSError) -> KernelRefused:
    """Converts an OSError from nftables to KernelRefused, with advice that depends on the errno."""
    code = error.errno or 0
    advice = {
        errno.EPERM: "the agent needs CAP_NET_ADMIN in the pod's network (a privileged container)",
        errno.EOPNOTSUPP: "this kernel has no nftables with sets: load nf_tables (modprobe nf_tables)",
        errno.EINVAL: "this kernel has no nftables (modprobe nf_tables), or one too old for this rule",
        errno.ENOENT: "a table, set or module of nftables is missing (modprobe nf_tables)",
    }.get(code, "see GET /v1/capabilities")
    return KernelRefused(f"nftables refused: {os.strerror(code)}; {advice}", code)
