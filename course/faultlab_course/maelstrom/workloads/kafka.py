"""The workload `kafka`. `logs` judges its messages, and `offsets` what its consumers committed."""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from random import Random
from typing import Final

from faultlab_course.maelstrom.findings import Finding
from faultlab_course.maelstrom.formatting import SECOND, format_value
from faultlab_course.maelstrom.options import Options
from faultlab_course.maelstrom.protocol import Reply, ReplyField, Rpc
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.router.clients import Client, ClientScript, ReplyMismatch, Request, Wait
from faultlab_course.maelstrom.workloads import logs, offsets
from faultlab_course.maelstrom.workloads.base import Workload
from faultlab_course.maelstrom.workloads.keys import KeyChooser

SEND: Final = Rpc(
    "send",
    "Appends an integer to a key's log, and returns its offset. Offsets grow, and may have gaps.",
    {"key": "7", "msg": 3},
    ReplyField("offset", int, 12),
)
POLL: Final = Rpc(
    "poll",
    "Asks for each key's messages from an offset on, as pairs of offset and message. A reply may stop "
    "early or leave a key out, but must skip nothing.",
    {"offsets": {"7": 11}},
    ReplyField("msgs", dict[str, list[tuple[int, int]] | None] | None, {"7": [[11, 2], [12, 3]]}),
    changes=False,
)
COMMIT: Final = Rpc(
    "commit_offsets",
    "Says that each key was processed up to and including an offset.",
    {"offsets": {"7": 12}},
)
LIST: Final = Rpc(
    "list_committed_offsets",
    "Asks for the committed offsets of some keys. A key without one is left out.",
    {"keys": ["7", "8"]},
    ReplyField("offsets", dict[str, int | None] | None, {"7": 12}),
    changes=False,
)
_BATCH_KEYS: Final = 16
"""The keys in one final request, so that a node which fetches each message from a service answers in time."""
_TIMEOUT_NS: Final = 10 * SECOND
_MAX_FINAL_NS: Final = 60 * SECOND
"""Final requests end after `_TIMEOUT_NS` without progress, and in any case after this."""
_PAUSE: Final = Wait(SECOND // 5)


def _convert_poll_reply(requested: Mapping[str, int], reply: Reply) -> Reply:
    """Drops keys without messages from a poll's reply.

    Raises `ReplyMismatch` for a key that was not requested.
    """
    polled: dict[str, list[list[int]]] = {}
    for key, pairs in (reply.value or {}).items():
        if pairs:
            polled[key] = [list(pair) for pair in pairs]
    if extra := polled.keys() - requested.keys():
        raise ReplyMismatch(f"nobody asked for the key {format_value(min(extra))}")
    return reply._replace(value=polled)


def _convert_list_reply(requested: Sequence[str], reply: Reply) -> Reply:
    """Keeps the requested keys that have a commit. Null and -1 are common, harmless ways to say none."""
    committed = reply.value or {}
    return reply._replace(
        value={key: committed[key] for key in requested if committed.get(key) not in (None, -1)}
    )


def _poll_request(positions: Mapping[str, int]) -> Request:
    """Returns a request to poll each key from its offset in `positions`."""
    return Request(
        POLL, {"offsets": positions}, positions, convert_reply=partial(_convert_poll_reply, positions)
    )


def _get_highest_offsets(reply: Reply) -> dict[str, int]:
    """Returns the highest offset that a poll returned for each key."""
    return {key: max(pairs)[0] for key, pairs in (reply.value or {}).items()}


def _list_request(keys: Sequence[str]) -> Request:
    """Returns a request for the committed offsets of the keys."""
    return Request(LIST, {"keys": keys}, keys, convert_reply=partial(_convert_list_reply, keys))


class Kafka(Workload):
    """Logs by key, as in Kafka. Half of the operations are sends, and a client commits what it polls.

    In the end every node must deliver every acknowledged message, and know the committed offsets.
    """

    rpcs = (SEND, POLL, COMMIT, LIST)
    checks = (*logs.CHECKS, offsets.COMMITS_KEPT)
    has_final_reads = True

    def __init__(self, options: Options, rng: Random) -> None:
        super().__init__(options, rng)
        self._keys = KeyChooser(options, rng)
        self._positions: dict[int, dict[str, int]] = {}
        """The offset to poll next, by client and key."""
        self._highest: dict[str, int] = {}
        """The highest offset that a send returned, by key."""
        self._commits = offsets.Commits()

    def next_operation(self, client: Client) -> ClientScript:
        """Sends a message, or polls some keys and commits the offsets reached.

        Now and then a client lists the committed offsets instead of polling, and starts those keys again from
        offset 0.
        """
        if self.rng.random() < 0.5:
            number, message = self._keys.choose_write()
            key = str(number)
            reply = yield Request(SEND, {"key": key, "msg": message}, message, key)
            if reply.outcome == "ok":
                self._highest[key] = max(reply.value, self._highest.get(key, reply.value))
            return
        keys = sorted({str(self._keys.choose_read()) for _ in range(self.options.max_txn_length)})
        positions = self._positions.setdefault(client.number, {})
        if self.rng.random() < 1 / 32:
            # A consumer that takes over these keys, and reads them again.
            yield _list_request(keys)
            positions |= dict.fromkeys(keys, 0)
            return
        reply = yield _poll_request({key: positions.get(key, 0) for key in keys})
        if reached := _get_highest_offsets(reply):
            positions |= {key: offset + 1 for key, offset in reached.items()}
            start_ns = client.now
            reply = yield Request(COMMIT, {"offsets": reached}, reached)
            self._commits.add(reached, reply.outcome, start_ns, client.now)

    def final_read(self, client: Client) -> ClientScript:
        """Polls all logs and lists all committed offsets. Only the first client of each node does so."""
        if client.number < len(self.options.nodes):
            yield from self._poll_everything(client)
            yield from self._list_everything(client)

    def _poll_everything(self, client: Client) -> ClientScript:
        """Polls every log up to its last acknowledged offset, or until progress stops."""
        behind = dict.fromkeys(self._highest, 0)
        progress_ns = began_ns = client.now
        while behind:
            before = dict(behind)
            for keys in _split_into_batches(list(behind)):
                if client.now > min(progress_ns + _TIMEOUT_NS, began_ns + _MAX_FINAL_NS):
                    return
                reply = yield _poll_request({key: behind[key] for key in keys})
                for key, reached in _get_highest_offsets(reply).items():
                    if reached >= behind[key]:
                        behind[key] = reached + 1
                        progress_ns = client.now
                    if reached >= self._highest[key]:
                        del behind[key]
            if behind == before:
                yield _PAUSE

    def _list_everything(self, client: Client) -> ClientScript:
        """Lists all committed offsets, and retries stale ones, since their store may catch up by chance.

        Gives up after `_TIMEOUT_NS`.
        """
        behind = list(self._commits.keys)
        ends_ns = client.now + _TIMEOUT_NS
        while behind:
            fresh: set[str] = set()
            for keys in _split_into_batches(behind):
                reply = yield _list_request(keys)
                if reply.outcome == "ok":
                    fresh |= {key for key in keys if self._commits.is_current(key, reply.value.get(key))}
                if client.now > ends_ns:
                    return
            if behind := [key for key in behind if key not in fresh]:
                yield _PAUSE

    @classmethod
    def judge(cls, record: Record) -> Iterator[Finding]:
        """Yields the findings on the logs' messages, and then the finding on the committed offsets."""
        yield from logs.judge(record)
        yield offsets.judge(record)


def _split_into_batches(keys: Sequence[str]) -> Iterator[Sequence[str]]:
    return (keys[start : start + _BATCH_KEYS] for start in range(0, len(keys), _BATCH_KEYS))
