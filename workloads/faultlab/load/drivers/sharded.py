"""A sharded store: each node speaks the protocol of the lab's own store for all keys, without sessions.

An unknown outcome of a write stays unknown. A command that a shard refused because it has moved, or has no
leader at that time, certainly did not happen and is sent again. The store's real clients do the same, and the
load should see what they see. A command refused for lack of capacity (`-BUSY`) is not sent again: it would be
offered twice, and nobody could tell how much of the load was served.
"""

from typing import Final

from faultlab.load.drivers import faultlab
from faultlab.load.drivers.contract import Driver

DRIVER: Final = Driver(
    ("read", "write", "cas", "delete", "append", "incr"),
    faultlab.DRIVER.connect,
    transient_errors=("MOVED", "NOTLEADER", "TRYAGAIN"),
)
