"""The routing of a Redis Cluster client that fetches the slot map once and never refreshes it."""

from contextlib import closing, suppress

from faultlab.contract.load import LoadConfig
from faultlab.contract.member import PeerAddress
from faultlab.load.drivers.contract import ClientError, Connect, NotSent
from faultlab.load.drivers.slots import slot_of


class FixedSlotMap:
    """One client's slot map, which is fetched on first use."""

    def __init__(self, config: LoadConfig, connect: Connect) -> None:
        self._config = config
        self._connect = connect
        self._ranges: list[tuple[int, int, PeerAddress]] = []
        self._problem = "no reply"

    def owner(self, key: str, home: PeerAddress) -> PeerAddress:
        """Returns the node that had the key in the first map, which is fetched from `home` if there is none
        yet. Raises NotSent while no map covers the key.
        """
        if not self._ranges:
            with suppress(ClientError):
                self._fetch(home)
        slot = slot_of(key)
        for first, last, node in self._ranges:
            if first <= slot <= last:
                return node
        raise NotSent(f"no slot map from {home.name}: {self._problem}")

    def _fetch(self, home: PeerAddress) -> None:
        """Stores the slot ranges from the home member's `CLUSTER SLOTS`, or its error as the problem."""
        timeout_s = self._config.operation_timeout_ms / 1000
        with closing(self._connect(home, timeout_s)) as connection:
            reply = connection.request(("CLUSTER", "SLOTS"), timeout_s).value
        if not isinstance(reply, list):
            self._problem = str(reply)
            return
        names = {member.host: member.name for member in self._config.members}
        for first, last, leader, *_ in reply:
            host, port = leader[0].decode(), leader[1]
            self._ranges.append((first, last, PeerAddress(names.get(host, host), host, port)))
