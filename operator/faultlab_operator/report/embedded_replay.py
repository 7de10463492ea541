"""Embeds a run's replay in the report, within a size limit."""

import base64
import gzip
from collections.abc import Sequence
from typing import Final, NamedTuple

import msgspec

from faultlab.contract.proofs import Proof
from faultlab.contract.web_ui import Change, Mark

MIN_CHANGES: Final = 100
"""The minimum number of changes in a useful replay."""


class Recording(msgspec.Struct, frozen=True):
    """The data that the page would otherwise fetch from the lab."""

    changes: tuple[Change, ...]
    """The changes of a `Replay`."""
    proofs: tuple[Proof, ...] = ()


class EmbeddedReplay(NamedTuple):
    """An encoded replay, which `web/src/report.ts` decodes."""

    text: str
    """A `Recording` as JSON, compressed with gzip and encoded in base64."""
    until_ms: int | None = None
    """The time at which the replay ends, if the rest did not fit."""


def embed_replay(changes: Sequence[Change], proofs: Sequence[Proof], limit: int) -> EmbeddedReplay | None:
    """Encodes a replay in at most `limit` characters. Returns None if too little of it would be left.

    If it is too long, details are dropped first, and then its end.
    """
    text = _pack(changes, proofs)
    if len(text) <= limit:
        return EmbeddedReplay(text)
    kept = [change for change in changes if not (isinstance(change, Mark) and change.weight == "detail")]
    text = _pack(kept, proofs)
    full_count = len(kept)
    while len(text) > limit:
        kept = kept[: len(kept) * max(0, limit) * 9 // (len(text) * 10)]
        if len(kept) < MIN_CHANGES:
            return None
        text = _pack(kept, proofs)
    return EmbeddedReplay(text, None if len(kept) == full_count else kept[-1].at_ms)


def _pack(changes: Sequence[Change], proofs: Sequence[Proof]) -> str:
    """Returns the changes and proofs as JSON, compressed with gzip and encoded in Base64."""
    document = msgspec.json.encode(Recording(tuple(changes), tuple(proofs)))
    # Without the time at which it was packed: the same run gives the same file.
    return base64.b64encode(gzip.compress(document, mtime=0)).decode()
