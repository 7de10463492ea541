"""Memory that a member shares with its node's agent, which finds it by name in /proc."""

import mmap
from typing import Final

from faultlab.linux_calls import memfd_create

PAGE_BYTES: Final = 4096


def create_shared_page(name: str) -> mmap.mmap | bytearray:
    """Returns a page of zeros in a memfd with this name, or in private memory if there are no memfds."""
    try:
        with open(memfd_create(name), "r+b") as page:
            page.truncate(PAGE_BYTES)
            return mmap.mmap(page.fileno(), PAGE_BYTES)
    except OSError:  # Not Linux, so there is no agent either.
        return bytearray(PAGE_BYTES)
