"""Numbers the secrets in requests' names consistently across all processes of a load.

With one placeholder for all, endpoints would merge, which could hide one that always fails.
"""

import fcntl
import hashlib
import os
import sys
import tempfile
from typing import BinaryIO, Final

from faultlab.linux_calls import memfd_create
from faultlab.masking.masker import PLACEHOLDER, PlaceholderNumbering

MAX_NUMBERED: Final = 10_000
"""Further secrets share one placeholder. The judge tells far fewer endpoints apart."""
_DIGEST_BYTES: Final = 8
_RECORD_BYTES: Final = 2 * _DIGEST_BYTES


def _open_anonymous_file() -> BinaryIO:
    """Returns an unbuffered file without a name, which on Linux exists only in memory."""
    if sys.platform == "linux":  # A pod may have no folder that it can write to.
        return open(memfd_create("numbering"), "r+b", buffering=0)
    return tempfile.TemporaryFile(buffering=0)


class SharedNumbering:
    """A `PlaceholderNumbering` that is shared with the processes which are forked after it was made.

    Each process appends what is new to it to one file in memory. All read that file in the same order, so
    they need no lock.
    """

    def __init__(self) -> None:
        self._file = _open_anonymous_file()
        fcntl.fcntl(self._file, fcntl.F_SETFL, os.O_APPEND)
        self._read_bytes = 0
        self._numbering = PlaceholderNumbering()
        self._placeholders: dict[bytes, str] = {}

    def __del__(self) -> None:
        self._file.close()

    def placeholder(self, before: str, secret: str) -> str:
        """Returns the placeholder for a secret that follows this text, numbering a new secret through the
        shared file. Beyond `MAX_NUMBERED`, new secrets share one placeholder that ends in `~others`.
        """
        record = _digest(before) + _digest(secret)
        if record not in self._placeholders and len(self._placeholders) < MAX_NUMBERED:
            self._file.write(record)
            self._catch_up()
        return self._placeholders.get(record, f"{PLACEHOLDER}~others")

    def _catch_up(self) -> None:
        """Reads the new records of the shared file, and assigns their placeholders in the file's order."""
        size = os.fstat(self._file.fileno()).st_size
        records = os.pread(self._file.fileno(), size - self._read_bytes, self._read_bytes)
        for start in range(0, len(records) - _RECORD_BYTES + 1, _RECORD_BYTES):
            record = records[start : start + _RECORD_BYTES]
            self._read_bytes += _RECORD_BYTES
            if len(self._placeholders) < MAX_NUMBERED:
                before = record[:_DIGEST_BYTES].hex()
                secret = record[_DIGEST_BYTES:].hex()
                self._placeholders[record] = self._numbering.get_placeholder(before, secret)


def _digest(text: str) -> bytes:
    """Returns the text's BLAKE2b hash of `_DIGEST_BYTES` bytes."""
    return hashlib.blake2b(text.encode(errors="surrogatepass"), digest_size=_DIGEST_BYTES).digest()
