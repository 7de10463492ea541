"""Measures the share of requests refused for lack of capacity. Pure."""

from typing import Final

from faultlab.contract.summary import Damage, Figure
from faultlab.history.table import (
    select_started_between,
)
from faultlab_operator.common.formatting import format_percent
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.systems.checks import Measurement
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.damage import sample_onsets
from faultlab_operator.systems.sharding.heat import WINDOW_S, find_end_ns

NO_CAPACITY: Final = "BUSY"


def measure_refused_share(run: SystemRun) -> Measurement:
    """Measures the share of operations in the load's last seconds that were refused for lack of capacity.

    The final reads do not count.
    """
    last = find_end_ns(run)
    if last is None:
        return Measurement(None, "the load wrote nothing, so its end time is unknown")
    load = list(select_started_between(run.operations, last - WINDOW_S * NS_PER_S + 1, last + 1))
    if not load:
        return Measurement(None, f"no operation began in the last {WINDOW_S} s")
    busy = [operation.start for operation in load if (operation.error or "").startswith(NO_CAPACITY)]
    share = len(busy) / len(load)
    clause = "operations were refused for lack of capacity"
    when = run.ending.phrase
    figure = f"refused.{run.ending.phase}" if run.ending.phase else "refusedInTheEnd"
    return Measurement(
        share,
        f"in the last {WINDOW_S} s {len(busy):,} of {len(load):,} {clause}",
        Damage(share, "share", f"{when} {format_percent(share)} of {clause}", sample_onsets(busy)),
        (Figure(figure, f"Refused for lack of capacity {when}", share, "share", harm=True),),
    )
