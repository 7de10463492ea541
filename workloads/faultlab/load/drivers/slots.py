"""The slots into which Redis Cluster divides its keys."""

from binascii import crc_hqx
from typing import Final

SLOTS: Final = 16_384


def slot_of(key: str) -> int:
    """Returns the key's slot, which is that of its hash tag if it has one."""
    tag, closed, _ = key.partition("{")[2].partition("}")
    return crc_hqx((tag if tag and closed else key).encode(), 0) % SLOTS
