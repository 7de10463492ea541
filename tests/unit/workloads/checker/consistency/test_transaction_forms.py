"""A transaction gets the same verdict however Jepsen's workloads, Elle or Maelstrom write it down."""

import io
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from faultlab.checker.cli import run

Record = dict[str, Any]
WRITES = [("ok", [["w", 1, 1]]), ("info", [["w", 2, 1]]), ("fail", [["w", 1, 2]])]
READS = [("ok", [["r", 1, 1], ["r", 2, None]]), ("info", [["r", 1, None]])]
SOUND = [*WRITES, *READS, ("ok", [["r", 2, 1], ["r", 1, 1]])]
FORKED = [*WRITES, *READS, ("ok", [["r", 2, 1], ["r", 1, None]])]


def records_of(transactions: list[tuple[str, list[list[Any]]]]) -> list[Record]:
    """Returns the transactions as concurrent records, named as in the long fork workload."""
    invocations, completions = [], []
    for process, (outcome, steps) in enumerate(transactions):
        common = {"process": process, "f": "read" if steps[0][0] == "r" else "write"}
        asked = [[f, key, None if f == "r" else value] for f, key, value in steps]
        invocations.append({**common, "type": "invoke", "value": asked})
        completions.append({**common, "type": outcome, "value": steps})
    return [*invocations, {"process": "nemesis", "type": "info", "f": "start", "value": None}, *completions]


def without_f(record: Record) -> Record:
    return {name: value for name, value in record.items() if name != "f"}


def long_names(record: Record) -> Record:
    steps = [[{"r": "read", "w": "write"}[f], key, value] for f, key, value in record["value"]]
    return {**record, "f": "txn", "value": steps}


def lost_steps(record: Record) -> Record:
    return {**without_f(record), "value": None if record["type"] in ("info", "fail") else record["value"]}


FORMS: dict[str, Callable[[Record], Record | None]] = {
    "read and write": lambda record: record,
    "any other f": lambda record: {**record, "f": "final-read"},
    "no f": without_f,
    "steps named read and write": long_names,
    "independent": lambda record: {**record, "value": [7, record["value"]]},
    "a key for the group": lambda record: {**record, "key": "g"},
    "no invocations": lambda record: None if record["type"] == "invoke" else record,
    "no steps without success": lost_steps,
    "reads invoked with nil": lambda record: (
        {**record, "value": None} if (record["type"], record["f"]) == ("invoke", "read") else record
    ),
}


def edn(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f":{name} {edn(field)}" for name, field in value.items()) + "}"
    if isinstance(value, list):
        return "[" + " ".join(map(edn, value)) + "]"
    return "nil" if value is None else f":{value}" if isinstance(value, str) else str(value)


SYNTAXES: dict[str, Callable[[list[Record]], str]] = {
    "EDN": lambda records: "\n".join(map(edn, records)),
    "JSON lines": lambda records: "\n".join(map(json.dumps, records)),
    "JSON": json.dumps,
}


def judged(folder: Path, text: str, consistency: str, model: str = "mixed") -> dict[str, Any]:
    (folder / "history").write_text(text)
    out = io.StringIO()
    run(folder / "history", model, None, True, out, consistency=consistency)
    return json.loads(out.getvalue())


@pytest.mark.slow
@pytest.mark.parametrize("syntax", SYNTAXES)
@pytest.mark.parametrize("form", FORMS)
def test_a_long_fork_is_found_and_its_sound_twin_passes(tmp_path: Path, form: str, syntax: str) -> None:
    def verdict(transactions: Any, consistency: str) -> str:
        records = [
            record if record["process"] == "nemesis" else FORMS[form](record)
            for record in records_of(transactions)
        ]
        found = judged(tmp_path, SYNTAXES[syntax]([record for record in records if record]), consistency)
        return found.get("error", found["result"])

    assert [verdict(SOUND, model) for model in ("linearizable", "sequential")] == ["valid", "valid"]
    assert [verdict(FORKED, model) for model in ("linearizable", "sequential", "causal")] == [
        "invalid",
        "invalid",
        "valid",
    ]


@pytest.mark.parametrize("consistency", ["linearizable", "sequential"])
def test_independent_groups_have_keys_of_their_own(tmp_path: Path, consistency: str) -> None:
    text = """{:process 0, :type :ok, :f :write, :value [1 [[:w :x 1]]]}
    {:process 0, :type :ok, :f :read, :value [2 [[:r :x nil]]]}"""
    assert judged(tmp_path, text, consistency)["result"] == "valid"
    assert judged(tmp_path, text.replace("[2 ", "[1 "), consistency)["result"] == "invalid"


def test_a_read_of_a_whole_group_is_a_transaction(tmp_path: Path) -> None:
    text = """{:process 0, :type :invoke, :f :txn, :key :g, :value [[:w :x 1]]}
    {:process 0, :type :ok, :f :txn, :key :g, :value [[:w :x 1]]}
    {:process 0, :type :invoke, :f :read, :key :g, :value nil}
    {:process 0, :type :ok, :f :read, :key :g, :value [[:r :x 1]]}"""
    assert judged(tmp_path, text, "sequential", "txn")["result"] == "valid"


@pytest.mark.parametrize("empty", ["nil", "[]", "()"])
def test_empty_lists_and_empty_transactions(tmp_path: Path, empty: str) -> None:
    text = f"""{{:process 0, :type :ok, :value []}}
    {{:process 0, :type :ok, :value [[:r :x {empty}] [:r :y {empty}] [:append :x 1]]}}
    {{:process 1, :type :ok, :value [[:r :x {empty}]]}}"""
    assert judged(tmp_path, text, "sequential")["result"] == "valid"
    assert judged(tmp_path, text.replace(":process 1", ":process 0"), "sequential")["result"] == "invalid"


@pytest.mark.parametrize("model", ["mixed", "txn"])
def test_lists_are_refused_as_linearizable_with_the_model_to_use(tmp_path: Path, model: str) -> None:
    found = judged(tmp_path, "{:process 0, :type :ok, :value [[:append :x 1]]}", "linearizable", model)
    assert "--consistency sequential" in found["error"]
