"""The facts that a real run of a ShardedStore adds to a lesson."""

from itertools import pairwise
from typing import Final

from faultlab.contract.facts import facts_of, with_facts
from faultlab.contract.facts.sharding import LoadSample
from faultlab_course.facts.stores import compute_load_facts, compute_request_facts
from faultlab_course.real_runs.teaching import FinishedRun, Teaching
from faultlab_course.run import Value

_LAST_SNAPSHOTS: Final = 3
"""The load is judged by its last seconds, when a mitigation has taken effect."""
_FIGURE_BY_FACT: Final = {"keys_moved": "keysMoved", "keys_moved_by_modulo": "keysMovedByModulo"}


def _compute_facts(run: FinishedRun) -> dict[str, Value]:
    """Returns a lesson's facts about the requests, the final load distribution and the directory's elections,
    plus some of the judge's shares as percentages.
    """
    load_end_ns = _find_load_end_ns(run)
    snapshots: list[LoadSample] = []
    directory_leaders: list[str | None] = []
    for event in run.events:
        # Only the directory's leader reports the load.
        if snapshot := facts_of(event, LoadSample):
            directory_leaders.append(event.subject)
            if (event.time_ns or 0) <= load_end_ns:
                snapshots.append(snapshot)
    # The final read is the lab's own, and also asks nodes that have left.
    requests = [operation for operation in run.operations if operation.start <= load_end_ns] or run.operations
    facts = compute_request_facts(requests) | compute_load_facts(snapshots[-_LAST_SNAPSHOTS:])
    facts["directory_elections"] = sum(earlier != later for earlier, later in pairwise(directory_leaders))
    for fact, figure in _FIGURE_BY_FACT.items():
        if (share := run.get_figure(figure)) is not None:
            facts[fact] = round(100 * share, 1)
    return facts


def _get_caption(run: FinishedRun, member: str, at_ns: int) -> str:
    """Returns a node's share of the load, as text, in the last second that had any load."""
    until_ns = min(at_ns, _find_load_end_ns(run))
    for event, snapshot in with_facts(reversed(run.events), LoadSample):
        if (event.time_ns or 0) <= until_ns and (total := sum(snapshot.nodes.values())):
            return f"{100 * snapshot.nodes.get(member, 0) / total:.0f} % of load"
    return ""


def _find_load_end_ns(run: FinishedRun) -> int:
    """Returns the start of the last write. The final read follows it, and reads every key just once."""
    return max((operation.start for operation in run.operations if operation.is_write), default=0)


# A node's role is the one that it has in the directory.
TEACHING = Teaching(facts=_compute_facts, caption=_get_caption, roles={"leader": "directory", "follower": ""})
