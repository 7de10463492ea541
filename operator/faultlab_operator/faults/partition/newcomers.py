"""Puts the members that join a system during a partition on one side of it. Does no I/O.

Otherwise a new member would reach both sides, and could carry messages across the cut. It takes the largest
side that is not cut off, so the fault never cuts off more members than it was allowed to.
"""

from faultlab_operator.common.edges import SourcesByTarget
from faultlab_operator.faults.contract import Scope
from faultlab_operator.faults.edge_matrix import MAX_PODS
from faultlab_operator.faults.partition.resource import NetworkPartition
from faultlab_operator.faults.partition.selection import Selection, record_selection


def admit_newcomers(partition: NetworkPartition, scope: Scope) -> list[str]:
    """Cuts each new member off from the same pods as the other members of its side, and names it in the
    status. It stays uncut if no member is on a side that is not cut off.

    Returns all members that have joined if there is a new one, and otherwise none.
    """
    status = partition.status
    known = status.present
    newcomers = [name for name in scope.members if name not in known][: MAX_PODS - len(known)]
    if not (newcomers and known):  # Without a record of the members, nobody is known to be new.
        return []
    for newcomer in newcomers:
        unheard = dict(status.unheard)
        side = _find_largest_side([name for name in known if name not in status.cut_off], unheard)
        for target, sources in status.unheard.items():
            if side and side[0] in sources:
                unheard[target] = sources | {newcomer}
            if side and side[0] == target:
                unheard[newcomer] = sources
        record_selection(partition, scope, Selection(tuple(status.cut_off), unheard, scope.leader))
    status.joined = [*status.joined, *newcomers]
    return status.joined


def _find_largest_side(members: list[str], unheard: SourcesByTarget) -> list[str]:
    """Returns the largest group of the members that are cut off from the same pods; empty without members.

    Of two equally large groups, the one with more cut links is chosen, so a bridge stays the only one.
    """
    sides: dict[tuple[frozenset[str], ...], list[str]] = {}
    for name in members:
        unreached = frozenset(target for target, sources in unheard.items() if name in sources)
        sides.setdefault((unheard.get(name, frozenset()), unreached), []).append(name)
    ranked = sorted(sides, key=lambda cut: (len(sides[cut]), sum(map(len, cut))), reverse=True)
    return sides[ranked[0]] if ranked else []
