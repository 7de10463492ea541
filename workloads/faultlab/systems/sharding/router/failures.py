"""Error replies for requests that succeeded on only some shards.

A client never gets a partial result that looks complete. It gets an error that says which shards failed and
why. The error code is that of the first failure, so that clients react as they would with one shard. Only a
partly applied write gets `UNKNOWN`, because sending it again may apply some of it twice.
"""

from collections.abc import Sequence
from typing import NamedTuple

from faultlab.runtime.resp.encoder import error_line
from faultlab.systems.raft.kv.growth import OUT_OF_MEMORY
from faultlab.text import join_clauses

MAX_NAMED_SHARDS = 4


class Failure(NamedTuple):
    """The error that one shard returned."""

    shard: str
    """The shard's name for users, such as `shard 3`."""
    error: str


def format_read_failure(failures: Sequence[Failure], shard_count: int) -> str:
    """Returns the error reply for a read that was sent to `shard_count` shards."""
    return error_line(
        f"{_get_error_code(failures[0])} {_list_failures(failures, shard_count)}; "
        "a partial result would mislead, try again"
    )


def format_write_failure(failures: Sequence[Failure], shard_count: int) -> str:
    """Returns the error reply for a write that was sent to `shard_count` shards.

    The reply is UNKNOWN if some shard has or may have done the write; otherwise it has the first failure's
    code. A single shard's error is returned unchanged, and so is OOM from all shards.
    """
    if shard_count == 1:
        return failures[0].error
    if [failure.error for failure in failures] == [OUT_OF_MEMORY] * shard_count:
        return OUT_OF_MEMORY
    uncertain = [failure for failure in failures if _get_error_code(failure) == "UNKNOWN"]
    if uncertain or len(failures) < shard_count:
        outcome = "may have done it, the others have" if uncertain else "have not done it, the others have"
        return error_line(
            f"UNKNOWN it happened in part: {_list_failures(failures, shard_count)}, and {outcome}"
        )
    return error_line(
        f"{_get_error_code(failures[0])} {_list_failures(failures, shard_count)}; nothing happened, try again"
    )


def _list_failures(failures: Sequence[Failure], shard_count: int) -> str:
    """Returns a text that counts the failed shards and quotes up to `MAX_NAMED_SHARDS` of their errors."""
    named = join_clauses([f"{shard}: {error[1:]}" for shard, error in failures], MAX_NAMED_SHARDS)
    return f"{len(failures)} of {shard_count} shards did not answer ({named})"


def _get_error_code(failure: Failure) -> str:
    """Returns the first word of the failure's error line, without the leading minus sign."""
    return failure.error[1:].split(" ", 1)[0]
