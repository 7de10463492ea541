"""CRC32C, the checksum of all stored and transmitted data. The CPU computes it at gigabytes per second."""

from collections.abc import Callable

import google_crc32c

crc32c: Callable[[bytes], int] = google_crc32c.value
extend_crc32c: Callable[[int, bytes], int] = google_crc32c.extend
"""Extends a running checksum, initially 0, with more bytes."""
