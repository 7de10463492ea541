"""Drop rules: packets from given addresses are dropped when they arrive in a pod's network namespace.

Each injection of each owner has a table of its own there, so injections add up and removing one leaves the
others alone. The table's name contains a hash of both, so that a restarted agent knows who owns which table:

    table inet faultlab-cut-OWNERHASH-INJECTIONHASH {
        set ipv4, ipv6 { flags timeout; comment "WHO AND WHAT" }
        chain arrivals {
            type filter hook prerouting priority -350
            icmpv6 type 135-136 accept
            ip saddr @ipv4 drop
            ip6 saddr @ipv6 drop
        }
    }

The lease is the elements' timeout: when it expires traffic resumes, even without an agent, and the empty
table that stays drops nothing. A renewal empties the sets and fills them again in one transaction.
"""

import errno
import hashlib
import socket
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

import msgspec

from faultlab_chaos import nft_encoding as nft
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors import nftables
from faultlab_chaos.netlink import Message
from faultlab_chaos.sockets import get_family

TABLE_PREFIX: Final = "faultlab-cut-"
_SETS: Final = {"ipv4": 4, "ipv6": 16}
"""The length of each set's keys, in bytes."""
_BEFORE_CONNTRACK: Final = -350
"""The chain's priority.

Conntrack hooks at -200 and the raw table at -300, so packets of established connections pass here too.
"""
_NEIGHBOUR_SOLICITATION: Final = 135
_NEIGHBOUR_ADVERTISEMENT: Final = 136
ACCEPT_NEIGHBOUR_DISCOVERY: Final = (
    nft.match_protocol(socket.IPPROTO_ICMPV6)
    + nft.load(nft.TRANSPORT_HEADER, 0, 1)
    + nft.compare(bytes([_NEIGHBOUR_SOLICITATION]), nft.AT_LEAST)
    + nft.compare(bytes([_NEIGHBOUR_ADVERTISEMENT]), nft.AT_MOST)
    + nft.accept()
)
"""Neighbour discovery is IPv6's ARP, which no rule sees.

Without it, a pod that drops a neighbour's packets could not send to that neighbour, so a one-way cut would go
both ways.
"""

type Chains = Mapping[tuple[str, int], Iterable[bytes]]
"""The rules of a table's chains, by the name and the hook of each."""


def match_addresses(verdict: bytes, *, destination: bool = False) -> list[bytes]:
    """Returns the rules that give the verdict to packets whose source, or destination, is in the sets."""
    ipv4 = nft.load(nft.NETWORK_HEADER, 16 if destination else 12, 4) + nft.look_up("ipv4")
    ipv6 = nft.load(nft.NETWORK_HEADER, 24 if destination else 8, 16) + nft.look_up("ipv6")
    return [
        nft.match_family(socket.AF_INET) + ipv4 + verdict,
        nft.match_family(socket.AF_INET6) + ipv6 + verdict,
    ]


_POD_CHAINS: Final[Chains] = {
    ("arrivals", nft.PREROUTING): [ACCEPT_NEIGHBOUR_DISCOVERY, *match_addresses(nft.drop())]
}


class Label(msgspec.Struct, frozen=True, array_like=True):
    """Metadata stored with a table.

    It is omitted if the names are too long to fit in the kernel's comment.
    """

    owner: str
    injection: str
    namespace: str
    pod: str


class InstalledPartition(NamedTuple):
    """One injection as installed in the kernel."""

    table: str
    label: Label | None
    remaining_ms: int
    """The time until the first of its addresses is unblocked, or 0 if all are unblocked."""


def make_table_name(owner: str, injection: str) -> str:
    """Returns the name of an injection's nftables table, made of digests of its owner and its ID."""
    return f"{_make_owner_prefix(owner)}{_digest(injection, 16)}"


def filter_by_owner(owner: str, tables: Iterable[str]) -> set[str]:
    """Returns the names in `tables` that belong to this owner."""
    prefix = _make_owner_prefix(owner)
    return {table for table in tables if table.startswith(prefix)}


class Partitions:
    """Reads and changes the partition tables of one network namespace."""

    def __init__(self, kernel: nftables.Kernel, chains: Chains = _POD_CHAINS) -> None:
        """`chains` decide what a table does with its addresses. By default it drops their packets."""
        self._kernel = kernel
        self._chains = chains

    def tables(self) -> set[str]:
        """Returns the names of all partition tables in the namespace, whichever agent made them."""
        return {name for name in self._kernel.tables() if name.startswith(TABLE_PREFIX)}

    def read(self) -> list[InstalledPartition]:
        """Returns the installed partitions, including expired ones."""
        cuts: list[InstalledPartition] = []
        for table, comment in sorted(self._kernel.read_set_comments().items()):
            if table.startswith(TABLE_PREFIX):
                timeouts_ms = [ms for name in _SETS for ms in self._kernel.read_timeouts(table, name)]
                cuts.append(InstalledPartition(table, _parse_label(comment), min(timeouts_ms, default=0)))
        return cuts

    def cut(
        self, name: str, label: Label, sources: Iterable[str], lease_ms: int, *, exists: bool = False
    ) -> None:
        """Atomically installs or renews the table, whose sets then hold exactly `sources` for `lease_ms`.

        Raises KernelRefused, in which case nothing has changed.
        """
        table = nft.Table(nft.INET, name)
        keys = [socket.inet_pton(get_family(source), source) for source in sources]
        fill: list[Message] = []
        for set_name, length in _SETS.items():
            elements = [nft.element(key, lease_ms) for key in keys if len(key) == length]
            fill += table.replace_elements(set_name, elements)
        if exists:
            try:
                self._kernel.commit(fill)
                return
            except KernelRefused as refused:
                if refused.code != errno.ENOENT:
                    raise  # ENOENT: somebody has deleted the table, so create it again.
        chains: list[Message] = []
        for (chain, hook), rules in self._chains.items():
            chains += table.add_chain(chain, hook, rules, priority=_BEFORE_CONNTRACK)
        self._kernel.commit(
            [
                table.add(),  # This lets the deletion succeed whether or not the table exists.
                table.delete(),
                table.add(),
                *table.add_sets(_SETS, nftables.encode_comment(msgspec.json.encode(label))),
                *chains,
                *fill,
            ]
        )

    def heal(self, tables: Iterable[str]) -> None:
        """Deletes the tables with these names. Ignores names that do not exist."""
        if present := sorted(self.tables().intersection(tables)):
            self._kernel.commit([nft.Table(nft.INET, name).delete() for name in present])


def _parse_label(comment: bytes) -> Label | None:
    """Decodes a comment as a JSON `Label`, or returns None if the comment is something else."""
    try:
        return msgspec.json.decode(comment, type=Label)
    except msgspec.DecodeError, UnicodeDecodeError:
        return None


def _make_owner_prefix(owner: str) -> str:
    """Returns the prefix that the names of all the owner's nftables tables share."""
    return f"{TABLE_PREFIX}{_digest(owner, 8)}-"


def _digest(text: str, length: int) -> str:
    """Returns the first `length` hexadecimal digits of the text's SHA-256 hash."""
    return hashlib.sha256(text.encode()).hexdigest()[:length]
