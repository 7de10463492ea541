"""`faultlab check` with isolation levels."""

import io
import json
from pathlib import Path
from typing import Any

import pytest

from faultlab.checker.cli import run
from faultlab.checker.consistency.check import check_consistency
from faultlab.checker.isolation import check_isolation, command
from faultlab.checker.isolation.command import check_file
from faultlab.checker.isolation.levels import SPELLINGS
from faultlab.checker.isolation.names import ACCEPTED
from faultlab.checker.isolation.reading import read_regular_file
from faultlab.history import Event, HistoryReader, limits, pair_events, write_events

from tests.support.sentences import Fact, assert_mentions
from tests.unit.workloads.checker.isolation.oracle import random_history
from tests.unit.workloads.checker.isolation.test_against_oracle import SEEDS

SKEW = "[:r :x nil] [:append :y 1]", "[:r :y nil] [:append :x 1]"
FRACTURED = "[:w :x 1] [:w :y 1]", "[:r :x nil] [:r :y 1]"
GOING_BACK = "[:w :x 1] [:w :y 1]", "[:r :x 1] [:r :y nil]"
G0 = "[:append :a 1] [:append :b 1]", "[:append :a 2] [:append :b 2]", "[:r :a [1 2]]", "[:r :b [2]]"


@pytest.mark.parametrize(
    ("transactions", "model", "level", "code", "text"),
    [
        (SKEW, "list-append", "serializable", 1, ["G2-item (write skew)"]),
        (SKEW, "mixed", "snapshot-isolation", 0, ["valid"]),
        (SKEW, "mixed", "all", 1, ["snapshotIsolation               valid"]),
        (GOING_BACK, "mixed", "adyaReadCommitted", 0, ["valid"]),
        (GOING_BACK, "mixed", "PL-2", 0, ["valid", "adyaReadCommitted"]),
        (GOING_BACK, "mixed", "readCommitted", 1, ["invalid"]),
        (SKEW, "mixed", "repeatable-read", 1, ["PostgreSQL calls REPEATABLE READ is snapshotIsolation"]),
        (SKEW, "mixed", ":strong-session-read-committed", 0, ["valid"]),
        (SKEW, "mixed", "serializable", 1, ["#1", "x = null", "missed", 1, "#2"]),
        (("[:append :x 1]", "[:r :x nil]"), "mixed", "strict-serializable", 2, ["has no invocations"]),
        (SKEW, "mixed", "serializable", 1, ["anti-dependency (rw): #2 read y = null"]),
        (FRACTURED, "mixed", "all", 1, ["readAtomic                      invalid  fractured read"]),
        (FRACTURED, "mixed", "all", 1, ["fractured read", "from readAtomic on"]),
        (SKEW, "rw-register", "serializable", 2, []),
        (("[:r :x [7]]", "[:r :x 8]"), "mixed", "readUncommitted", 1, ["nobody wrote"]),
        (("[:append :x 1]", "[:append :x 3] [:r :x [3 1]]"), "mixed", "all", 1, ["fit its own earlier [3]"]),
        *[
            (G0, "mixed", level, 1, ["write cycle"])
            for level in ("PL-1", "readCommitted", "readAtomic", "causal")
        ],
    ],
)
def test_elles_short_form_is_judged(
    tmp_path: Path, transactions: tuple[str, ...], model: str, level: str, code: int, text: list[Fact]
) -> None:
    path, out = tmp_path / "history.edn", io.StringIO()
    path.write_text("".join(f"{{:type :ok, :value [{steps}]}}\n" for steps in transactions))
    assert run(path, model, None, False, out, consistency=level) == code
    assert_mentions(out.getvalue(), *text)


@pytest.mark.parametrize("f", ["append", "w"])
def test_all_agrees_with_each_checker_and_the_fast_reader_with_the_general_one(
    tmp_path: Path, f: str
) -> None:
    path = tmp_path / "history.jsonl"
    for seed in SEEDS[::3]:
        events = []
        for op in random_history(seed, f):
            start, end = op.start, op.completed or 0
            events.append(Event(op.process, "invoke", "txn", None, op.value, start, session=op.session))
            events.append(Event(op.process, op.outcome, "txn", None, op.result or op.value, end))
        write_events(path, events)
        assert read_regular_file(path) is not None
        expected = check_isolation(pair_events(events), "serializable", all_levels=True).levels
        found = check_file(path, HistoryReader(path), "mixed", "all", 60).levels
        assert {name: found[name] for name in expected} == expected, f"seed {seed}"
        for name in ("readCommitted", "readAtomic", "causal"):
            assert found[name] == check_consistency(pair_events(events), name).result, f"seed {seed}"


def judged(folder: Path, text: str, model: str | None = None, level: str | None = None) -> dict[str, Any]:
    (folder / "history").write_text(text)
    out = io.StringIO()
    run(folder / "history", model, None, True, out, consistency=level)
    return json.loads(out.getvalue())


@pytest.mark.parametrize("name", ["read-committed", ":read-committed", "READ COMMITTED", "ReadCommitted"])
def test_elles_read_committed_is_refused_with_both_names_that_it_may_mean(tmp_path: Path, name: str) -> None:
    error = judged(tmp_path, edn("[[:w :x 1]]"), level=name)["error"]
    assert_mentions(error, "ambiguous", "adyaReadCommitted", "or readCommitted")


def test_names_that_differ_only_in_case_and_hyphens_are_one_model() -> None:
    models: dict[str, object] = {}
    for name in ACCEPTED:
        model = SPELLINGS.get(name, name)
        assert models.setdefault(name.replace("-", "").lower(), model) == model, name


def edn(*values: str) -> str:
    return "".join(f"{{:type :ok, :process 0, :f :txn, :value {value}}}\n" for value in values)


def json_lines(*values: Any) -> str:
    """Invocations and completions in turn, as the fast reader takes them."""
    return "".join(
        json.dumps({"process": 0, "type": ("invoke", "ok")[n % 2], "f": "txn", "value": value, "time": n})
        + "\n"
        for n, value in enumerate(values)
    )


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (edn("[[:append :x 1]]", '[[:r "x" nil]]'), ["line 2:", '"x"', ":x", "keys"]),
        (edn("[[:append 1 1]]", '[[:r "1" nil]]'), ["line 2:", '"1"', 1, "keys"]),
        (edn("[:g [[:w :x 1]]]", '["g" [[:r :x nil]]]'), ['"g"', ":g", "keys"]),
        (json_lines(*[[["w", 1, 1]]] * 2, *[[["r", "1", None]]] * 2), ['"1"', 1, "keys"]),
        (
            '{:process 0 :type :invoke :f :read :key :x} {:process 0 :type :ok :f :read :key "x"}',
            ['"x"', ":x", "keys"],
        ),
        (json_lines([["r", "x", None]], None), ["no value", "repeat"]),
        (
            edn("[[:append :x 1]]", "[[:r :x nil]]", "[[:append :x 1]]"),
            ["(event 3)", "appends 1 to x", "event 1"],
        ),
        (json_lines(*[[["append", "x", 1]]] * 4), ["unique", "(line 3)"]),
        (edn("[[:append :x 1]]", "[[:r :x [1]]]", "[[:r :x 1]]"), ["(event 3)", "read", "list x"]),
    ],
)
def test_a_history_that_could_be_misread_is_refused(tmp_path: Path, text: str, message: list[Fact]) -> None:
    assert_mentions(judged(tmp_path, text, "mixed", "serializable")["error"], *message)


def test_keys_of_different_kinds_are_read_if_their_names_differ(tmp_path: Path) -> None:
    text = edn('["x" [[:append :x "a"] [:append "y" 1] [:append 1 1]]]', '["x" [[:r :x ["a"]] [:r "y" [1]]]]')
    assert judged(tmp_path, text, "mixed", "all")["result"] == "valid"


@pytest.mark.parametrize(
    ("model", "level", "message"),
    [
        ("mixed", "read-atomic", ["nearest", "readAtomic", "session order"]),
        ("mixed", "cursor-stability", ["the nearest is snapshotIsolation"]),
        ("mixed", "monotonic-reads", ["did you mean monotonicReads?"]),
        ("mixed", "snapshot_isolation", ["did you mean snapshotIsolation?"]),
        ("list-append", "what", ["strongSessionSerializable"]),
        ("list", None, ["list-append"]),
    ],
)
def test_an_unknown_name_gets_the_nearest(
    tmp_path: Path, model: str, level: str, message: list[Fact]
) -> None:
    assert_mentions(judged(tmp_path, edn("[[:append :x 1]]"), model, level)["error"], *message)


@pytest.mark.parametrize(("f", "model"), [("append", "list-append"), ("w", "rw-register")])
def test_without_options_transactions_are_checked_for_strict_serializability(
    tmp_path: Path, f: str, model: str
) -> None:
    lines = json_lines(*[[[f, "x", 1]]] * 2, *[[["r", "x", None]]] * 2)
    for text in (lines, f"[{','.join(lines.splitlines())}]"):
        found = judged(tmp_path, text)
        assert (found["result"], found["consistency"], found["model"]) == (
            "invalid",
            "strictSerializable",
            model,
        )


def test_a_stale_read_in_a_session_is_no_fractured_read(tmp_path: Path) -> None:
    found = judged(tmp_path, edn("[[:w :x 1]]", "[[:r :x nil]]"), None, "readAtomic")
    assert found["anomaly"] == "no commit order"


def test_a_long_cycle_is_drawn_in_part_and_whole_in_json(tmp_path: Path) -> None:
    text = "".join(f"{{:type :ok, :value [[:r {n} nil] [:append {(n + 1) % 50} 1]]}}\n" for n in range(50))
    assert len(judged(tmp_path, text, None, "serializable")["anomalies"][0]["cycle"]) == 50
    out = io.StringIO()
    run(tmp_path / "history", None, None, False, out, consistency="serializable")
    assert out.getvalue().count(" session ") == 20
    assert "through 30 more transactions" in out.getvalue()


def _appends(count: int) -> list[dict[str, Any]]:
    return [
        {"process": 0, "type": kind, "f": "txn", "value": [["append", key, 1]], "time": 2 * key + step}
        for key in range(count)
        for step, kind in enumerate(("invoke", "ok"))
    ]


@pytest.mark.parametrize("level", ["serializable", "all", None])
@pytest.mark.parametrize("form", ["lines", "blank lines", "array"])
@pytest.mark.parametrize(("transactions", "code"), [(5, 0), (6, 2)])
def test_a_history_beyond_the_limit_is_refused_in_one_line(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    level: str | None,
    form: str,
    transactions: int,
    code: int,
) -> None:
    monkeypatch.setattr(limits, "MAX_EVENTS_IN_MEMORY", 10)
    events, path = _appends(transactions), tmp_path / "history.json"
    separator = "\n" if form == "lines" else "\n\n"
    path.write_text(
        json.dumps(events, indent=1) if form == "array" else separator.join(map(json.dumps, events))
    )
    if form == "lines" and code:
        monkeypatch.delattr(
            command, "read_regular_file"
        )  # Such a file is refused before it fills the memory.
    assert run(path, None, None, False, io.StringIO(), consistency=level) == code
    errors = capsys.readouterr().err.splitlines()
    assert [line.endswith("for up to 10 events") for line in errors] == ([True] if code else [])


def test_a_long_history_of_registers_is_still_asked_for_its_model(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(limits, "MAX_EVENTS_IN_MEMORY", 10)
    path = tmp_path / "history.json"
    path.write_text("\n".join(json.dumps(event | {"f": "write", "value": 1}) for event in _appends(6)))
    assert run(path, None, None, False, io.StringIO()) == 2
    assert "give --model" in capsys.readouterr().err


def test_a_lack_of_memory_is_one_line(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def exhaust(_: Path) -> None:
        raise MemoryError

    monkeypatch.setattr(command, "read_regular_file", exhaust)
    assert run(tmp_path / "history.json", None, None, False, io.StringIO(), consistency="serializable") == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert "not enough memory" in line
