"""Plume and AWDIT files have the limits of other histories."""

from pathlib import Path

import pytest

from faultlab.history import HistoryError, limits, read_events


@pytest.mark.slow
@pytest.mark.parametrize("step", ["w({},1,0,7)\n", "w {} 1\n"])
def test_a_transaction_is_limited_like_one_event(tmp_path: Path, step: str) -> None:
    file, line = tmp_path / "history", step.format("k" * 1024)
    file.write_text(line * 4000)
    assert len(list(read_events(file))) == 2
    file.write_text(line * 4100)
    with pytest.raises(HistoryError, match=r"line 1: .*transaction.*4 MiB"):
        list(read_events(file))


def test_the_number_of_transactions_is_limited(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "MAX_TEXT_TRANSACTIONS", 2)
    file = tmp_path / "history"
    file.write_text("w x 1\n-----\n" * 2)
    assert len(list(read_events(file))) == 4
    file.write_text("w x 1\n-----\n" * 3)
    with pytest.raises(HistoryError, match=r"line 5: .*2 transactions"):
        list(read_events(file))
