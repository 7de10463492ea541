"""No checker gives a wrong result for a history from several clocks, or for one with a gap."""

import importlib
import io
import json
import random
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from faultlab.checker import MODELS, check, cli
from faultlab.checker.consistency import CONSISTENCY_MODELS
from faultlab.checker.order import tighten_uncertain_times
from faultlab.checker.partition import partition
from faultlab.checker.search.chains import chains_have_order
from faultlab.history import Event, pair_events, write_events
from faultlab.history.table import StoredHistory

from benchmarks.common.synthetic_histories import Workload, generate
from tests.support.scattered import LOST_POD, make_gap, scatter
from tests.unit.workloads.checker.test_simulated import WORKLOADS

SEEDS = range(4)
ORDER_MODELS = [name for name in CONSISTENCY_MODELS if name != "eventual"]


def run_command(directory: Path, events: list[Event], model: str | None, level: str | None) -> dict[str, Any]:
    write_events(directory / "history.ndjson", events)
    out = io.StringIO()
    cli.run(directory / "history.ndjson", model, 60, True, out, consistency=level)
    return dict(json.loads(out.getvalue()))


def make_transactions(seed: int, stale_from: int | None = None) -> list[Event]:
    """Returns 120 transactions of six clients on lists. They take effect 10 ns apart, and overlap.

    From number `stale_from` on, some read the lists as they were 30 transactions earlier.
    """
    chance = random.Random(seed)
    states: list[dict[str, list[int]]] = [{"x": [], "y": []}]
    events = []
    for number in range(120):
        is_stale = stale_from is not None and number in range(stale_from, stale_from + 6)
        state = states[-30 if is_stale else -1]
        read, written = chance.sample(["x", "y"], 2)
        asked: list[Any] = [["r", read, None]]
        answer: list[Any] = [["r", read, state[read]]]
        if not is_stale:
            asked.append(["append", written, number])
            answer.append(["append", written, number])
            states.append(state | {written: [*state[written], number]})
        at = 1000 + 10 * number
        events.append(Event(number % 6, "invoke", "txn", None, asked, at - chance.randint(1, 25)))
        events.append(Event(number % 6, "ok", "txn", None, answer, at + chance.randint(1, 25)))
    return sorted(events, key=lambda event: event.time)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("name", WORKLOADS)
def test_a_sound_store_is_valid_within_its_clocks_and_unknown_with_a_gap(name: str, seed: int) -> None:
    model, workload = WORKLOADS[name]
    events = generate(workload, seed)
    error_ns = events[-1].time // 100
    assert check(scatter(events, seed, error_ns), model).result == "valid"
    found = check(scatter(events, seed, error_ns, events[len(events) // 2].time), model)
    assert found.result == "unknown"
    assert LOST_POD in found.message


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("share", [1000, 50, 2])
def test_a_register_needs_no_search_however_uncertain_its_times(share: int, seed: int) -> None:
    events = generate(Workload(operations=600, processes=30, keys=1, info=0.05), seed)
    operations = tighten_uncertain_times(pair_events(scatter(events, seed, events[-1].time // share)))
    [(_, key_operations)] = partition(operations, MODELS["cas-register"])
    assert chains_have_order(key_operations)


def test_these_histories_would_be_invalid_without_their_uncertainty_or_their_gap() -> None:
    model, workload = WORKLOADS["each value once"]
    events = generate(workload, 0)
    shifted = scatter(events, 0, events[-1].time // 100)
    assert check([replace(event, uncertainty_ns=0) for event in shifted], model).result == "invalid"
    cut = scatter(events, 0, 0, events[len(events) // 2].time)
    assert check([event for event in cut if event.f != "gap"], model).result == "invalid"


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("level", [*ORDER_MODELS, "linearizable"])
def test_no_model_of_a_sound_store_is_broken_by_clocks_or_a_gap(
    tmp_path: Path, level: str, seed: int
) -> None:
    events = generate(WORKLOADS["each value once"][1], seed)
    error_ns = events[-1].time // 100
    assert run_command(tmp_path, scatter(events, seed, error_ns), None, level)["result"] == "valid"
    found = run_command(tmp_path, scatter(events, seed, error_ns, events[-1].time // 2), None, level)
    assert found["result"] == "unknown"
    assert LOST_POD in found["message"]


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(
    ("stale_from", "lost_ns", "result"),
    [(None, None, "valid"), (None, 1700, "unknown"), (40, 1700, "invalid"), (90, 1700, "unknown")],
)
@pytest.mark.parametrize("level", ["all", "strictSerializable", "causal"])
def test_transactions_are_judged_up_to_the_gap(
    tmp_path: Path, level: str, stale_from: int | None, lost_ns: int | None, result: str, seed: int
) -> None:
    # Without an error, the file is a case for the fast reader.
    events = scatter(make_transactions(seed, stale_from), seed, 30 * (seed % 2), lost_ns)
    found = run_command(tmp_path, events, None, level)
    assert found["result"] == result
    assert ("valid" in found.get("levels", {"": result}).values()) == (lost_ns is None)


def do(process: int, f: str, value: Any, start: int, end: int, uncertainty_ns: int = 0) -> list[Event]:
    return [
        Event(process, "invoke", f, "k", None if f == "read" else value, start, None, uncertainty_ns),
        Event(process, "ok", f, "k", value, end, None, uncertainty_ns),
    ]


@pytest.mark.parametrize("storage", ["list", "stream", "table"])
@pytest.mark.parametrize(
    ("gap", "result"),
    [
        (make_gap(46), "invalid"),
        (make_gap(45), "unknown"),
        (make_gap(50, uncertainty_ns=5), "unknown"),
        (make_gap(0, ["read"]), "invalid"),
        (make_gap(0, ["read", "write"]), "unknown"),
        (make_gap(0, []), "invalid"),
        (replace(make_gap(0), value=[1]), "unknown"),
    ],
)
def test_a_value_from_nowhere_is_proof_only_if_no_missing_write_can_precede_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, storage: str, gap: Event, result: str
) -> None:
    events = [*do(0, "write", 1, 10, 20), *do(0, "read", 7, 30, 40, uncertainty_ns=5), gap]
    monkeypatch.setattr(importlib.import_module("faultlab.checker.check"), "MAX_IN_MEMORY_EVENTS", 2)
    write_events(tmp_path / "h", events)
    history = {"list": events, "stream": iter(events), "table": StoredHistory(tmp_path / "h")}[storage]
    assert check(history, "register").result == result


@pytest.mark.parametrize(("operations", "result"), [([], "valid"), (["read"], "unknown"), (None, "unknown")])
def test_only_a_source_with_nothing_left_to_do_leaves_a_history_valid(
    operations: list[str] | None, result: str
) -> None:
    events = [*do(0, "write", 1, 10, 20), *do(0, "read", 1, 30, 40), make_gap(50, operations)]
    assert check(events, "register").result == result


def test_a_write_that_may_have_begun_before_the_gap_explains_a_read() -> None:
    events = [*do(0, "read", 1, 10, 20), make_gap(21), *do(1, "write", 1, 25, 30, uncertainty_ns=10)]
    assert check(events, "register").result == "unknown"


def test_uncertainty_does_not_excuse_a_client_that_misses_its_own_write() -> None:
    events = [*do(0, "write", 1, 110, 120, 50), *do(0, "read", None, 130, 140, 50)]
    assert check(events, "register").result == "invalid"


def test_a_growing_uncertainty_changes_neither_the_order_of_a_process_nor_a_latency() -> None:
    first, second = pair_events([*do(0, "write", 1, 110, 120, 1), *do(0, "read", 1, 130, 140, 100)])
    assert first.start <= second.start
    assert (first.latency, second.latency) == (10, 10)
