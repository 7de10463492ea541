"""How long a client of Redlock waits after a failed attempt. Pure.

The delay is random, so that clients that split the servers' votes do not collide again. It must also be much
longer than an attempt. If it is not, attempts overlap and each takes a few servers from the others. More
clients make the attempts slower, so with a fixed delay there is a number of clients at which hardly any
attempt gets a majority.

So the delay grows with the time that the last attempt took. Exponential backoff would also grow while the
lock is merely held. That is unfair: the client that has waited longest would try least often.
"""

from typing import Final

MIN_DELAY_S: Final = 0.01
BASE_LIMIT_S: Final = 0.1
"""The longest delay while attempts are quick."""
MAX_DELAY_S: Final = 1.0
"""The longest delay of all. A longer one is unfair to the clients whose attempt happened to be slow."""
ATTEMPTS_PER_LIMIT: Final = 100
"""The limit grows to the time of this many attempts. Of 200 clients, about four are then trying at once."""
MAX_SHARE_OF_WAIT: Final = 0.1
"""The limit grows to at most this share of the caller's wait. A busy machine makes attempts slow too, and a
caller in a hurry must not miss its chance for that."""


def delay_range_s(attempt_s: float, wait_s: float, left_s: float) -> tuple[float, float]:
    """Returns the minimum and maximum of the next delay, after an attempt that took `attempt_s`.

    The caller waits `wait_s` in total, of which `left_s` remain. The maximum exceeds `left_s` only if that is
    less than `BASE_LIMIT_S`, so a long delay never ends the wait early.
    """
    limit_s = min(ATTEMPTS_PER_LIMIT * attempt_s, MAX_DELAY_S, MAX_SHARE_OF_WAIT * wait_s, left_s)
    return MIN_DELAY_S, max(limit_s, BASE_LIMIT_S)
