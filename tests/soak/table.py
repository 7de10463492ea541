"""The table of outcomes, as Markdown: the totals of each part, and a row for each test."""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from tests.soak.ledger import Entry, Ledger, runs_that_count


@dataclass(frozen=True)
class Row:
    test: str
    runs: list[Entry]
    failed_before: list[str]
    """The commits at which it failed, before the runs that count."""
    missing_runs: int
    skipped: bool

    @property
    def failed(self) -> bool:
        return any(run.failed for run in self.runs)

    @property
    def varies(self) -> bool:
        return len({run.outcome for run in self.runs}) > 1

    @property
    def seconds(self) -> float:
        return sum(run.seconds for run in self.runs)


def rows_of(ledger: Ledger, part: str) -> list[Row] | None:
    """None if the part was never begun. A failure stays in its row until the test has run on other code."""
    plan, entries = ledger.plan(part), ledger.entries(part)
    if plan is None:
        if entries:
            raise ValueError(
                f"{ledger.folder / part}.json is missing: it lists the tests that {part} must run"
            )
        return None
    rows = []
    for test in sorted({*plan.tests, *entries}):
        seen = entries.get(test, [])
        ran = [entry for entry in seen if not entry.skipped]
        runs = runs_that_count(ran, ran[-1].commit) if ran else []
        failed_before = sorted({entry.commit for entry in ran if entry.failed and entry not in runs})
        skipped = bool(seen) and not ran
        row = Row(test, runs, failed_before, 0 if skipped else max(0, plan.runs - len(runs)), skipped)
        # The plan is that of the last session, which may have selected fewer tests.
        if test in plan.tests or row.failed:
            rows.append(row)
    return rows


def totals(parts: dict[str, list[Row] | None]) -> list[str]:
    lines: list[Sequence[object]] = []
    for part, rows in parts.items():
        lines.append((part, "not begun", *[""] * 6) if rows is None else _total(part, rows))
    lines.append(_total("all", [row for rows in parts.values() for row in rows or ()]))
    return _markdown(("part", "tests", "runs", "runs to do", "failed", "vary", "skipped", "minutes"), lines)


def _total(name: str, rows: list[Row]) -> Sequence[object]:
    return (
        name,
        len(rows),
        sum(len(row.runs) for row in rows),
        sum(row.missing_runs for row in rows),
        sum(row.failed for row in rows),
        sum(row.varies for row in rows),
        sum(row.skipped for row in rows),
        round(sum(row.seconds for row in rows) / 60),
    )


def details(rows: Iterable[Row]) -> list[str]:
    lines = []
    for row in rows:
        counts = Counter(run.outcome for run in row.runs)
        outcomes = ", ".join(f"{count} {outcome}" for outcome, count in counts.most_common())
        lines.append(
            (
                f"`{row.test}`".replace("|", r"\|"),
                len(row.runs),
                outcomes or ("skipped" if row.skipped else "not run"),
                "YES" if row.varies else "",
                f"{row.seconds / len(row.runs):.1f}" if row.runs else "",
                " ".join(dict.fromkeys(run.commit for run in row.runs)),
                " ".join(row.failed_before),
            )
        )
    return _markdown(
        ("test", "runs", "outcomes", "varies", "seconds a run", "ran at", "failed before at"), lines
    )


def document(parts: dict[str, list[Row] | None]) -> str:
    lines = ["# Outcomes of the soak", "", *totals(parts)]
    for part, rows in parts.items():
        if rows:
            lines += ["", f"## {part}", "", *details(rows)]
    return "\n".join(lines) + "\n"


def _markdown(header: Sequence[str], lines: Iterable[Sequence[object]]) -> list[str]:
    return [f"| {' | '.join(map(str, cells))} |" for cells in (header, ["---"] * len(header), *lines)]
