"""Corrupts synced data as a disk can: flipped bits, lost writes and misdirected writes.

Lost and misdirected writes are simulated on old writes, as they would be found at the next start. The bytes
of a log's last write are never damaged. No log can tell a disk that lost its very last acknowledged write
from a disk that never got that write (docs/contributing/raft-storage.md).
"""

from itertools import chain
from pathlib import Path
from random import Random

from faultlab.sim.hardware.files import SECTOR_BYTES, Inode, SimFiles


def damage(files: SimFiles, directory: Path, kind: str, share: float, rng: Random) -> bool:
    """Damages one file below `directory`, chosen by `share` in [0, 1); returns False if none can
    be damaged."""
    candidates = [
        (inode, old_writes)
        for name, inode in files.list_damageable(directory)
        if (old_writes := _list_provably_synced_writes(name, inode))
    ]
    if not candidates:
        return False
    inode, old_writes = candidates[int(share * len(candidates))]
    offset, length = rng.choice(old_writes)
    start = offset + rng.randrange(length)
    stop = min(offset + length, start + SECTOR_BYTES)
    if kind == "flip":
        _overwrite(inode, start, bytes([inode.durable[start] ^ (1 << rng.randrange(8))]))
    elif kind == "lost":
        _overwrite(inode, start, bytes(stop - start))
    else:
        source, size = rng.choice(old_writes)
        _overwrite(inode, start, bytes(inode.durable[source : source + min(size, stop - start)]))
    return True


def _list_provably_synced_writes(name: str, inode: Inode) -> list[tuple[int, int]]:
    """Returns (offset, length) of the writes that the file's reader can tell were synced.

    For a snapshot these are all writes, because it is renamed only after its sync. For a log they are the
    parts that lie before the last sync's first byte. An earlier write can reach further: recovery writes the
    last group a second time, and zeros are written where later groups go.
    """
    writes = list(chain.from_iterable(inode.synced_writes))
    if name.endswith(".snap"):
        return writes
    end = min(offset for offset, _ in inode.synced_writes[-1])
    return [(offset, min(length, end - offset)) for offset, length in writes if offset < end]


def _overwrite(inode: Inode, offset: int, data: bytes) -> None:
    """Replaces a file's durable and cached bytes at `offset`, unless they end past the durable part."""
    end = offset + len(data)
    if end <= len(inode.durable):
        inode.durable[offset:end] = data
        inode.data[offset:end] = data
