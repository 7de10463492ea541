"""Makes the tables that show each pod's traffic, for the report and the terminal. Pure."""

from collections.abc import Iterator
from typing import Final

from faultlab.contract.pod_traffic import FaultTraffic, PodTraffic
from faultlab.contract.run import TableRecord, VerdictDocument
from faultlab_operator.common.formatting import format_percent
from faultlab_operator.common.workloads import MAX_NAMED

MAX_TABLES: Final = 8
"""The limit on tables. verdict.json has the figures of all faults."""
_HEADS: Final = ("pod", "share", "work before", "work during", "unclear", "background")


def build_traffic_tables(verdict: VerdictDocument) -> Iterator[TableRecord]:
    """Yields a table of the pods' traffic for each fault.

    A store's table is folded unless it explains a doubt, because all members of a store are busy.
    """
    measured = [traffic for traffic in verdict.traffic if traffic.pods]
    measured.sort(key=lambda traffic: traffic.met == "work")
    for index, traffic in enumerate(measured[:MAX_TABLES]):
        title = (
            "Traffic, in messages"
            if len(verdict.faults) == 1
            else f"Traffic and {traffic.fault}, in messages"
        )
        matters = verdict.service is not None or traffic.met in ("nothing", "startUp", "unclear")
        folded = index > 0 or not matters or len(traffic.pods) > MAX_NAMED
        yield TableRecord(title, _HEADS, tuple(_build_row(pod, traffic) for pod in traffic.pods), folded)


def _build_row(pod: PodTraffic, traffic: FaultTraffic) -> tuple[str, ...]:
    """Returns a pod's cells: its name, marked if it was hit, its share of its group, and its counts."""
    mark = "on its links" if traffic.on_links else "target"
    name = f"{pod.pod} ({mark})" if pod.is_target else pod.pod
    share = "none" if pod.share is None else f"{format_percent(pod.share)} of {pod.group}"
    counts = (pod.work_before, pod.work_during, pod.unclear, pod.chatter)
    return (name, share, *(f"{count:,}" for count in counts))
