"""Histories as people have them: the same few events, saved in many ways, are read the same."""

import bz2
import gzip
import io
import json
import lzma
import sys
from compression import zstd
from pathlib import Path
from typing import Any

import pytest

from faultlab.checker import check
from faultlab.history import Event, HistoryError, HistoryReader, pair_events, read_events, write_events

ROWS: list[dict[str, Any]] = [
    {"process": process, "type": kind, "f": f, "key": "x", "value": value, "time": time}
    for process, kind, f, value, time in [
        (0, "invoke", "write", 1, 10),
        (0, "ok", "write", 1, 20),
        (0, "invoke", "write", "é", 30),
        (0, "ok", "write", "é", 40),
        (1, "invoke", "read", None, 50),
        (1, "ok", "read", 1, 60),
    ]
]
EVENTS = [Event(**row) for row in ROWS]
LINES = [json.dumps(row, ensure_ascii=False) for row in ROWS]
TEXT = "".join(f"{line}\n" for line in LINES)


def read(tmp_path: Path, data: str | bytes) -> list[Event]:
    path = tmp_path / "history"
    path.write_bytes(data.encode() if isinstance(data, str) else data)
    return list(read_events(path))


@pytest.mark.parametrize(
    "data",
    [
        TEXT.encode("utf-8-sig"),
        gzip.compress(TEXT.encode()),
        gzip.compress(TEXT.encode("utf-8-sig")),
        bz2.compress(TEXT.encode()),
        lzma.compress(TEXT.encode()),
        zstd.compress(TEXT[:200].encode()) + zstd.compress(TEXT[200:].encode()),
        TEXT.replace("\n", "\r\n"),
        TEXT.replace("\n", "\n\n"),
        TEXT.replace("\n", "\r"),
        "\n".join(f"  {line}," for line in LINES),
        TEXT.replace("}", ",}"),
        TEXT.replace("0}", '0"}').replace('"time": ', '"time": "'),
        TEXT.replace('"process": 0', '"process": 0.0'),
        json.dumps(ROWS),
        json.dumps(ROWS, indent=2),
        "[\n" + ",\n".join(LINES) + "\n]\n",
        "[\n" + ",\n".join(LINES) + ",\n]",
        "\n".join(json.dumps(row, indent=4) for row in ROWS),
    ],
    ids=[
        "byte-order mark", "gzip", "gzip with a mark",
        "bzip2", "xz", "zstd in two frames", "Windows' line ends", "blank lines",
        "old Macs' line ends", "trailing commas", "commas before braces", "times as text",
        "processes with a decimal point", "array", "array over many lines", "array by lines",
        "array with a last comma", "objects over many lines",
    ],
)  # fmt: skip
def test_a_history_is_read_however_it_was_saved(data: str | bytes, tmp_path: Path) -> None:
    assert read(tmp_path, data) == EVENTS


def test_long_files_are_read_in_pieces(tmp_path: Path) -> None:
    events = [Event(n, kind, "write", "é", n, 10 * n) for n in range(3000) for kind in ("invoke", "ok")]  # type: ignore[arg-type]
    write_events(tmp_path / "h", events)
    text = (tmp_path / "h").read_text()
    assert read(tmp_path, text.encode("utf-8-sig")) == events
    assert read(tmp_path, f"[{text.replace(chr(10), ',')}]") == events


def without(*names: str) -> str:
    return "\n".join(json.dumps({name: row[name] for name in row if name not in names}) for row in ROWS)


def test_what_is_missing_or_of_another_kind_means_what_it_must(tmp_path: Path) -> None:
    assert {event.key for event in read(tmp_path, without("key"))} == {None}
    assert {event.key for event in read(tmp_path, TEXT.replace('"x"', "7"))} == {"7"}
    untimed = read(tmp_path, without("time"))
    assert [event.time for event in untimed] == [1, 2, 3, 4, 5, 6], "the order of lines"
    seconds = read(tmp_path, "\n".join(json.dumps({**row, "time": row["time"] / 1e9}) for row in ROWS))
    assert [event.time for event in seconds] == [10, 20, 30, 40, 50, 60]
    failed = {**ROWS[1], "type": "fail", "error": ["timeout", {"node": "n1"}]}
    assert read(tmp_path, f"{LINES[0]}\n{json.dumps(failed)}")[1].error == '["timeout",{"node":"n1"}]'
    nemesis = {"process": "nemesis", "type": "info", "f": "start"}
    assert len(read(tmp_path, f"{LINES[0]}\n{json.dumps(nemesis)}\n{LINES[1]}")) == 3


EDN = """{:type :invoke, :f :write, :value 1, :process 0, :time 10, :index 0}
{:type :ok, :f :write, :value 1, :process 0, :time 20, :index 1}
{:type :info, :f :start, :process :nemesis, :time 22, :value [:isolated {"n1" #{"n2" "n3"}}]} ; cut
{:type :invoke, :f :cas, :value [1 2], :process 0, :time 30}
{:type :info, :f :cas, :value [1 2], :process 0, :time 40, :error [:timeout "n1"], :node "n1"}
{:type :invoke, :f :read, :value nil, :process 1, :time 50, :final? true}
{:type :ok, :f :read, :value 2, :process 1, :time 60}
"""


@pytest.mark.parametrize(
    "text",
    [EDN, f"[{EDN}]", EDN.replace("{:type", "#jepsen.history.Op{:type"), EDN.replace(", :", ",\n  :")],
    ids=["one a line", "vector", "tagged", "over many lines"],
)
def test_jepsens_edn(text: str, tmp_path: Path) -> None:
    events = read(tmp_path, text)
    write, cas, seen = pair_events(events)
    assert (write.value, cas.value, cas.outcome, cas.error) == (1, [1, 2], "info", '["timeout","n1"]')
    assert (seen.value, seen.result, seen.start, seen.end) == (None, 2, 50, 60)
    assert check(events, "cas-register").result == "valid"


@pytest.mark.parametrize("read_at", [15, 20], ids=["time runs back", "times are equal"])
def test_jepsens_index_decides_the_order(read_at: int, tmp_path: Path) -> None:
    lines = [
        "{:type :invoke, :f :write, :value 7, :process 0, :time 10, :index 0}\n",
        "{:type :ok, :f :write, :value 7, :process 0, :time 20, :index 1}\n",
        f"{{:type :invoke, :f :read, :value nil, :process 1, :time {read_at}, :index 2}}\n",
        "{:type :ok, :f :read, :value nil, :process 1, :time 30, :index 3}\n",
    ]
    for text in ("".join(lines), "".join(reversed(lines))):
        events = read(tmp_path, text)
        assert [event.time for event in events] == [10, 20, 21, 30]
        assert check(events, "register").result == "invalid"
    repeated = "".join(lines).replace(":index 2", ":index 0")
    assert read(tmp_path, repeated)[2].time == read_at


LOG = """INFO  jepsen.core - Worker 0 starting
INFO  jepsen.util - 0\t:invoke\t:write\t1
INFO  jepsen.util - 0\t:ok\t:write\t1
INFO  jepsen.util - :nemesis\t:info\t:start\tnil
INFO  jepsen.util - 0\t:invoke\t:cas\t[1 2]
INFO  jepsen.util - 0\t:info\t:cas\t:timed-out
INFO  jepsen.util - 1\t:invoke\t:read\tnil
INFO  jepsen.util - 1\t:ok\t:read\t{}
INFO  jepsen.core - Everything looks good!
"""


def test_jepsens_text_logs(tmp_path: Path) -> None:
    for text in (LOG, LOG.replace("\t", "   "), LOG.replace("INFO  jepsen.util - ", "")):
        for seen, verdict in [("1", "valid"), ("2", "valid"), ("nil", "invalid")]:
            events = read(tmp_path, text.format(seen))
            found = check(events, "cas-register")
            assert (found.result, found.operations) == (verdict, 3), text


def test_keys_may_appear_in_the_values_as_by_jepsens_independent(tmp_path: Path) -> None:
    def tuples(*seen: int) -> list[Event]:
        rows = [("write", "[1 5]", "[1 5]"), ("write", "[2 6]", "[2 6]"), ("cas", "[1 [5 7]]", "[1 [5 7]]")]
        rows += [("read", f"[{key} nil]", f"[{key} {value}]") for key, value in enumerate(seen, start=1)]
        return read(tmp_path, "\n".join(
            f"{{:process 0 :type {kind} :f :{f} :value {value} :time {10 * n}}}"
            for n, (f, asked, answered) in enumerate(rows)
            for kind, value in ((":invoke", asked), (":ok", answered))
        ))  # fmt: skip

    sound, stale = check(tuples(7, 6), "cas-register"), check(tuples(5, 6), "cas-register")
    assert (sound.result, sound.keys) == ("valid", 2)
    assert (stale.result, stale.key) == ("invalid", "1")
    lists = [msg for value in ([1, 5], [2, 6]) for msg in (("invoke", value), ("ok", value))]
    events = [Event(0, kind, "write", None, value, n) for n, (kind, value) in enumerate(lists)]  # type: ignore[arg-type]
    reads = [Event(1, "invoke", "read", None, None, 9), Event(1, "ok", "read", None, [2, 6], 10)]
    assert check([*events, *reads], "register").keys == 1, "a register of lists"
    reads = [Event(1, "invoke", "read", None, [2, None], 9), Event(2, "invoke", "write", None, 3, 10)]
    with pytest.raises(HistoryError, match=r'event 6\): its value is not \[key, value\].*"key"'):
        check([*events, *reads], "register")


@pytest.mark.parametrize(
    ("data", "says"),
    [
        (f"{LINES[0]}\n{LINES[1][:40]}", r"line 2: .*inside an object.*cut off"),
        (TEXT.replace('"ok"', '"done"', 1), r'line 2: .*"type".*"done".*invoke, ok, fail or info'),
        (TEXT.replace('"process": 0', '"client": 0', 1), r'line 1: .*no "process"; write'),
        (TEXT.replace('"process": 1', '"process": null', 1), 'line 5: .*"process" is null'),
        (TEXT.replace('"time": 30', '"time": "10:00"', 1), r'line 3: .*"time".*"10:00".*nanoseconds'),
        (TEXT.replace('"time": 30', '"time": 30.5', 1), r'line 3: .*"time".*seconds.*before.*whole'),
        (TEXT.replace('"x"', "7", 1).replace('"x"', '"7"'), r'line 2: .*"7" and 7'),
        (f"{LINES[0]}\n[1, 2]", r"line 2: .*found \[1,2\]; write one JSON object"),
        (TEXT.encode("latin-1"), "line 3: .*UTF-8"),
        (TEXT.encode("utf-16"), "line 1: .*save the file as UTF-8"),
        (EDN.encode("utf-16"), "line 1: .*save the file as UTF-8"),
        (json.dumps(ROWS, indent=0).replace('"ok"', "ok", 1), "line 12: .*JSON is malformed"),
        (json.dumps(ROWS, indent=0)[:-40], "JSON is malformed"),
        (EDN.replace(":ok", ":okay", 1), 'line 2: .*"type" is "okay"'),
        (EDN[:-10], r"line 7: .*inside an element"),
        (b"JEPSEN\0\0\0\1", r"binary.*history.edn"),
        (gzip.compress(TEXT.encode())[:-20], r"compressed.*damaged"),
        (zstd.compress(TEXT.encode()) + b"junk" * 4, r"compressed.*damaged"),
        ("time,process\n1,2\n", "line 1: not a history event.* in 'time,process'"),
        ('{"a":' * 100_000, "line 1: not a history event"),
        ("[" * 100_000, "line 1: not a history event"),
        ("{:a " * 100_000, "line 1: not a history event"),
    ],
)  # fmt: skip
def test_what_is_wrong_is_reported_with_its_line_and_what_to_write(
    data: str | bytes, says: str, tmp_path: Path
) -> None:
    with pytest.raises(HistoryError, match=f"history.*{says}"):
        read(tmp_path, data)


def test_events_know_their_lines(tmp_path: Path) -> None:
    path = tmp_path / "h"
    path.write_text("\n\n" + "\n\n".join(LINES))
    reader = HistoryReader(path)
    assert list(reader) == EVENTS
    assert [reader.line_of(number) for number in (1, 2, 6)] == [3, 5, 13]


def test_standard_input(monkeypatch: pytest.MonkeyPatch) -> None:
    stdin = io.TextIOWrapper(io.BytesIO(gzip.compress(TEXT.encode())))
    monkeypatch.setattr(sys, "stdin", stdin)
    assert list(HistoryReader(None)) == EVENTS
    assert not stdin.closed


@pytest.mark.parametrize("newline", ["\n", "\r\n", "\r"])
def test_a_comment_in_edn_ends_with_its_line_or_the_file(tmp_path: Path, newline: str) -> None:
    lines = ["; first", "{:process 0, ; inside", ":type :invoke, :f :read, :value nil}", "; last"]
    (tmp_path / "history.edn").write_bytes(newline.join(lines).encode())
    assert [event.f for event in read_events(tmp_path / "history.edn")] == ["read"]
