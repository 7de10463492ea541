"""Measures the share of requests refused for lack of capacity. Pure."""

from typing import Final

from faultlab.contract.summary import Damage, Figure
from faultlab.history.table import (
    select_started_between,
)
from faultlab.history.totals import compute_totals
from faultlab_operator.common.formatting import format_percent
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.systems.checks import Measurement
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.damage import sample_onsets
from faultlab_operator.systems.sharding.heat import WINDOW_S

NO_CAPACITY: Final = "BUSY"


def measure_refused_share(run: SystemRun) -> Measurement:
    """Measures the share of operations in the load's last seconds that were refused for lack of capacity.

    The load ends with its last write, so the final reads do not count.
    """
    last = compute_totals(run.operations).last_write_ns
    if last is None:
        return Measurement(None, "the load wrote nothing, so its end time is unknown")
    load = list(select_started_between(run.operations, last - WINDOW_S * NS_PER_S + 1, last + 1))
    busy = [operation.start for operation in load if (operation.error or "").startswith(NO_CAPACITY)]
    share = len(busy) / len(load)
    clause = "operations were refused for lack of capacity"
    return Measurement(
        share,
        f"in the last {WINDOW_S} s {len(busy):,} of {len(load):,} {clause}",
        Damage(share, "share", f"in the end {format_percent(share)} of {clause}", sample_onsets(busy)),
        (Figure("refusedInTheEnd", "Refused for lack of capacity in the end", share, "share", harm=True),),
    )
