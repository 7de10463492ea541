"""Shows the holder of each lock in the web UI. Pure."""

from collections.abc import Mapping
from typing import Final

from faultlab.contract.locks import HOLDERS, LEASES, parse_tenure_owner
from faultlab.contract.run import MemberView
from faultlab.contract.web_ui import Hold, Holds
from faultlab.contract.web_ui.drawing import Drawing

DRAWING: Final = Drawing(
    picture="locks",
    layout="rows",
    help=(
        "Only one client at a time may hold a lock. Each row is one way to build such a lock. The "
        "client named holder is the one that faults aim at, and the other clients compete with it.",
        "A lock is a lease: it runs out unless its holder renews it. A holder that stalls past its lease may "
        "still write, after another client has taken the lock. No lock can prevent this late write.",
        "A fencing token is a number that grows with each holder. The storage refuses a write whose token "
        "is lower than one that it has seen. Without a token, it has to accept the late write.",
        "Two holders at once, each with a valid lease, is a failure of the lock itself. The guard, which "
        "stands for the storage, reports both kinds of failure.",
    ),
)


def build_holder_views(system: str, at_ms: int, views: Mapping[str, MemberView]) -> tuple[Holds, ...]:
    """Returns the current holders of the locks, as the guard reports them.

    The clients' own statuses are not used. Clients are polled one by one, so they can show two holders where
    a lock merely changed hands, and a paused client's last status outlives its lease.
    """
    holders: list[Hold] = []
    for view in views.values():
        if not view.reachable:
            continue
        for lock, lock_state in getattr(view.status, "shows", {}).items():
            for name, token in lock_state.get(HOLDERS, {}).items():
                lease = lock_state.get(LEASES, {}).get(name)
                holders.append(Hold(lock, *parse_tenure_owner(name), token, lease))
    return (Holds(at_ms, system, tuple(holders)),)
