"""Two runs on one page and one time axis: what was changed between them, and what that changed.

The axis counts from the first fault of each run, so their effects line up.
"""

import html
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from pydantic import ValidationError

from faultlab.contract.observatory import Change
from faultlab.contract.run import VerdictDocument
from faultlab_operator.common.formatting import duration
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.judge.availability import write_gaps
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.report import charts
from faultlab_operator.report.embedded_replay import embed_replay
from faultlab_operator.report.formatting import milliseconds, number, share
from faultlab_operator.report.heat import compared
from faultlab_operator.report.page import MAX_BYTES, lanes_of, page, time_axis_of
from faultlab_operator.report.series import Buckets, bucketed
from faultlab_operator.report.service import LEGEND, RequestCharts, recovery_in_words
from faultlab_operator.report.time_axis import TimeAxis
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.contract import OUTAGE_MS

RESERVE = 500_000
"""Bytes of a page for what it has beside charts and replays: style, script, settings, heat maps."""

NOT_SET = "not set"
NOTHING = {milliseconds(None), "-", "- → -"}
"""The placeholders for a missing leader or measure."""
MAX_LENGTH = 120
"""The maximum length of a displayed value; a description may have thousands of characters."""

WORDS = ("title", "description")
"""Spec fields that do not affect a run."""


class Difference(NamedTuple):
    """One thing that two runs do not have in common."""

    name: str
    before: str
    after: str


class Judged(NamedTuple):
    """A run with its verdict."""

    run: RecordedRun
    verdict: VerdictDocument
    changes: Sequence[Change] = ()
    """The changes of its `Replay`; without any there is only the drawing."""


def changed_surroundings(before: VerdictDocument, after: VerdictDocument) -> list[Difference]:
    """Returns the differences in scenario, world and versions."""
    old, new = (
        {
            "scenario": each.scenario,
            "world": each.world,
            **{f"version of {name}": version for name, version in each.versions.items()},
        }
        for each in (before, after)
    )
    return [
        Difference(name, old.get(name, NOT_SET), new.get(name, NOT_SET))
        for name in dict.fromkeys([*old, *new])
        if old.get(name) != new.get(name)
    ]


def changed_settings(before: Any, after: Any) -> list[Difference]:
    """The fields in which two scenarios' specs differ, each by its path; systems go by their names."""
    old, new = (
        {
            path: value
            for path, value in _leaves(_whole(each))
            if path not in WORDS and ".preventedBy" not in path
        }
        for each in (before, after)
    )
    values = {path: (old.get(path, NOT_SET), new.get(path, NOT_SET)) for path in dict.fromkeys([*old, *new])}
    return [
        Difference(_called_by(path), *map(_shown, _only_changed(before, after)))
        for path, (before, after) in values.items()
        if before != after
    ]


def _whole(settings: Any) -> Any:
    """Fills in current defaults, since older runs have fewer fields. Invalid settings are left unchanged."""
    try:
        spec = Scenario.parse({"metadata": {"name": "compared"}, "spec": settings}).spec.wire()
        for system in spec["systems"]:
            if system["kind"] in SYSTEMS:
                system["spec"] = SYSTEMS[system["kind"]].resource.parse(system).spec.wire()
    except (ValidationError, TypeError, KeyError):
        return settings
    return spec


def numbers(before: Judged, after: Judged) -> list[Difference]:
    """Compares the headline numbers that either run has, and the checks whose results differ."""
    served = (before.verdict.served, after.verdict.served)
    happened = [{part.name: part.happened for part in each.verdict.parts} for each in (before, after)]
    old, new = dict(_numbers(before)), dict(_numbers(after))
    rows = [Difference(name, old.get(name, "-"), new.get(name, "-")) for name in {**old, **new}]
    checks = [{check.name: check.result for check in each.verdict.checks} for each in (before, after)]
    return [
        *(row for row in rows if {row.before, row.after} - NOTHING),
        *([Difference("load served", *map(share, served))] if any(served) else []),
        *(
            Difference(name, happened[0].get(name, "-"), happened[1].get(name, "-"))
            for name in dict.fromkeys([*happened[0], *happened[1]])
        ),
        *_table_cells(before.verdict, after.verdict),
        *(
            Difference(f"check {name}", checks[0].get(name, "-"), checks[1].get(name, "-"))
            for name in dict.fromkeys([*checks[0], *checks[1]])
            if checks[0].get(name) != checks[1].get(name)
        ),
    ]


def _table_cells(before: VerdictDocument, after: VerdictDocument) -> Iterator[Difference]:
    """Pairs the cells of the systems' first tables, if they have equal columns and uniquely named rows."""
    for old, new in zip(before.tables[:1], after.tables[:1], strict=False):
        rows = {name: cells for name, *cells in new.rows}
        if old.heads == new.heads and len(rows) == len(new.rows):
            for name, *cells in old.rows:
                for head, *pair in zip(old.heads[1:], cells, rows.get(name, ()), strict=False):
                    yield Difference(f"{head} ({name})", *pair)


def render_comparison(before: Judged, after: Judged) -> str:
    """The page as text."""
    made = [bucketed(each.run.operations, each.run.gone) for each in (before, after)]
    time_axes = _on_one_axis(
        [time_axis_of(each.run, own) for each, own in zip((before, after), made, strict=True)]
    )
    parts = _charts((before.run, after.run), made, time_axes)
    for name, judged in (("before", before), ("after", after)):
        parts[f"{name}_run"] = html.escape(_called(judged.verdict))
        parts[f"{name}_verdict"] = judged.verdict.verdict
        parts[f"{name}_story"] = "".join(
            f"<li>{html.escape(sentence)}</li>" for sentence in judged.verdict.story
        )
    changes = [
        *changed_surroundings(before.verdict, after.verdict),
        *changed_settings(before.verdict.settings, after.verdict.settings),
    ]
    taken = sum(len(part.encode()) for part in parts.values())
    return page(
        "comparison.html",
        **parts,
        replays=_replays((before, after), (MAX_BYTES - RESERVE - taken) // 2),
        title=html.escape(str(after.run.record.spec.get("title") or after.verdict.scenario)),
        heat_maps=compared(before.verdict.heat_maps, after.verdict.heat_maps, time_axes),
        changes=_changes(changes),
        numbers=_rows(numbers(before, after)),
    )


def _charts(runs: Sequence[RecordedRun], made: Sequence[Buckets], axes: Sequence[TimeAxis]) -> dict[str, str]:
    """The drawings of both runs, on one scale."""
    if all(run.record.of_requests for run in runs):
        requests = [RequestCharts(run) for run in runs]
        highest = max(each.highest for each in requests)
        old, new = (each.requests(axis, highest) for each, axis in zip(requests, axes, strict=True))
        parts = {"counted": "Requests", "legend": LEGEND, "lanes": ""}
    else:
        highest = max(map(charts.highest_rate, made))
        old, new = (charts.throughput(axis, own, highest) for axis, own in zip(axes, made, strict=True))
        first, second = map(lanes_of, runs, axes)
        parts = {
            "counted": "Operations",
            "legend": charts.legend(gone=any(run.gone for run in runs)),
            "lanes": '<section class="card still"><h2>Members over time</h2>'
            f"<h3>Before</h3>{first}<h3>After</h3>{second}</section>",
        }
    return {**parts, "before_throughput": old, "after_throughput": new}


def _replays(runs: Sequence[Judged], limit: int) -> str:
    """Embeds the replays, each within `limit` characters; empty if one does not fit."""
    found = [embed_replay(each.changes, (), limit) if each.changes else None for each in runs]
    return "".join(
        f'<script type="text/plain" data-title="{html.escape(_called(each.verdict))}">{replay.text}</script>'
        for each, replay in zip(runs, found, strict=True)
        if replay is not None and None not in found
    )


def _on_one_axis(time_axes: Sequence[TimeAxis]) -> list[TimeAxis]:
    """Frames that show as much before and after their zero: the first fault, or the load's beginning."""
    with_faults = all(time_axis.bands for time_axis in time_axes)
    zeros = [min(band.start_s for band in time_axis.bands) if with_faults else 0.0 for time_axis in time_axes]
    pairs = list(zip(time_axes, zeros, strict=True))
    lead = max(zero - time_axis.start_s for time_axis, zero in pairs)
    rest = max(time_axis.end_s - zero for time_axis, zero in pairs)
    since = "the fault began" if with_faults else "the load began"
    left = max(time_axis.left for time_axis in time_axes)
    return [
        replace(time_axis, start_s=zero - lead, end_s=zero + rest, zero_s=zero, zero=since, left=left)
        for time_axis, zero in pairs
    ]


def _leaves(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    if isinstance(value, Mapping) and value:
        for key, inner in value.items():
            yield from _leaves(inner, f"{path}.{key}" if path else str(key))
    elif isinstance(value, list | tuple) and value:
        for index, inner in enumerate(value):
            name = (inner.get("metadata") or {}).get("name") if isinstance(inner, Mapping) else None
            yield from _leaves(inner, f"{path}[{name or index}]")
    else:
        yield path, value


def _only_changed(before: Any, after: Any) -> tuple[Any, Any]:
    """Reduces multi-line texts, such as a server's configuration, to the lines that differ."""
    if not (isinstance(before, str) and isinstance(after, str) and "\n" in before + after):
        return before, after
    old, new = before.splitlines(), after.splitlines()
    own = ([line for line in old if line not in new], [line for line in new if line not in old])
    return "; ".join(own[0]) or NOT_SET, "; ".join(own[1]) or NOT_SET


def _called_by(path: str) -> str:
    """A system's own fields go by its name: `demo.preVote`."""
    system, spec, field = path.removeprefix("systems[").partition("].spec.")
    return f"{system}.{field}" if spec and path.startswith("systems[") else path


def _shown(value: Any) -> str:
    text = str(value).lower() if isinstance(value, bool) else str(value)
    return text if len(text) <= MAX_LENGTH else f"{text[:MAX_LENGTH]}…"


def _numbers(judged: Judged) -> list[tuple[str, str]]:
    verdict, operations = judged.verdict, judged.verdict.operations
    if verdict.service is not None:
        return [("verdict", verdict.verdict), ("recovery", recovery_in_words(verdict.service))]
    lengths = (gap.length_ns for gap in write_gaps(judged.run.operations))
    stalled_ns = sum(length for length in lengths if length >= OUTAGE_MS * NS_PER_MS)
    return [
        ("verdict", verdict.verdict),
        ("failover", milliseconds(verdict.failover_ms)),
        ("unavailability", milliseconds(verdict.unavailability_ms)),
        ("total time without a successful write", duration(stalled_ns)),
        ("acknowledged writes lost", number(verdict.lost_writes)),
        (verdict.leader_title, f"{verdict.leader_before or '-'} → {verdict.leader_after or '-'}"),
        ("elections", str(len(verdict.terms) or "-")),
        ("operations that succeeded", number(operations.ok)),
        ("refused", number(operations.fail)),
        ("unknown", number(operations.info)),
    ]


def _called(verdict: VerdictDocument) -> str:
    return f"{verdict.scenario}, {verdict.started_at[:19].replace('T', ' ')} UTC, seed {verdict.seed}"


def _changes(settings: Sequence[Difference]) -> str:
    if not settings:
        return "<p>Both ran with the same settings: any difference is due to chance.</p>"
    return _rows(settings)


def _rows(differences: Sequence[Difference]) -> str:
    rows = "".join(
        f"<tr{' class=changed' if each.before != each.after else ''}><td>{html.escape(each.name)}</td>"
        f"<td>{html.escape(each.before)}</td><td>{html.escape(each.after)}</td></tr>"
        for each in differences
    )
    return (
        f'<div class="scroll"><table><thead><tr><td></td><th>before</th><th>after</th></tr></thead>'
        f"<tbody>{rows}</tbody></table></div>"
    )
