"""The facts about copies, clocks and shards, on inputs that can be counted by eye."""

from typing import Any

from faultlab.contract.clocks import Stamp
from faultlab.contract.facts.sharding import LoadSample
from faultlab.contract.facts.stores import Repairs
from faultlab.history.operations import Operation, Outcome
from faultlab_course.facts import stores


def read(start: int, end: int, outcome: Outcome = "ok", key: str = "x", **fields: Any) -> Operation:
    return Operation(start, start, "read", key, None, None, outcome, start, end, **fields)


def test_the_sides_count_only_requests_within_the_partition() -> None:
    operations = [
        read(0, 11, last_member="alone"),
        read(12, 13, "fail", last_member="alone"),
        read(14, 15, last_member="other"),
        read(16, 17, "fail", last_member="other"),
        read(19, 21, last_member="alone"),
    ]
    assert stores.compute_side_facts(operations, (10, 20), ["alone"]) == {
        "minority_served": 0,
        "majority_served": 50,
    }


def test_a_read_goes_back_only_behind_a_read_of_its_key_that_had_ended() -> None:
    overlapping, other_key, later = (
        read(2, 6, version=1),
        read(7, 8, key="y", version=1),
        read(9, 10, version=1),
    )
    operations = [read(1, 5, version=2), overlapping, other_key, later]
    assert stores.compute_copy_facts(operations, None)["reads_went_back"] == 1


def test_copies_that_nobody_compared_neither_agree_nor_differ() -> None:
    assert "copies_agree" not in stores.compute_copy_facts([read(1, 2)], None)


def test_clocks_are_compared_with_the_order_that_vectors_give() -> None:
    cause = Stamp("a", 1, {"a": 1}, "2026-01-01T00:00:09Z")
    effect = Stamp("b@1", 3, {"a": 2, "b@1": 1}, "2026-01-01T00:00:05Z")
    elsewhere = Stamp("b@2", 1, {"b@2": 1}, "2026-01-01T00:00:01Z")
    assert stores.compute_clock_facts([effect, elsewhere, cause]) == {
        "clock_events": 3,
        "wall_clock_inversions": 1,
        "lamport_inversions": 0,
        "concurrent_pairs": 2,
        "concurrent_but_ordered": 1,
        "vector_entries": 2,
        "clock_members": 2,
    }


def test_a_broken_lamport_clock_is_noticed() -> None:
    stamps = [Stamp("a", 4, {"a": 1}), Stamp("b", 4, {"a": 2, "b": 1})]
    assert stores.compute_clock_facts(stamps)["lamport_inversions"] == 1


def test_the_busiest_node_is_found_over_all_samples() -> None:
    samples = [LoadSample({"a": 6, "b": 0}, {}, {}), LoadSample({"a": 0, "b": 2}, {}, {})]
    assert stores.compute_load_facts(samples) == {"busiest_share": 75, "even_share": 50}
    assert stores.compute_load_facts([LoadSample({"a": 0}, {}, {})]) == {}


def test_moved_keys_are_compared_with_modulo() -> None:
    facts = stores.compute_movement_facts([0, 1, 2, 3], list("aabb"), list("aabc"))
    assert facts == {"keys_moved": 25, "keys_moved_by_modulo": 50}


def test_repairs_add_up() -> None:
    reports = [Repairs({"hints": 2}), Repairs({"hints": 1, "keys": 4})]
    assert stores.compute_repair_facts(reports) == {"hints_delivered": 3, "copies_repaired": 4}


def test_a_counter_loses_the_acknowledged_increments_that_its_last_read_lacks() -> None:
    increments = [Operation(n, n, "incr", "x", None, 1, "ok", n, n + 1) for n in range(3)]
    unanswered = Operation(3, 3, "incr", "x", None, None, "info", 3, None)
    last = Operation(9, 9, "read", "x", None, "1", "ok", 9, 10)
    assert stores.compute_copy_facts([*increments, unanswered, last], None)["lost_writes"] == 2


def test_a_sibling_is_lost_only_if_nobody_replaced_it() -> None:
    def update(at: int, value: str, *replaces: str) -> Operation:
        change = {"value": value, "replaces": list(replaces)}
        return Operation(at, at, "update", "x", change, change, "ok", at, at + 1, model="siblings")

    last = Operation(9, 9, "read", "x", None, ["b"], "ok", 9, 10, model="siblings")
    history = [update(1, "a"), update(3, "b", "a"), update(5, "c"), last]
    assert stores.compute_copy_facts(history, None)["lost_writes"] == 1
