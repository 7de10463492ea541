"""Format versions announced in the peer handshake, so that no node writes what another cannot read.

Nodes of the first release announce nothing, which counts as 0.
"""

from collections.abc import Callable, Iterable

NODE_VERSION = 3
"""The format version of this node.

Version 1 added `Step.CHUNK` and `ShardMap.replacements`, version 2 read leases and the steps of counters,
and version 3 `Node.location`.
"""


def check_versions(nodes: Iterable[str], version_of: Callable[[str], int | None], needed: int) -> str | None:
    """Returns why the features of version `needed` cannot be used with these nodes, or None if they can.

    `version_of(node)` returns None for a node that this process has never been connected to.
    """
    for node in nodes:
        version = version_of(node)
        if version is None:
            return f"{node} cannot be reached, so its version is unknown"
        if version < needed:
            return f"{node} runs an older version"
    return None
