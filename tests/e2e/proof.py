"""What every run that passes has to leave behind."""

import re
from pathlib import Path
from typing import Any

from faultlab.history.operations import pair_events
from faultlab.history.reading import read_events
from faultlab_operator.runs.reading import read_record

from tests.e2e.lab import Lab
from tests.e2e.recount import discrepancies

RUN_TIMEOUT_S = 480
"""Long enough for a slow run to end by its own timeout, with a verdict and a cleanup. A command that is
killed earlier leaves its run going, and the next scenarios find their system in use."""
ALSO_ON_KIND = frozenset({"redis-power-failure"})
"""Scenarios that the soak runs on kind with their alternatives, because the fault depends on the container
runtime: the agent has to find a real volume, and to undo writes before the kubelet restarts the container."""


def passes(lab: Lab, scenario: Path, folder: Path) -> dict[str, Any]:
    """Runs the scenario into `folder/out` and returns its verdict.

    Asserts that the verdict is Pass, and that every fault was proven and healed.
    """
    out = folder / "out"
    code, verdict = lab.run(scenario, out, timeout_s=RUN_TIMEOUT_S)
    assert (code, verdict.get("verdict")) == (0, "Pass"), (folder / "out.log").read_text()
    for fault in verdict["faults"]:
        assert all(fault[proof] for proof in ("injectedAt", "observedAt", "healedAt", "healVerifiedAt"))
    _assert_history_is_well_formed(out / "history.ndjson", verdict["operations"])
    assert read_record(out).history_bytes == (out / "history.ndjson").stat().st_size
    assert 0 < read_record(out).event_count <= len((out / "events.ndjson").read_bytes().splitlines())
    _assert_self_contained(out / "report.html")
    assert_story_is_true(out, verdict)
    status = lab.status_of("scenario", scenario.stem)
    assert (status["phase"], status["verdict"]) == ("Done", "Pass")
    return verdict


def assert_story_is_true(out: Path, verdict: dict[str, Any]) -> None:
    assert verdict["headline"], "the run has no headline"
    _assert_summary_comes_first(verdict)
    wrong = discrepancies(out, verdict)
    assert not wrong, "\n".join([f"the recount of {out} disagrees:", *wrong])


def _assert_summary_comes_first(verdict: dict[str, Any]) -> None:
    """Each expected anomaly is in the first sentence with its size, which the recount then checks."""
    summary = verdict["lesson"]
    expected = [check for check in verdict["checks"] if check["anomaly"] and check["result"] == "pass"]
    shown = [check for check in expected if not check["preventedBy"]]
    for check in shown:
        damage = check["damage"]
        # The size of this damage is the availability that was left, so an outage has size zero.
        is_outage = check["check"] == "availability" and any(
            figure["value"] == 0 for figure in check["figures"]
        )
        assert damage["size"] > 0 or (is_outage and damage["size"] == 0), f"{check['name']} has no size"
        assert re.search(r"\d|\b(once|twice)\b", damage["clause"]), f"no size in {damage['clause']!r}"
        assert damage["clause"] in summary["happened"]
        assert damage["clause"] in " ".join(verdict["headline"])
    if verdict["verdict"] == "Pass":
        assert (summary["tone"] == "shown") == bool(shown)
    has_table_by_fault = any(table["isMain"] for table in verdict.get("tables", ()))
    assert summary["cause"] or has_table_by_fault, "the lesson does not say which fault it was"


def _assert_history_is_well_formed(path: Path, counts: dict[str, int]) -> None:
    operations = pair_events(read_events(path))
    outcomes = [operation.outcome for operation in operations]
    assert {kind: outcomes.count(kind) for kind in ("ok", "fail", "info")} == counts  # type: ignore[comparison-overlap]


def _assert_self_contained(path: Path) -> None:
    page = path.read_text()
    assert "<svg" in page
    references = re.findall(r"""(?:src|href)=["']([^"'#]+)["']""", page) + re.findall(r"url\(([^)]+)\)", page)
    assert not [r for r in references if not r.startswith(("data:", "#"))]
