"""A running hash of the log that can be resumed from a snapshot.

    h(i) = H(h(i - 1), index, term and data of entry i)

Entries are hashed in blocks of BLOCK_ENTRIES, because one hash over many entries is cheaper than many hashes.
The pending entries are folded into h at each index that is a multiple of BLOCK_ENTRIES. Long data is replaced
by its own hash, so that the pending data stays below BLOCK_ENTRIES * LONG_BYTES.
"""

import hashlib
import struct
from collections.abc import Sequence

import msgspec

BLOCK_ENTRIES = 64
"""The number of entries hashed together. Must be a power of two."""
LONG_BYTES = 1024
_DIGEST_BYTES = 16
_POSITION = struct.Struct("<16sQI")
_TERM = struct.Struct("<QQ")

_blake2b = hashlib.blake2b


class DigestState(msgspec.Struct, frozen=True, array_like=True):
    """The state from which a `LogDigest` can resume."""

    folded: bytes
    terms: list[tuple[int, int]]
    pending: list[bytes]


EMPTY_DIGEST_STATE = DigestState(bytes(_DIGEST_BYTES), [], [])
"""The digest state of an empty log."""


class LogDigest:
    """The running hash over all entries applied so far."""

    __slots__ = ("_folded", "_index", "_pending", "_term", "_terms")

    def __init__(self, index: int = 0, term: int = 0, state: DigestState = EMPTY_DIGEST_STATE) -> None:
        """Continues after the entry at `index`, whose term was `term`."""
        self._index = index
        self._term = term
        self._folded = state.folded
        self._terms = list(state.terms)
        """The (index, term) of each entry in this block whose term differs from the previous entry's."""
        self._pending = list(state.pending)

    def add(self, index: int, term: int, data: bytes) -> None:
        """Adds the next entry of the log to the hash."""
        if term != self._term:
            self._terms.append((index, term))
            self._term = term
        self._index = index
        self._pending.append(data if len(data) < LONG_BYTES else _blake2b(data).digest() + b"long")
        if not index & BLOCK_ENTRIES - 1:
            self._folded = self._fold()
            self._pending = []
            self._terms = []

    def state(self) -> DigestState:
        """Returns a state to resume from, unaffected by later entries."""
        return DigestState(self._folded, self._terms.copy(), self._pending.copy())

    def hex(self) -> str:
        """Returns the hash over all entries so far, in hexadecimal."""
        return (self._fold() if self._pending else self._folded).hex()

    def _fold(self) -> bytes:
        """Returns the hash of the previous digest and the pending entries, without changing any state."""
        pending = self._pending
        terms = self._terms
        return _blake2b(
            b"".join(
                [
                    _POSITION.pack(self._folded, self._index, len(terms)),
                    *[_TERM.pack(index, term) for index, term in terms],
                    _pack_lengths(pending),
                    *pending,
                ]
            ),
            digest_size=_DIGEST_BYTES,
        ).digest()


def _pack_lengths(texts: Sequence[bytes]) -> bytes:
    """Returns the lengths of the texts as consecutive little-endian 32-bit integers."""
    return struct.pack(f"<{len(texts)}I", *map(len, texts))
