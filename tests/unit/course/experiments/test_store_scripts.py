"""The scripted stores: each lesson's run shows what it was designed to show, and bad scripts are refused."""

from typing import Any

import pytest

from faultlab_course import catalogue
from faultlab_course.experiments import ExperimentError, run_experiment
from faultlab_course.run import Run, Value

# By lesson and value of its first setting. A lesson has an answer for any outcome, so only this notices a
# script that no longer shows its point.
QUICK: dict[tuple[str, Value], dict[str, Value]] = {
    ("stale-reads", 1): {"stale_reads": 1, "lost_writes": 0},
    ("stale-reads", 2): {"stale_reads": 0, "reads_failed": 0},
    ("cap", "available"): {"minority_served": 100, "stale_reads": 1},
    ("cap", "consistent"): {"minority_served": 0, "majority_served": 100, "stale_reads": 0},
    ("last-writer-wins", "timestamps"): {"lost_writes": 1, "writes_failed": 0},
    ("last-writer-wins", "vectors"): {"lost_writes": 0, "most_siblings": 1},
    ("linearizability", "stale"): {"linearizable": False},
    ("linearizability", "linearizable"): {"linearizable": True, "reads_failed_in_fault": 1},
    ("sequential", "one"): {"linearizable": False, "sequential": True, "stale_reads": 1},
    ("sequential", "many"): {"sequential": False, "causal": True},
    ("causal", "asItComes"): {"causal": False},
    ("causal", "causal"): {"causal": True, "stale_reads": 2},
    ("eventual", "none"): {"copies_agree": False},
    ("eventual", "background"): {"copies_agree": True, "copies_repaired": 1},
    ("read-your-writes", "any"): {"read_your_writes": False, "lost_writes": 0},
    ("read-your-writes", "same"): {"read_your_writes": True},
    ("monotonic-reads", "any"): {"monotonic_reads": False},
    ("monotonic-reads", "same"): {"monotonic_reads": True, "stale_reads": 2},
    ("sessions", 1): {"read_your_writes": True, "monotonic_reads": True, "stale_reads": 1},
    ("sessions", 2): {"stale_reads": 0},
    ("quorums", "w2r2"): {"stale_reads": 0, "majority_served": 100, "minority_served": 0},
    ("quorums", "w2r1"): {"stale_reads": 2, "minority_served": 100},
    ("quorums", "w3r1"): {"stale_reads": 0, "majority_served": 50},
    ("quorum-read-goes-back", "none"): {"reads_went_back": 1, "stale_reads": 0, "linearizable": False},
    ("quorum-read-goes-back", "blocking"): {"failed_writes_read": 2, "linearizable": True},
    ("sloppy-quorum", True): {"minority_served": 100, "stale_reads": 1, "lost_writes": 0},
    ("sloppy-quorum", False): {"minority_served": 0, "stale_reads": 0},
    ("read-repair", "background"): {"stale_reads": 1, "copies_agree": True},
    ("read-repair", "none"): {"stale_reads": 2, "copies_agree": False},
    ("multi-leader-conflicts", "lastWriterWins"): {"lost_writes": 1, "copies_agree": True},
    ("multi-leader-conflicts", "merge"): {"lost_writes": 0, "copies_agree": True},
    ("pacelc", "w1r1"): {"stale_reads": 1},
    ("pacelc", "w1r3"): {"stale_reads": 0},
    ("interview-cap", 3): {"majority_served": 100, "minority_served": 0},
    ("interview-cap", 1): {"majority_served": 100, "minority_served": 100},
    ("lamport-clocks", 5000): {"wall_clock_inversions": 2, "lamport_inversions": 0},
    ("lamport-clocks", 0): {"wall_clock_inversions": 0, "lamport_inversions": 0},
    ("vector-clocks", "cut"): {"concurrent_pairs": 2, "concurrent_but_ordered": 1},
    ("vector-clocks", "whole"): {"concurrent_pairs": 0},
    ("vector-clock-growth", "kill"): {"vector_entries": 6, "clock_members": 3},
    ("vector-clock-growth", "pause"): {"vector_entries": 3, "clock_members": 3},
}
SLOW: dict[tuple[str, Value], dict[str, Value]] = {
    ("merkle-trees", True): {"copies_repaired": 2, "copies_agree": True},
    ("merkle-trees", False): {"keys_differing": 2},
    ("range-partitioning", "range"): {"busiest_share": 100, "even_share": 25},
    ("hash-partitioning", "hash"): {"shards_asked": 4, "keys_counted": 12},
    ("hash-partitioning", "range"): {"shards_asked": 1, "keys_counted": 12},
    ("cross-shard-query", 1): {"query_answered": False},
    ("cross-shard-query", 3): {"keys_counted": 24, "keys_in_range": 24},
    ("rebalancing", 1): {"requests_served": 100, "lost_writes": 0},
    ("rebalancing", -1): {"requests_served": 100, "lost_writes": 0},
    ("directory", 1): {"directory_elections": 0},
    ("directory", 3): {"directory_elections": 1},
}


def run_of(name: str, value: Value, seed: int) -> Run:
    lesson = catalogue.load(name)
    return run_experiment(lesson.build_experiment({lesson.settings[0].name: value}), seed)


def check_design(designs: dict[tuple[str, Value], dict[str, Value]], seed: int) -> None:
    for (name, value), designed in designs.items():
        facts = run_of(name, value, seed).facts
        assert {fact: facts.get(fact) for fact in designed} == designed, (name, value, seed)


@pytest.mark.slow
def test_each_script_shows_what_its_lesson_is_about() -> None:
    check_design(QUICK, 1)


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(1, 11))
def test_no_seed_changes_what_a_script_shows(seed: int) -> None:
    check_design(QUICK | SLOW, seed)


def test_a_seed_decides_the_whole_run() -> None:
    assert run_of("stale-reads", 1, 7) == run_of("stale-reads", 1, 7)
    assert run_of("stale-reads", 1, 7).hash != run_of("stale-reads", 1, 8).hash


def test_a_step_shows_the_copies_the_cut_and_the_lost_message() -> None:
    step = next(step for step in run_of("eventual", "none", 1).steps if any(m.lost for m in step.messages))
    assert [member.caption for member in step.members[:3]] == ["price = 12", "price = 12", "price = 10"]
    assert [(message.source, message.target) for message in step.messages if message.lost] == [
        ("node-0", "node-2")
    ]
    assert {("node-0", "node-2"), ("node-2", "node-1")} <= set(step.cut)
    assert ("node-0", "node-1") not in step.cut


READ = {"do": "read", "client": "Alice", "at": 0, "key": "x"}


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"script": [READ | {"at": 3}]}, "there is no member 3"),
        ({"script": [{"do": "dance"}]}, "dance"),
        ({"script": [{"do": "cut", "members": []}]}, "a member on each side"),
        ({"script": [{"do": "cut", "members": [0, 1, 2]}]}, "a member on each side"),
        ({"script": [READ | {"do": "increment"}]}, "has no command INCR"),
        ({"script": [{"do": "resize", "by": 1}]}, "only a sharded store"),
        ({"settings": {"writeQuorum": 4}}, "at most copies"),
        ({"store": "raft", "settings": {"reads": "psychic"}}, "psychic"),
        ({"store": "raft", "script": [READ | {"do": "query"}]}, "does not accept COUNT"),
        ({"store": "shards", "members": 2, "settings": {"replicas": 3}}, "a node of its own"),
    ],
)
def test_a_bad_script_is_refused_with_the_reason(changes: dict[str, Any], message: str) -> None:
    with pytest.raises(ExperimentError, match=message):
        run_experiment({"system": "store", "store": "leaderless", "script": [READ]} | changes, 1)
