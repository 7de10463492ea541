"""Tells whether the disk of a world's home is full."""

import errno
import tempfile
from pathlib import Path

_PROBE_BYTES = 64 * 1024
"""About what the registry's database writes to store one object."""


def describe_full_disk(home: Path) -> str:
    """Returns a message if a write to the home fails for lack of space, and otherwise "".

    The free space that the file system reports would miss quotas, and the blocks that only root may use.
    """
    try:
        with tempfile.TemporaryFile(dir=home) as probe:
            probe.write(bytes(_PROBE_BYTES))
    except OSError as error:
        if error.errno in (errno.ENOSPC, errno.EDQUOT):
            return f"the disk of {home} is full: free some space"
    return ""
