"""Drop rules: packets from given addresses are dropped when they arrive in a pod's network namespace.

Each injection of each owner has a table of its own there, so injections add up and removing one leaves the
others alone. The table's name contains a hash of both, so that a restarted agent knows who owns which table:

    table ip faultlab-OWNERHASH-INJECTIONHASH {
        set sources { type ipv4_addr; flags timeout; comment "WHO AND WHAT" }
        chain arrivals { type filter hook prerouting priority -350; ip saddr @sources drop }
    }

IPv6 sources have a table of the same name in the family ip6. Both tables are created, renewed and removed in
one transaction. One table of the family inet could contain both. But agents of version 0.1.0, which may run
during a rolling upgrade or after a rollback, find and undo only tables in the family ip.

The lease is the elements' timeout: when it expires traffic resumes, even without an agent, and the empty
table that stays drops nothing. Kernels before 6.12 do not change the timeout of an element that exists, so a
renewal empties the set and fills it again in one transaction.
"""

import errno
import hashlib
from collections.abc import Collection, Iterable, Sequence
from typing import Final, NamedTuple

import msgspec

from faultlab_chaos.contract.wire import PodRef
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors import nftables
from faultlab_chaos.injectors.nftables import IPV4, IPV6, Family, Table
from faultlab_chaos.netlink import Message

TABLE_PREFIX: Final = "faultlab-"
_SET: Final = "sources"
_CHAIN: Final = "arrivals"
_UNLABELLED_POD: Final = PodRef(namespace="", name="", container_id="")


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
    """The name of the injection's tables, of which there is one for each address family."""
    label: Label | None
    sources: tuple[str, ...]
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

    def __init__(self, kernel: nftables.Kernel) -> None:
        self._kernel = kernel

    def tables(self) -> set[str]:
        """Returns the names of all partition tables in the namespace, whichever agent made them."""
        return set(self.read_families())

    def read_families(self) -> dict[str, frozenset[Family]]:
        """Returns the address families in which each partition table exists, by table name."""
        found: dict[str, frozenset[Family]] = {}
        for family, name in self._kernel.tables():
            if name.startswith(TABLE_PREFIX):
                found[name] = found.get(name, frozenset()) | {family}
        return found

    def read(self) -> list[InstalledPartition]:
        """Returns the installed partitions, including expired ones.

        The IPv4 and IPv6 tables of one name count as one partition, whose remaining time is that of the first
        address to expire.
        """
        cuts: dict[str, InstalledPartition] = {}
        for table, comment in sorted(self._kernel.read_set_comments(_SET).items()):
            if not table.name.startswith(TABLE_PREFIX):
                continue
            remaining_ms = self._kernel.read_elements(table, _SET)
            cut = InstalledPartition(
                table.name, _parse_label(comment), tuple(remaining_ms), min(remaining_ms.values(), default=0)
            )
            other = cuts.get(table.name)
            if other is not None:
                first_ms = min(cut.remaining_ms, other.remaining_ms)
                cut = cut._replace(sources=(*other.sources, *cut.sources), remaining_ms=first_ms)
            cuts[table.name] = cut
        return list(cuts.values())

    def cut(
        self,
        name: str,
        label: Label,
        sources: Sequence[str],
        lease_ms: int,
        *,
        existing: Collection[Family] = (),
    ) -> None:
        """Atomically installs or renews the tables that drop packets from exactly `sources` for `lease_ms`.

        `existing` lists the families in which a table of this name already exists. Raises KernelRefused, in
        which case nothing has changed.
        """
        by_family = {
            IPV4: [source for source in sources if ":" not in source],
            IPV6: [source for source in sources if ":" in source],
        }
        wanted = {Table(family, name): addresses for family, addresses in by_family.items() if addresses}
        fill: list[Message] = []
        for table, addresses in wanted.items():
            fill += [
                nftables.flush_set(table, _SET),
                nftables.add_addresses(table, _SET, addresses, lease_ms),
            ]
        before = {Table(family, name) for family in existing}
        if before == wanted.keys():
            try:
                self._kernel.commit(fill)
                return
            except KernelRefused as refused:
                if refused.code != errno.ENOENT:
                    raise  # ENOENT: somebody has deleted the table, so create it again.
        recreate: list[Message] = []
        for table in sorted(before | wanted.keys()):
            # Adding the table first lets the deletion succeed whether or not the table exists.
            recreate += [nftables.add_table(table), nftables.delete_table(table)]
        for table in wanted:
            recreate += [
                nftables.add_table(table),
                nftables.add_address_set(table, _SET, msgspec.json.encode(label)),
                nftables.add_arrival_chain(table, _CHAIN),
            ]
            if table.family == IPV6:
                recreate.append(nftables.add_neighbour_rule(table, _CHAIN))
            recreate.append(nftables.add_drop_rule(table, _CHAIN, _SET))
        self._kernel.commit([*recreate, *fill])

    def heal(self, tables: Iterable[str]) -> None:
        """Deletes the tables with these names. Ignores names that do not exist."""
        names = set(tables)
        present = sorted(table for table in self._kernel.tables() if table.name in names)
        if present:
            self._kernel.commit([nftables.delete_table(table) for table in present])


def make_pod_ref(label: Label | None, container_id: str) -> PodRef:
    """Returns a reference to the pod that is named in the metadata (`label`) of a partition's nftables table.
    Without a label, only the container id is set.
    """
    if label is None:
        return msgspec.structs.replace(_UNLABELLED_POD, container_id=container_id)
    return PodRef(namespace=label.namespace, name=label.pod, container_id=container_id)


def _parse_label(comment: bytes) -> Label | None:
    """Decodes a comment as a JSON `Label`, or returns None if the comment is something else."""
    try:
        return msgspec.json.decode(comment, type=Label)
    except (msgspec.DecodeError, UnicodeDecodeError):
        return None


def _make_owner_prefix(owner: str) -> str:
    """Returns the prefix that the names of all the owner's nftables tables share."""
    return f"{TABLE_PREFIX}{_digest(owner, 8)}-"


def _digest(text: str, length: int) -> str:
    """Returns the first `length` hexadecimal digits of the text's SHA-256 hash."""
    return hashlib.sha256(text.encode()).hexdigest()[:length]
