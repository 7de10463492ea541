"""A run's files are refused with a reason if they are nested deeply or are not UTF-8."""

from pathlib import Path

import pytest

from faultlab_operator.judge.verdict_file import find_verdict, read_verdict
from faultlab_operator.runs.errors import RecordError
from faultlab_operator.runs.reading import read_record, read_run_events


@pytest.mark.parametrize("depth", [500, 100_000])
def test_deep_nesting_is_refused(tmp_path: Path, depth: int) -> None:
    for name in ("run.json", "events.ndjson", "verdict.json"):
        (tmp_path / name).write_text('{"x":' + "[" * depth + "]" * depth + "}\n")
    with pytest.raises(RecordError, match=r"run\.json: .* nested deeper"):
        read_record(tmp_path)
    with pytest.raises(RecordError, match=r"line 1: .* nested deeper"):
        read_run_events(tmp_path)
    with pytest.raises(RecordError, match=r"verdict\.json .* nested deeper"):
        read_verdict(tmp_path)
    assert find_verdict(tmp_path) is None


def test_a_record_in_another_encoding_is_refused(tmp_path: Path) -> None:
    (tmp_path / "run.json").write_bytes('{"scenario": "café"}'.encode("latin-1"))
    with pytest.raises(RecordError, match="UTF-8"):
        read_record(tmp_path)
