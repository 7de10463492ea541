"""The switch by which a node's agent makes this member lie. No port leads to it.

The member offers a page of memory, a memfd, which the agent (`faultlab_chaos.injectors.lie.page`) opens
through /proc. An order ends at a time on the kernel's tick counter, which no clock fault moves, so a lie
ends without the agent.
"""

import json
import os
import struct
from collections.abc import Iterable
from typing import Final, NamedTuple

from faultlab.runtime.shared_page import PAGE_BYTES, create_shared_page

_NUMBER: Final = struct.Struct("=Q")
_UNTIL_MS, _LIE_COUNT, _LYING, _OFFERED, _ORDER = 0, 8, 16, 64, 256
"""Offsets in the page. The agent writes the first and the last, and the member writes the others."""


class Lie(NamedTuple):
    """An order to lie."""

    kind: str
    liars: tuple[str, ...]
    """All members with this order, so that their lies can agree."""


def forge_value(value: bytes) -> bytes:
    """Returns the value that liars report instead of `value`."""
    return b"forged-" + value


class LieSwitch:
    """Reads the agent's orders."""

    def __init__(self, offered: Iterable[str] = ()) -> None:
        """`offered` names the lies that this member can tell.

        Without any, no page is shared with the agent.
        """
        self._offered = tuple(offered)
        self._page = create_shared_page("faultlab-lies") if self._offered else bytearray(PAGE_BYTES)
        names = ",".join(self._offered).encode()
        self._page[_OFFERED : _OFFERED + len(names)] = names

    def current(self) -> Lie | None:
        """Returns the order to lie that is in force, or None if there is none or it has expired.

        Also lets the agent know whether there is one.
        """
        (until_ms,) = _NUMBER.unpack_from(self._page, _UNTIL_MS)
        lie = self._read_order() if until_ms and os.times().elapsed * 1000 < until_ms else None
        self._page[_LYING] = lie is not None
        return lie

    def count_lie(self) -> None:
        """Counts a message that was forged or withheld."""
        _NUMBER.pack_into(self._page, _LIE_COUNT, _NUMBER.unpack_from(self._page, _LIE_COUNT)[0] + 1)

    def _read_order(self) -> Lie | None:
        """Returns the order in the page, or None if it is incomplete or names a lie that is not offered."""
        try:
            order = json.loads(self._page[_ORDER:].partition(b"\0")[0])
            return Lie(order["lie"], tuple(order["liars"])) if order["lie"] in self._offered else None
        except ValueError, KeyError:  # It is being written.
            return None
