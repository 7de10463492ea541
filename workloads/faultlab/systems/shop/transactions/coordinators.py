"""How the orders service finds a coordinator, when there is no broker between them."""

from itertools import count

from faultlab.runtime.hosted.protocol import Message

from ..member import Member


class Alive(Message):
    """A coordinator's heartbeat."""


class NoCoordinator(Exception):
    """No coordinator is alive, so nothing was begun."""


async def send_heartbeats(member: Member) -> None:
    """Sends a coordinator's heartbeats to the orders service, five times in each poll interval, for ever."""
    while True:
        member.send(member.group["orders"], Alive)
        await member.tasks.sleep(member.settings.poll_ms // 5)


class Coordinators:
    """Takes turns among the coordinators that were heard recently."""

    def __init__(self, member: Member) -> None:
        self._member = member
        self._heard_ms: dict[str, int] = {}
        self._turns = count()
        member.on(Alive, self._on_heartbeat)

    def _on_heartbeat(self, alive: Alive) -> None:
        """Records the time at which the sending coordinator was last heard."""
        self._heard_ms[alive.sender] = self._member.tasks.now_ms

    def choose(self) -> str:
        """Returns the next in turn of the coordinators that were heard within the last poll interval.

        Raises NoCoordinator if there is none.
        """
        since_ms = self._member.tasks.now_ms - self._member.settings.poll_ms
        alive = sorted(name for name, heard_ms in self._heard_ms.items() if heard_ms >= since_ms)
        if not alive:
            raise NoCoordinator
        return alive[next(self._turns) % len(alive)]
