"""The HTML index of current and past runs with their files: what `templates/index.html` shows."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from aiohttp import web
from pydantic import ValidationError

from faultlab.contract.run import LiveView, RunSummary, find_leader
from faultlab.text import format_count
from faultlab_operator.common.load_pods import get_load_pod_name
from faultlab_operator.common.times import parse_time
from faultlab_operator.http.live import LiveViews
from faultlab_operator.http.masked_scenarios import MaskedScenarios
from faultlab_operator.http.shell import render_html_page
from faultlab_operator.loads.dashboards import find_dashboards
from faultlab_operator.loads.reconciler import build_page_url
from faultlab_operator.runs.record import REPORT_FILE
from faultlab_operator.runs.store import RunStore
from faultlab_operator.scenario.manifests import get_all_systems, get_load_name
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.scenario.retention import is_in_progress
from faultlab_operator.services import Services

MAX_SHOWN: Final = 200
"""The limit on finished runs on the page, which shows the newest. `/v1/runs` has them all."""

MAX_REASON_LENGTH: Final = 240
"""The limit on the characters of a reason on the page."""

NO_EVENTS: Final = 2**53
"""An event id after every event, for a live view without events."""


@dataclass(frozen=True, slots=True)
class RunningRow:
    """A row of the index for a scenario that is still running."""

    view: LiveView
    title: str
    leader: str
    locust_url: str
    """The URL of the load's page; empty if there is none yet, or if no browser can reach it."""


@dataclass(frozen=True, slots=True)
class FinishedRow:
    """A row of the index for a finished run."""

    run: RunSummary
    verdict: str
    """The verdict, or why there is none."""
    reason: str
    files: tuple[tuple[str, int], ...]
    """The (name, size) of each file, the report first."""
    when: str
    """How long ago the run began, and how long it took."""


class IndexPage:
    """Serves the index page."""

    def __init__(
        self, services: Services, store: RunStore, live: LiveViews, masked_scenarios: MaskedScenarios
    ) -> None:
        self._services = services
        self._store = store
        self._live = live
        self._masked_scenarios = masked_scenarios

    async def render(self, _request: web.Request) -> web.Response:
        """Serves the HTML list of the running scenarios and the last `MAX_SHOWN` finished runs."""
        stored = await asyncio.to_thread(self._store.list_runs)
        cache = self._services.cache
        finished_runs = [
            run.summary
            for run in stored
            if not is_in_progress(run, cache.get("Scenario", run.summary.namespace, run.summary.name))
        ]
        finished_runs.reverse()
        now = self._services.clock.now()
        return render_html_page(
            "index.html",
            running=[run async for run in self._iter_running()],
            finished=[_build_finished_row(run, now) for run in finished_runs[:MAX_SHOWN]],
            more=max(0, len(finished_runs) - MAX_SHOWN),
            locust_url=self._services.settings.locust_url,
            report_file=REPORT_FILE,
        )

    async def _iter_running(self) -> AsyncIterator[RunningRow]:
        """Yields a row for each valid Scenario that is neither done nor being deleted."""
        for obj in self._services.cache.list("Scenario"):
            metadata = obj["metadata"]
            if (obj.get("status") or {}).get("phase") == "Done" or metadata.get("deletionTimestamp"):
                continue
            try:
                scenario = Scenario.parse(obj)
            except ValidationError:
                continue  # the reconciler logs that; there is nothing to show
            view = self._live.build_view(metadata["namespace"], metadata["name"], NO_EVENTS)
            if view is not None:
                masked = await asyncio.shield(self._masked_scenarios.start(scenario))
                heading = masked.title or scenario.metadata.name
                leader = find_leader({member.name: member for member in view.members})
                yield RunningRow(view, heading, leader or "", self._find_locust_url(scenario))

    def _find_locust_url(self, scenario: Scenario) -> str:
        """Returns the URL of Locust's page for the scenario's load or dashboard, or an empty string."""
        namespace = scenario.metadata.namespace
        name = get_load_name(scenario)
        loads = [(name, get_load_pod_name(name))]
        dashboards = find_dashboards(self._services.cache, get_all_systems(scenario))
        loads += [(dashboard.hub_name, dashboard.pod_name) for dashboard in dashboards]
        for hub_name, pod in loads:
            if self._services.loads.get_status(namespace, hub_name) is not None:
                return build_page_url(self._services.settings.locust_url, namespace, pod) or ""
        return ""


def _build_finished_row(run: RunSummary, now: datetime) -> FinishedRow:
    """Returns a finished run's row: its verdict, reason, timing and files, with the report first."""
    verdict = run.verdict or ("Deleted" if run.phase == "Abandoned" else "None")
    files = sorted(run.files.items(), key=lambda file: file[0] != REPORT_FILE)
    return FinishedRow(run, verdict, _format_reason(run), tuple(files), _format_timing(run, now))


def _format_reason(run: RunSummary) -> str:
    """Returns the first reason why a run did not pass, shortened; empty if it passed or has no reason.

    The report has all of them.
    """
    reason = next(iter(run.reasons), "")
    if run.phase == "Abandoned":
        reason = "its Scenario was deleted before there was a verdict"
    if run.verdict == "Pass" or not reason:
        return ""
    return reason if len(reason) <= MAX_REASON_LENGTH else reason[:MAX_REASON_LENGTH] + "…"


def _format_timing(run: RunSummary, now: datetime) -> str:
    """Returns how long ago the run began and, if it has ended, its length: `2 hours ago, took 40 s`."""
    began = parse_time(run.started_at)
    ago = _format_age((now - began).total_seconds())
    if run.ended_at is None:
        return ago
    return f"{ago}, took {max((parse_time(run.ended_at) - began).total_seconds(), 0):.0f} s"


def _format_age(seconds: float) -> str:
    """Returns an age in its largest whole unit, such as `3 hours ago`; `just now` below a minute."""
    for unit, length in (("day", 86_400), ("hour", 3_600), ("minute", 60)):
        if seconds >= length:
            return f"{format_count(int(seconds // length), unit)} ago"
    return "just now"
