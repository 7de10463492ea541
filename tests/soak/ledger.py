"""What the soak has run so far: a folder to which each finished test adds a line.

Every pytest session appends to a file of its own, so the ledgers of several machines are merged by copying.
"""

import codecs
import os
import secrets
from collections import defaultdict
from collections.abc import Iterator
from itertools import takewhile
from pathlib import Path

import msgspec

from tests.soak.commits import is_older

PASSED = "passed"
FAILED = "failed"
SKIPPED = "skipped"


class Entry(msgspec.Struct, frozen=True):
    """One run of one test."""

    part: str
    test: str
    outcome: str
    """PASSED, SKIPPED, FAILED, or the test's own name for a failure, such as a scenario's wrong verdict."""
    seconds: float
    commit: str
    ended_at: str

    @property
    def failed(self) -> bool:
        return self.outcome not in (PASSED, SKIPPED)

    @property
    def skipped(self) -> bool:
        return self.outcome == SKIPPED


class Plan(msgspec.Struct, frozen=True):
    """What a part has to run before it is complete."""

    part: str
    runs: int
    tests: list[str]


class Ledger:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._session = secrets.token_hex(4)

    def add(self, entry: Entry) -> None:
        self.folder.mkdir(parents=True, exist_ok=True)
        with (self.folder / f"{entry.part}-{self._session}.ndjson").open("ab") as file:
            file.write(msgspec.json.encode(entry) + b"\n")

    def entries(self, part: str) -> dict[str, list[Entry]]:
        """The runs of each test, oldest first. A run that was copied twice is one run."""
        entries: list[Entry] = []
        for file in sorted(self.folder.rglob("*.ndjson")):  # Whoever merges ledgers may rename the files.
            entries += [entry for entry in _entries_in(file) if entry.part == part]
        by_test = defaultdict(list)
        for entry in sorted(dict.fromkeys(entries), key=lambda run: run.ended_at):
            by_test[entry.test].append(entry)
        return dict(by_test)

    def write_plan(self, plan: Plan) -> None:
        self.folder.mkdir(parents=True, exist_ok=True)
        draft = self.folder / f".{self._session}"
        draft.write_bytes(msgspec.json.format(msgspec.json.encode(plan), indent=1) + b"\n")
        os.replace(draft, self.folder / f"{plan.part}.json")  # Another shard may be reading it.

    def plan(self, part: str) -> Plan | None:
        file = self.folder / f"{part}.json"
        try:
            return msgspec.json.decode(file.read_bytes(), type=Plan)
        except FileNotFoundError:
            return None
        except msgspec.DecodeError as error:
            raise ValueError(f"{file} is not a plan of the soak: {error}") from None


def _entries_in(file: Path) -> Iterator[Entry]:
    lines = file.read_bytes().removeprefix(codecs.BOM_UTF8).splitlines(keepends=True)
    for number, line in enumerate(lines, start=1):
        if line.isspace():
            continue
        try:
            yield msgspec.json.decode(line, type=Entry)
        except msgspec.DecodeError as error:
            # A line without its end is a run whose record a crash cut short.
            if line.endswith((b"\n", b"\r")):
                raise ValueError(f"{file} is not a ledger of the soak: line {number}: {error}") from None


def runs_that_count(entries: list[Entry], commit: str) -> list[Entry]:
    """Which of a test's runs still say something about the code at `commit`.

    A failure is never retried on the same code. On other code, which may have the repair, the test starts
    from nothing: its passes before the repair no longer count either. An older commit is no repair, as when
    one of several machines has an old checkout. Older means an ancestor, or one that ran before the failure.
    """
    earlier = takewhile(lambda entry: entry.commit != commit, entries)
    broken = {entry.commit for entry in earlier if entry.failed and not is_older(commit, entry.commit)}
    counted: list[Entry] = []
    for entry in entries:
        if entry.commit in broken:
            counted.clear()
        elif not entry.skipped:
            counted.append(entry)
    return counted
