"""Explains why a load stalled, and what to change: a line of the user's code, or the machine. Pure."""

from collections.abc import Sequence
from typing import Final

from faultlab.contract.load import Blocker, LoadChange
from faultlab_operator.common.formatting import format_duration, format_history_time
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge import doubts
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.steady.requests import make_printable

MAX_LINES: Final = 3
_ADVICE_BY_LIBRARY: Final = {
    "grpc": "gRPC blocks the other users: call `grpc.experimental.gevent.init_gevent()` "
    "at the top of the Locust file",
    "psycopg2": "psycopg2 blocks the other users: give it a wait callback with "
    "`psycogreen.gevent.patch_psycopg()`, or use psycopg 3",
    "MySQLdb": "mysqlclient blocks the other users: use PyMySQL",
}
_ADVICE_FOR_WAITING: Final = (
    "this call blocks the other users: use a client that works with gevent, or run the "
    "call in a thread pool, with `gevent.get_hub().threadpool.apply(function, arguments)`"
)
_ADVICE_FOR_COMPUTING: Final = (
    "this line keeps the CPU from the other users: do the work once, when the file is imported, or call "
    "`gevent.sleep(0)` between its steps, or raise `load.workers`"
)


def explain_stalls(stalls: Sequence[LoadChange]) -> list[Reason]:
    """Returns a reason for each of the source lines that blocked longest, and one if the machine caused a
    stall.
    """
    by_line: dict[tuple[str, int], Reason] = {}
    for stall in sorted(stalls, key=lambda change: -_blocked_ns(change)):
        if (blocker := stall.blocker) is not None:
            by_line.setdefault((blocker.file, blocker.line), _make_blocked_reason(stall, blocker))
    reasons = list(by_line.values())[:MAX_LINES]
    if (starved := next(filter(_is_caused_by_machine, stalls), None)) is not None:
        length = format_duration(starved.lasted_ns)
        time = format_history_time(starved.time_ns)
        reasons.append(doubts.LOAD_STOOD_STILL.make_reason(length=length, time=time))
    return reasons


def _blocked_ns(stall: LoadChange) -> int:
    """Returns how long the user's code blocked the load, or 0 if the stall has no known blocker."""
    return 0 if stall.blocker is None else stall.blocker.blocked_ns


def _is_caused_by_machine(stall: LoadChange) -> bool:
    """Returns whether most of the stall, and at least a second, was not caused by the user's code."""
    if stall.blocker is not None and stall.blocker.repeated:
        return False
    return stall.lasted_ns - _blocked_ns(stall) >= max(NS_PER_S, _blocked_ns(stall))


def _make_blocked_reason(stall: LoadChange, blocker: Blocker) -> Reason:
    """Returns the doubt that names the line of code that blocked the load, with advice on fixing it."""
    length = format_duration(blocker.blocked_ns)
    time = format_history_time(stall.time_ns)
    how_long = f"for {length} at {time}"
    if blocker.repeated:
        how_long = f"again and again, for {length} of the {format_duration(stall.lasted_ns)} from {time} on"
    return doubts.LOAD_BLOCKED.make_reason(
        place=f"{make_printable(blocker.file)}, line {blocker.line}",
        how_long=how_long,
        advice=_ADVICE_FOR_COMPUTING
        if blocker.computed
        else _ADVICE_BY_LIBRARY.get(blocker.library, _ADVICE_FOR_WAITING),
    )
