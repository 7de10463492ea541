"""Distributed locks behind one interface: who holds a name, until when, and with which fencing token.

    from faultlab.locks import locker

    with locker("redis://127.0.0.1:6379", lease_s=10) as client:
        hold = client.acquire("nightly-report", lease_s=10, wait_s=5)
        try:
            print("only one client at a time gets here")
        finally:
            client.release(hold)

`contract.py` defines a lock's guarantees and their limits. The other modules implement them, and `locker`
creates the implementation that a URL names.
"""

from faultlab.locks.backends import SCHEMES, locker
from faultlab.locks.contract import Busy, Hold, Locker, LockError, Lost, Unsure

__all__ = ["SCHEMES", "Busy", "Hold", "LockError", "Locker", "Lost", "Unsure", "locker"]
