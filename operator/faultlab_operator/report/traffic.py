"""Makes the tables that show each pod's traffic, for the report and the terminal. Pure."""

from collections.abc import Iterator
from typing import Final

from faultlab.contract.pod_traffic import FaultTraffic, PodTraffic
from faultlab.contract.run import TableRecord, VerdictDocument
from faultlab_operator.common.formatting import percent
from faultlab_operator.common.workloads import MAX_NAMED

MOST_TABLES: Final = 8
"""verdict.json has the figures of all faults."""
_HEADS: Final = ("pod", "share", "work before", "work during", "unclear", "chatter")


def traffic_tables(verdict: VerdictDocument) -> Iterator[TableRecord]:
    """One for each fault. That of a store is folded unless it explains a doubt: all its members are busy."""
    measured = [each for each in verdict.traffic if each.pods]
    measured.sort(key=lambda each: each.met == "work")
    for index, each in enumerate(measured[:MOST_TABLES]):
        title = (
            "Traffic, in messages" if len(verdict.faults) == 1 else f"Traffic and {each.fault}, in messages"
        )
        matters = verdict.service is not None or each.met in ("nothing", "startUp", "unclear")
        folded = index > 0 or not matters or len(each.pods) > MAX_NAMED
        yield TableRecord(title, _HEADS, tuple(_row(pod, each) for pod in each.pods), folded)


def _row(pod: PodTraffic, traffic: FaultTraffic) -> tuple[str, ...]:
    mark = "on its links" if traffic.on_links else "target"
    name = f"{pod.pod} ({mark})" if pod.is_target else pod.pod
    share = "none" if pod.share is None else f"{percent(pod.share)} of {pod.group}"
    counts = (pod.work_before, pod.work_during, pod.unclear, pod.chatter)
    return (name, share, *(f"{count:,}" for count in counts))
