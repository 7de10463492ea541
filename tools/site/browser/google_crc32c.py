"""Stands in for google-crc32c, which has no wheel for WebAssembly on PyPI: CRC-32C as in RFC 3720."""

from functools import lru_cache

_POLYNOMIAL = 0x82F63B78
_ALL_BITS = 0xFFFFFFFF
_MAX_CACHED_BYTES = 1024


def _remainder(byte: int) -> int:
    for _ in range(8):
        byte = (byte >> 1) ^ (_POLYNOMIAL if byte & 1 else 0)
    return byte


_TABLE = [_remainder(byte) for byte in range(256)]


def _extend(crc: int, data: bytes) -> int:
    crc ^= _ALL_BITS
    for byte in data:
        crc = _TABLE[(crc ^ byte) & 0xFF] ^ (crc >> 8)
    return crc ^ _ALL_BITS


# A Raft member that restarts checks every group of its log again, and a click in the sandbox waits for that.
_extend_cached = lru_cache(maxsize=8192)(_extend)


def extend(crc: int, data: bytes) -> int:
    return _extend_cached(crc, bytes(data)) if len(data) <= _MAX_CACHED_BYTES else _extend(crc, data)


def value(data: bytes) -> int:
    return extend(0, data)
