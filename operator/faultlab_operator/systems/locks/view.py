"""Shows the holder of each lock on the lab's page. Pure."""

from collections.abc import Mapping

from faultlab.contract.locks import HOLDERS, owner_of
from faultlab.contract.observatory import Hold, Holds
from faultlab.contract.run import MemberView


def holds(system: str, at_ms: int, views: Mapping[str, MemberView]) -> tuple[Holds, ...]:
    """Returns the current holds that the guard reports. Clients are polled one by one, so their answers can
    show two holders where a lock merely changed hands, and a paused client's last answer outlives its
    lease."""
    found = [
        Hold(lock, *owner_of(name), token)
        for view in views.values()
        if view.reachable
        for lock, seen in getattr(view.status, "shows", {}).items()
        for name, token in seen.get(HOLDERS, {}).items()
    ]
    return (Holds(at_ms, system, tuple(found)),)
