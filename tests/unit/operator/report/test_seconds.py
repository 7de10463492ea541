"""A run's CSV, with a row for each second."""

import csv
from base64 import b64encode
from pathlib import Path

from msgspec.structs import replace

from faultlab.history.events import Event
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.report.seconds import format_seconds

from tests.unit.operator.judge.sample import MS, S, Sample, sample
from tests.unit.operator.judge.service_run import BEGINS, HEALED, REFUSED, between, service_run


def read_seconds(folder: Path) -> list[dict[str, str]]:
    with (folder / "seconds.csv").open(newline="") as file:
        return list(csv.DictReader(file))


def _list_rows(made: Sample, folder: Path) -> list[dict[str, str]]:
    (folder / "seconds.csv").write_bytes(format_seconds(load_run(made.write(folder))))
    return read_seconds(folder)


def test_the_judge_leaves_a_row_for_each_second_with_the_leader_and_the_faults(tmp_path: Path) -> None:
    made = sample(rate=40)
    judge_directory(made.write(tmp_path))
    rows = read_seconds(tmp_path)
    assert [int(row["second"]) for row in rows] == list(range(26))
    assert rows[12]["time"] == "2026-01-31T12:00:12.000000Z"
    for second, row in enumerate(rows):
        ends = [event.type for event in made.history if event.type != "invoke" and event.time // S == second]
        assert (int(row["operations"]), int(row["unknown"])) == (len(ends), ends.count("info"))
        assert int(row["errors"]) == ends.count("info"), "a cas that found another value is no error"
    assert [row["leader"] for row in rows[1:]] == ["demo-0"] * 9 + ["demo-2"] * 16
    assert [int(row["second"]) for row in rows if row["faults"]] == list(range(10, 20))
    assert b64encode((tmp_path / "seconds.csv").read_bytes()) in (tmp_path / "report.html").read_bytes()


def test_latencies_count_from_the_due_time_in_the_second_of_the_reply_and_are_else_empty(
    tmp_path: Path,
) -> None:
    made = sample(rate=1)
    made.history = []
    # When it was due, began and ended, in milliseconds.
    times = [*((1000, 1000, 1000 + took) for took in range(1, 101)), (1100, 1200, 4300), (3000, 3000, 3005)]
    for process, (due, start, end) in enumerate(times):
        made.history.append(Event(process, "invoke", "read", "k", None, start * MS, intended=due * MS))
        made.history.append(Event(process, "fail" if due == 3000 else "ok", "read", "k", None, end * MS))
    columns = ("second", "ok", "errors", "p50_ms", "p95_ms", "p99_ms", "max_ms")
    assert [",".join(map(row.__getitem__, columns)) for row in _list_rows(made, tmp_path)] == [
        "1,100,0,50.0,95.0,99.0,100.0",
        "2,0,0,,,,",
        "3,0,1,,,,",
        "4,1,0,3200.0,3200.0,3200.0,3200.0",
    ]


def test_a_services_requests_count_as_the_judge_counts_them_and_text_stays_text(tmp_path: Path) -> None:
    made = service_run(between(BEGINS, HEALED, REFUSED), "")
    made.change(faults=(replace(made.record.faults[0], does="=1+1"),))
    rows = _list_rows(made, tmp_path)
    assert len(rows) == 30
    for second, row in enumerate(rows[:29]):
        began = sum(event.type == "invoke" and event.time // S == second for event in made.history)
        expected = (0, began, False, "'=1+1") if 10 <= second < 20 else (began, 0, True, "")
        assert (int(row["ok"]), int(row["errors"]), bool(row["p50_ms"]), row["faults"]) == expected
        assert row["leader"] == row["unknown"] == ""


def test_a_run_without_operations_has_only_the_headings(tmp_path: Path) -> None:
    made = sample(rate=1)
    made.history = []
    made.change(load_started_at=None)
    assert _list_rows(made, tmp_path) == []
    assert (tmp_path / "seconds.csv").read_text().startswith("second,time,operations,")
