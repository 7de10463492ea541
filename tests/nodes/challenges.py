"""Which nodes must pass each challenge, and which must fail it whatever the seed."""

from typing import NamedTuple

from faultlab_course.maelstrom.options import Options, numbered_nodes


class Subjects(NamedTuple):
    file: str
    """In this folder. It takes the name of a variant as its argument."""
    correct: str
    broken: tuple[str, ...]
    options: Options | None = None
    """For a workload that has no challenge."""
    also_correct: tuple[str, ...] = ()


def _partitioned(workload: str) -> Options:
    return Options(workload, numbered_nodes(3), time_limit=20, rate=100, nemesis=("partition",))


def _racing(workload: str) -> Options:
    """Latency makes requests overlap, in virtual time too."""
    return Options(workload, numbered_nodes(3), time_limit=10, rate=100, concurrency="2n", latency=5)


SUBJECTS: dict[str, Subjects] = {
    "1": Subjects("echo.py", "correct", ("wrong-type", "no-in-reply-to", "fixed-text", "extra-key")),
    "2": Subjects(
        "unique_ids.py",
        "correct",
        ("counter-only", "timestamp", "small-random", "asks-a-leader"),
        also_correct=("lin-tso",),
    ),
    "3a": Subjects(
        "broadcast.py", "correct", ("keeps-the-last", "drains-on-read"), also_correct=("no-gossip",)
    ),
    "3b": Subjects("broadcast.py", "correct", ("no-gossip", "one-hop"), also_correct=("flood",)),
    "3c": Subjects(
        "broadcast.py", "correct", ("flood", "gives-up", "clears-the-batch"), also_correct=("hub", "direct")
    ),
    "3d": Subjects(
        "broadcast.py", "hub", ("too-chatty", "too-slow", "batched", "flood"), also_correct=("direct",)
    ),
    "3e": Subjects("broadcast.py", "batched", ("too-chatty", "too-slow", "direct"), also_correct=("hub",)),
    "4": Subjects(
        "g_counter.py",
        "correct",
        ("no-cas", "stale-read", "cached-read", "sends-once"),
        also_correct=("crdt",),
    ),
    "5a": Subjects(
        "kafka.py",
        "in-memory",
        ("check-then-write", "poll-skips-one", "forgets-commits"),
        also_correct=("correct",),
    ),
    "5b": Subjects("kafka.py", "correct", ("offsets-per-node", "no-cas", "commits-per-node")),
    "5c": Subjects("kafka.py", "owners", ("offsets-per-node", "no-cas", "in-memory")),
    "6a": Subjects(
        "txn_rw_register.py", "correct", ("zero-for-missing", "only-reads-in-reply", "shared-reply")
    ),
    "6b": Subjects("txn_rw_register.py", "correct", ("zero-for-missing", "shared-reply", "waits-for-others")),
    "6c": Subjects(
        "txn_rw_register.py", "correct", ("locks-each-step", "aborts-without-undo", "waits-for-others")
    ),
    "g-set": Subjects("g_set.py", "correct", ("replaces", "sends-once"), _partitioned("g-set")),
    "pn-counter": Subjects(
        "pn_counter.py",
        "correct",
        ("one-sum-per-node", "shared-sums", "sends-once"),
        _partitioned("pn-counter"),
    ),
    "lin-kv": Subjects("lin_kv.py", "correct", ("seq-kv", "local", "replicates-later"), _racing("lin-kv")),
    "txn-list-append": Subjects(
        "txn_list_append.py",
        "correct",
        ("no-cas", "step-by-step", "local"),
        _racing("txn-list-append"),
    ),
}
