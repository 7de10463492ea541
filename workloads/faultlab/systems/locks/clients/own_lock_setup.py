"""Loads the user's own lock, and tries it before any fault: an error then cannot be the fault's doing."""

import os
import secrets
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

from faultlab.contract.locks import LockersConfig
from faultlab.contract.own_client import LOCK_FIELD, reword_for_field
from faultlab.load.own_client.preparation import PACKAGES, prepare
from faultlab.load.own_client.process import sanitize_text
from faultlab.load.service.errors import LocustfileError
from faultlab.load.service.own_file import locate_working_copy
from faultlab.locks.contract import Busy, Lost, Unsure
from faultlab.runtime.process import log_to_stderr
from faultlab.systems.locks.clients.own_lock import Mistake, OwnLock, OwnLocker

TRIAL_TIMEOUT_S: Final = 20.0
"""How long a trial is repeated. New servers may still lack a leader, or a name in the DNS."""
TRIAL_CALL_TIMEOUT_S: Final = 10.0
TRIAL_LEASE_S: Final = 2.0
_PAUSE_S: Final = 0.2


def set_up(config: LockersConfig, on_mistake: Callable[[str], object]) -> OwnLock | None:
    """Lays out the files of a pod's lock, installs its packages, imports it and tries it.

    Returns None if it has a mistake. `on_mistake` gets that one, and all later ones.
    """
    code = config.code
    assert code is not None, "the lock is the user's"
    data_dir = Path(config.data_dir)
    source = locate_working_copy(code, data_dir)
    # A standing comparison's pod, or a container that was killed, may start during a fault.
    needs_trial = config.record and not source.root.exists()
    try:
        prepare(code, data_dir, LOCK_FIELD)
        log_to_stderr()  # It is masked now.
        os.environ.update(code.env)
        add_import_folders(
            [str(source.file.parent), ".", *code.env.get("PYTHONPATH", "").split(":"), *PACKAGES]
        )
        lock = OwnLock(source.file, source.root, urlsplit(config.url).netloc.split(","))
        # The run's checks judge a lock that does not exclude.
        if needs_trial and try_lock(lock, TRIAL_TIMEOUT_S):
            try_renewal(lock)
    except (LocustfileError, Mistake, ValueError) as error:  # The last is a variable's name with a `=`.
        on_mistake(sanitize_text(reword_for_field(str(error), LOCK_FIELD)))
        return None
    lock.on_mistake = on_mistake
    return lock


def add_import_folders(folders: Sequence[str]) -> None:
    """Lets the user's modules and packages precede the lab's.

    The lab keeps the redis-py that it has imported, and the class gets the version that it asked for.
    """
    sys.path[:0] = [os.path.abspath(folder) for folder in folders if folder]
    if any(os.path.isdir(f"{folder}/redis") for folder in PACKAGES):
        for module in [name for name in sys.modules if name.partition(".")[0] == "redis"]:
            del sys.modules[module]


def try_lock(lock: OwnLock, timeout_s: float) -> bool:
    """Calls each method, and returns whether the lock kept a second client out.

    Raises Mistake, also if the trial keeps failing for `timeout_s`.
    """
    deadline = time.monotonic() + timeout_s
    with (
        lock.create_locker(TRIAL_CALL_TIMEOUT_S) as first,
        lock.create_locker(TRIAL_CALL_TIMEOUT_S) as second,
    ):
        while True:
            try:
                return _try_once(lock, first, second)
            except Busy:
                problem = f"acquire did not get a free lock ({lock.code.locate_method('acquire')})"
            except Unsure as error:
                problem = str(error)
            if time.monotonic() >= deadline:
                raise Mistake(f"it kept failing for {timeout_s:g} s before any fault: {problem}")
            time.sleep(_PAUSE_S)


def try_renewal(lock: OwnLock) -> None:
    """Raises Mistake if a rival gets the lock during a renewed lease. Takes less than two trial leases.

    No fault shows that, since a holder under a fault cannot renew at all.
    """
    if "renew" not in lock.code.methods:
        return
    name = f"trial-{secrets.token_hex(4)}"
    with lock.create_locker() as first, lock.create_locker() as second, suppress(Busy, Lost, Unsure):
        hold = first.acquire(name, TRIAL_LEASE_S, 0)
        time.sleep(0.7 * TRIAL_LEASE_S)
        hold = first.extend(hold, TRIAL_LEASE_S)
        # A server's clock may run a little fast, so the lease's last tenth does not count.
        until = hold.valid_until - 0.1 * TRIAL_LEASE_S
        second.acquire(name, TRIAL_LEASE_S, until - time.monotonic())
        if time.monotonic() < until:
            raise Mistake(
                "renew returned True, but another client got the lock during the new lease "
                f"({lock.code.locate_method('renew')}): let the lease last lease_s from now"
            )


def _try_once(lock: OwnLock, first: OwnLocker, second: OwnLocker) -> bool:
    """Makes one trial on a new name; see `try_lock`. Raises Busy or Unsure if it goes wrong."""
    name = f"trial-{secrets.token_hex(4)}"
    hold = first.acquire(name, TRIAL_LEASE_S, 0)
    method = "renew"
    try:
        first.extend(hold, TRIAL_LEASE_S)
        method = "release"
        first.release(hold)
    except Lost as error:
        location = lock.code.locate_method(method)
        raise Unsure(f"{method} returned False for a lock that was just acquired ({location})") from error
    name = f"{name}-contended"
    hold = first.acquire(name, TRIAL_LEASE_S, 0)
    try:
        rival_hold = second.acquire(name, TRIAL_LEASE_S, 0)
    except Busy:
        with suppress(Lost):
            first.release(hold)
        return True
    is_overlap = time.monotonic() < hold.valid_until
    with suppress(Lost):
        second.release(rival_hold)
    if not is_overlap:
        raise Unsure(
            f"acquire waited for a lock that was held ({lock.code.locate_method('acquire')}): let it make "
            "one attempt, and return False"
        )
    return False
