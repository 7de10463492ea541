"""Error replies for requests that succeeded on only some shards.

Never a shorter answer that looks whole: the reply is an error, which says who did not answer and why. Its
code is that of the first of them, so that clients go on as they would with one shard. Only a write that has
happened in part is `UNKNOWN`: to send it again may do some of it twice.
"""

from collections.abc import Sequence
from typing import NamedTuple

from faultlab.runtime.resp.encoder import error_line

MAX_NAMED = 4


class Failure(NamedTuple):
    """One shard's refusal."""

    shard: str
    """For people: `shard 3`."""
    error: str
    """Its error line."""


def read_failed(failures: Sequence[Failure], asked: int) -> str:
    """The error line of a read that `asked` shards were to answer."""
    return error_line(
        f"{_code(failures[0])} {_who(failures, asked)}; a partial result would mislead, try again"
    )


def write_failed(failures: Sequence[Failure], asked: int) -> str:
    """Returns the error reply for a write."""
    if asked == 1:
        return failures[0].error
    unsure = [failure for failure in failures if _code(failure) == "UNKNOWN"]
    if unsure or len(failures) < asked:
        what = "may have done it, the others have" if unsure else "have not done it, the others have"
        return error_line(f"UNKNOWN it happened in part: {_who(failures, asked)}, and {what}")
    return error_line(f"{_code(failures[0])} {_who(failures, asked)}; nothing happened, try again")


def _who(failures: Sequence[Failure], asked: int) -> str:
    named = "; ".join(f"{shard}: {error[1:]}" for shard, error in failures[:MAX_NAMED])
    more = f"; and {len(failures) - MAX_NAMED} more" if len(failures) > MAX_NAMED else ""
    return f"{len(failures)} of {asked} shards did not answer ({named}{more})"


def _code(failure: Failure) -> str:
    return failure.error[1:].split(" ", 1)[0]
