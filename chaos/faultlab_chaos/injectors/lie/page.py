"""The agent's side of a member's lie switch; the member's side is `faultlab.runtime.lies`."""

import os
import struct
from contextlib import suppress
from typing import Final

from faultlab_chaos.tracing.processes import iter_descriptors, read_process_tree

NAME: Final = "faultlab-lies"
PAGE_BYTES: Final = 4096
UNTIL_MS, LIE_COUNT, LYING, OFFERED, ORDER = 0, 8, 16, 64, 256
"""The offsets of the page's fields. The agent writes UNTIL_MS and ORDER, and the member writes the others."""
_LINK: Final = f"/memfd:{NAME} (deleted)"
_NUMBER: Final = struct.Struct("=Q")


def now_ms() -> int:
    """Reads the kernel's tick counter, which is the same in every container and under any clock fault."""
    return round(os.times().elapsed * 1000)


class Page:
    """The memory page that one member shares with the agent."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor

    @classmethod
    def open_for_process(cls, pid: int) -> Page | None:
        """Opens the page of a process or of one of its descendants, if there is one."""
        for descendant in read_process_tree(pid):
            for number, target in iter_descriptors(descendant):
                path = f"/proc/{descendant}/fd/{number}"
                with suppress(OSError):
                    if target == _LINK and (descriptor := _open_if_page(path)) is not None:
                        return cls(descriptor)
        return None

    @property
    def offered(self) -> list[str]:
        """The names of the lies that the member knows."""
        return self._read(OFFERED, ORDER - OFFERED).partition(b"\0")[0].decode(errors="replace").split(",")

    @property
    def remaining_ms(self) -> int:
        """The time left on the lease of the order to lie, or 0 if no order is in force."""
        return max(0, self._read_number(UNTIL_MS) - now_ms())

    @property
    def lie_count(self) -> int:
        """The number of messages that the member has forged or withheld since it started."""
        return self._read_number(LIE_COUNT)

    @property
    def is_lying(self) -> bool:
        """Whether the member found an order when it last checked."""
        return self._read(LYING, 1) != b"\0"

    def write_order(self, order: bytes, lease_ms: int) -> None:
        """Writes the order into the shared page, and sets its expiry to `lease_ms` from now.

        Raises OSError.
        """
        os.pwrite(self._descriptor, order + b"\0", ORDER)
        os.pwrite(self._descriptor, _NUMBER.pack(now_ms() + lease_ms), UNTIL_MS)

    def revoke(self) -> None:
        """Ends the current order at once, by setting its deadline to zero."""
        with suppress(OSError):  # Then the lease ends it.
            os.pwrite(self._descriptor, _NUMBER.pack(0), UNTIL_MS)

    def close(self) -> None:
        os.close(self._descriptor)

    def _read_number(self, offset: int) -> int:
        """Returns the integer that is stored at `offset` in the page."""
        return int(_NUMBER.unpack(self._read(offset, _NUMBER.size))[0])

    def _read(self, offset: int, size: int) -> bytes:
        """Returns `size` bytes of the page from `offset`, padded with zeros past the end."""
        return os.pread(self._descriptor, size, offset).ljust(size, b"\0")


def _open_if_page(link: str) -> int | None:
    """Opens the file behind a /proc descriptor link, or returns None if it is not a lie page.

    Pins the file before checking it, because the pod can replace its descriptor meanwhile.
    """
    pinned = os.open(link, os.O_PATH)
    try:
        pinned_path = f"/proc/self/fd/{pinned}"
        return os.open(pinned_path, os.O_RDWR | os.O_NONBLOCK) if os.readlink(pinned_path) == _LINK else None
    finally:
        os.close(pinned)
