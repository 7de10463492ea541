"""The panels of a step: folding logs loses no difference, and runs without panels still play."""

from random import Random

import msgspec
import pytest

from faultlab_course.cli.learn.stepper import print_steps
from faultlab_course.mechanism import MAX_COLUMNS, Entry, Log, align_logs
from faultlab_course.run import Run

RECORDED_BY_AN_EARLIER_RELEASE = b"""{"origin": "recorded", "settings": {}, "facts": {}, "steps": [
  {"atMs": 0, "text": "db-0 is the primary.", "members": [{"name": "db-0", "role": "primary"}]},
  {"atMs": 9, "text": "db-0 is killed.", "members": [{"name": "db-0", "state": "down"}]}]}"""


def log(name: str, terms: list[int], commit: int) -> Log:
    entries = [
        Entry(first=index, last=index, text=f"e{index}", term=term, settled=index <= commit)
        for index, term in enumerate(terms, 1)
    ]
    return Log(name=name, entries=tuple(entries))


def by_index(of: Log) -> dict[int, tuple[int | None, bool]]:
    return {
        index: (entry.term, entry.settled)
        for entry in of.entries
        for index in range(entry.first, entry.last + 1)
    }


@pytest.mark.parametrize("seed", range(20))
def test_folded_logs_share_their_columns_and_keep_every_term_and_commit(seed: int) -> None:
    rng = Random(seed)
    logs = [
        log(name, sorted(rng.choices((1, 2, 3), k=rng.randrange(30))), rng.randrange(30)) for name in "abc"
    ]
    folded = align_logs(logs)
    assert list(map(by_index, folded)) == list(map(by_index, logs))
    columns = {(entry.first, entry.last) for folded_log in folded for entry in folded_log.entries}
    assert sum(last - first + 1 for first, last in columns) == max(len(log.entries) for log in logs)


def test_a_short_log_is_spelled_out_and_a_long_one_shows_its_end() -> None:
    (short,) = align_logs([log("a", [1] * MAX_COLUMNS, 2)])
    assert [entry.text for entry in short.entries] == [f"e{index + 1}" for index in range(MAX_COLUMNS)]
    (long,) = align_logs([log("a", [1] * 500, 500)])
    assert [(entry.first, entry.last, entry.text) for entry in long.entries] == [
        (1, 499, "…"),
        (500, 500, "e500"),
    ]


def test_a_run_without_state_still_plays(capsys: pytest.CaptureFixture[str]) -> None:
    print_steps(msgspec.json.decode(RECORDED_BY_AN_EARLIER_RELEASE, type=Run))
    output = capsys.readouterr().out
    assert "db-0 is killed." in output
    assert "DOWN" in output
    assert "marks what" not in output
