"""A pytest plugin for one round of one part: it leaves out what the ledger has, and records what ends.

A test can name its failure with `record_property("failure", NAME)`.
"""

import re
import zlib
from collections import defaultdict
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import msgspec
import pytest

from tests.soak.ledger import FAILED, PASSED, SKIPPED, Entry, Ledger, Plan, runs_that_count


class Round(msgspec.Struct, frozen=True):
    """One round of a part. Round N runs the tests that have fewer than N runs."""

    ledger: str
    part: str
    number: int
    runs: int
    commit: str
    shard: int = 1
    shards: int = 1
    min_runs: int = 1
    """The part is complete only after this many runs, even if the user asks for fewer now."""

    def is_mine(self, test: str) -> bool:
        """Returns whether the test is in this shard. Only its name decides, so new tests do not move it."""
        return zlib.crc32(test.encode()) % self.shards == self.shard - 1

    def is_due(self, test: str, entries: dict[str, list[Entry]]) -> bool:
        return self.is_mine(test) and len(runs_that_count(entries.get(test, []), self.commit)) < self.number


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--soak-round", metavar="JSON", help="set by `python -m tests.soak`")


def pytest_configure(config: pytest.Config) -> None:
    this = msgspec.json.decode(config.getoption("--soak-round"), type=Round)
    if hasattr(config, "workerinput"):  # A worker of pytest-xdist, whose reports go to the first process.
        done = config.workerinput["soak_done"]
    else:
        entries = Ledger(Path(this.ledger)).entries(this.part)
        done = [test for test in entries if not this.is_due(test, entries)]
        config.pluginmanager.register(Recorder(this))
    config.pluginmanager.register(Selector(this, done))


class Selector:
    def __init__(self, this: Round, done: list[str]) -> None:
        self._round = this
        self._done = set(done)

    @pytest.hookimpl(optionalhook=True)
    def pytest_configure_node(self, node: Any) -> None:
        """All workers must select the same tests, also one that replaces a crashed worker an hour later."""
        node.workerinput["soak_done"] = list(self._done)

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        this = self._round
        plan = Plan(this.part, max(this.runs, this.min_runs), [test.nodeid for test in items])
        Ledger(Path(this.ledger)).write_plan(plan)
        due: list[pytest.Item] = []
        others: list[pytest.Item] = []
        for test in items:
            if this.is_mine(test.nodeid) and test.nodeid not in self._done:
                due.append(test)
            else:
                others.append(test)
        config.hook.pytest_deselected(items=others)
        items[:] = due


class Recorder:
    def __init__(self, this: Round) -> None:
        self._round = this
        self._ledger = Ledger(Path(this.ledger))
        self._reports: defaultdict[str, list[pytest.TestReport]] = defaultdict(list)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._reports[report.nodeid].append(report)
        # The last report is that of the teardown, or the one that pytest-xdist makes for a crashed worker.
        if report.when in ("setup", "call"):
            return
        reports = self._reports.pop(report.nodeid)
        entry = Entry(
            part=self._round.part,
            test=report.nodeid,
            outcome=_outcome(reports),
            seconds=round(sum(phase.duration for phase in reports), 1),
            commit=self._round.commit,
            ended_at=datetime.now(UTC).isoformat(timespec="milliseconds"),
        )
        self._ledger.add(entry)
        if entry.failed:
            self._keep_output(entry, [phase for phase in reports if phase.failed])

    def _keep_output(self, entry: Entry, failures: list[pytest.TestReport]) -> None:
        """Writes a failure's output at once. pytest prints it only at the end, which may be hours away."""
        name = re.sub(r"[^\w.-]+", "-", entry.test.rpartition("::")[2])[-120:]
        file = self._ledger.folder / "failures" / f"{entry.ended_at.replace(':', '')}-{name}.txt"
        file.parent.mkdir(exist_ok=True)
        texts: list[str] = []
        for failure in failures:
            texts += [failure.longreprtext, failure.capstdout, failure.capstderr]
        file.write_text("\n".join([entry.test, *texts]), errors="replace")


def _outcome(reports: list[pytest.TestReport]) -> str:
    if any(report.failed for report in reports):
        return str(dict(reports[-1].user_properties).get("failure", FAILED))
    return SKIPPED if any(report.skipped for report in reports) else PASSED
