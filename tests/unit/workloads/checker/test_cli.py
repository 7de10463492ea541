"""`faultlab check`: what is printed, and the exit code."""

import io
import json
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from faultlab.checker.cli import run
from faultlab.history import Event, write_events

from tests.support.sentences import Fact, assert_mentions

History = Callable[..., list[Event]]


def ran(path: Path, model: str, *, as_json: bool = False, time_limit_s: float = 10) -> tuple[int, str]:
    out = io.StringIO()
    return run(path, model, time_limit_s, as_json, out), out.getvalue()


@pytest.fixture
def stale(tmp_path: Path, history: History) -> Path:
    rows = [
        (0, "write", 1, 0, 2_000_000),
        (0, "write", 2, 3_000_000, 4_000_000),
        (1, "read", 1, 5_000_000, 6_500_000),
    ]
    path = tmp_path / "stale.ndjson"
    write_events(path, history(*rows, (2, "write", 3, 6_000_000, 6_000_000, "info")))
    return path


def test_valid_is_0(tmp_path: Path, history: History) -> None:
    path = tmp_path / "h.ndjson"
    write_events(path, history((0, "write", 1, 0, 1), (1, "read", 1, 2, 3)))
    code, text = ran(path, "register")
    assert code == 0
    assert_mentions(text, "valid:", "2 operations", "1 key", "model register", absent="not linearizable")


@pytest.mark.parametrize(
    ("written", "read", "expected"),
    [
        ((1, "fail"), (1, "fail"), 2),
        ((1, "info"), (1, "info"), 2),
        ((1, "ok"), (1, "fail"), 2),
        ((None, "ok"), (None, "ok"), 2),
        ((1, "ok"), (None, "ok"), 1),
        ((1, "ok"), (1, "ok"), 0),
    ],
)
def test_a_history_in_which_no_value_was_read_is_not_valid(
    tmp_path: Path, history: History, written: tuple, read: tuple, expected: int
) -> None:
    path = tmp_path / "h.ndjson"
    write_events(
        path, history((0, "write", written[0], 0, 1, written[1]), (1, "read", read[0], 2, 3, read[1]))
    )
    assert ran(path, "register")[0] == expected
    result = json.loads(ran(path, "register", as_json=True)[1])["result"]
    assert result == ("valid", "invalid", "unknown")[expected]


def test_an_empty_history_is_unknown(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    path = tmp_path / "h.ndjson"
    path.touch()
    assert ran(path, "register") == (2, "")
    assert_mentions(capsys.readouterr().err, f"{path}:", "no operation")
    code, text = ran(path, "register", as_json=True)
    assert (code, json.loads(text)["result"]) == (2, "unknown")


def test_invalid_is_1_with_the_window_as_a_table(stale: Path) -> None:
    code, text = ran(stale, "register")
    assert code == 1
    assert_mentions(text, "invalid:", "3 operations", "k", "not linearizable", "write 1, write 2")
    table = text.splitlines()[2:]
    assert table[0].split()[:4] == ["order", "event", "process", "operation"]
    assert [line.split()[0] for line in table[1:4]] == ["1", "2", "-"]
    assert "read -> 1" in table[3]
    assert "5.000" in table[3]
    assert table[3].rstrip().endswith("|")
    assert table[1].index("|") < table[2].index("|") < table[3].index("|"), "bars follow time"


def test_invalid_as_json_has_the_window_in_full(stale: Path) -> None:
    code, text = ran(stale, "register", as_json=True)
    found = json.loads(text)
    assert code == 1
    assert (found["result"], found["model"], found["key"], found["keys"]) == ("invalid", "register", "k", 1)
    assert found["elapsedMs"] > 0
    assert [(o["process"], o["f"], o["start"], o["end"]) for o in found["window"]] == [
        (0, "write", 0, 2_000_000),
        (0, "write", 3_000_000, 4_000_000),
        (1, "read", 5_000_000, 6_500_000),
    ]


def test_standard_input_is_a_dash(stale: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(stale.read_bytes())))
    assert ran(Path("-"), "register")[0] == 1


def test_states_and_values_are_shown_as_json(tmp_path: Path, history: History) -> None:
    for model, (first, second), message in [
        ("register", (0.5, 0.25), "after write 0.5, write 0.25 the state is 0.25, where read -> 0.5"),
        ("register", ({"a": None}, [True]), 'after write {"a": null}, write [true] the state is [true]'),
        ("register", ("1", 1), 'after write "1", write 1 the state is 1, where read -> "1"'),
        ("kv", ("a", "b"), 'the state is {"k": "b"}'),
        ("append", ("a'", 'b"'), r'the state is "b\""'),
    ]:
        write, read = ("put", "get") if model == "append" else ("write", "read")
        write_events(
            tmp_path / "h", history((0, write, first, 0, 1), (0, write, second, 2, 3), (1, read, first, 4, 5))
        )
        assert message in ran(tmp_path / "h", model)[1]


def test_what_is_wrong_is_reported_with_its_line(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    path = tmp_path / "h"
    write_events(path, [Event(1, "invoke", "lpush", "k", 1, 1)])
    path.write_bytes(b"\n\n" + path.read_bytes())
    assert ran(path, "register")[0] == 2
    output = capsys.readouterr().err
    assert_mentions(output, "register", "read, write, delete", "not lpush")
    assert output.endswith("(line 3)\n")


def test_unknown_is_2(stale: Path) -> None:
    code, text = ran(stale, "register", time_limit_s=0)
    assert code == 2
    assert_mentions(text, "unknown:", "out of time", "0 s")


@pytest.mark.parametrize(
    ("name", "content", "model", "says"),
    [
        ("missing.ndjson", None, "register", ["missing.ndjson:", "No such file"]),
        ("broken.ndjson", b"{nothing\n", "register", ["broken.ndjson, line 1:", "history event"]),
        ("binary.ndjson", b"\xff\xfe\x00\n", "register", ["binary.ndjson, line 1"]),
        (
            "pair.ndjson",
            b'{"process":1,"type":"ok","f":"read","key":"k","value":1,"time":1}\n',
            "register",
            ["pair.ndjson:", "event 1", "process 1", "ok read k", "completes nothing"],
        ),
        ("model.ndjson", b"", "queue", ["there is no model 'queue'"]),
    ],
)
def test_what_cannot_be_judged_is_2_with_the_reason(
    name: str,
    content: bytes | None,
    model: str,
    says: list[Fact],
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
) -> None:
    path = tmp_path / name
    if content is not None:
        path.write_bytes(content)
    code, text = ran(path, model)
    assert (code, text) == (2, "")
    assert_mentions(capsys.readouterr().err, *says)
    code, text = ran(path, model, as_json=True)
    assert code == 2
    assert json.loads(text)["result"] == "unknown"
    assert_mentions(json.loads(text)["error"], *says)


def test_a_directory_is_no_history(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert ran(tmp_path, "register")[0] == 2
    assert "cannot be read" in capsys.readouterr().err


def test_control_characters_are_printed_as_escapes(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    odd, path = "\x1b[31m\x9b\x7f[/bold]\nvalid: é", tmp_path / "h"
    write_events(
        path, [Event(odd, "invoke", "read", odd, None, 1, member=odd), Event(odd, "ok", "read", odd, odd, 2)]
    )
    table, document = ran(path, "register")[1], ran(path, "register", as_json=True)[1]
    assert ran(path, "mutex")[0] == 2
    for text in (table, document, capsys.readouterr().err):
        assert r"\u001b[31m\u009b\u007f[/bold]\nvalid: é" in text
        assert all(line.isprintable() and not line.startswith("valid") for line in text.split("\n"))
    assert json.loads(document)["key"] == odd
