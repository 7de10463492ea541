"""`faultlab run SCENARIO`: applies the scenario, shows it live, and fetches its files and its verdict."""

# Imports inside functions are deferred to keep start-up fast.

import contextlib
import shlex
import time
from collections.abc import Callable, Iterator
from datetime import datetime
from pathlib import Path
from typing import Any

import msgspec
from rich.console import Console
from rich.live import Live
from rich.text import Text

from faultlab.contract.labels import SCENARIO, SYSTEM_KIND, SYSTEM_NAME
from faultlab.contract.run import LiveView, VerdictDocument
from faultlab.masking.manifests import ManifestSecrets
from faultlab_cli.cluster.fields import add_field_hints
from faultlab_cli.cluster.kube import STRICT, ApiError, Document, Kube, Unreachable, check_name
from faultlab_cli.cluster.operator_pod import OperatorPod, OperatorUnavailable
from faultlab_cli.cluster.page import format_page_url, get_page_url
from faultlab_cli.cluster.preflight import prepare
from faultlab_cli.errors import CliError
from faultlab_cli.files.outputs import check_folder
from faultlab_cli.runs import artifacts, ci
from faultlab_cli.runs.artifacts import EXIT_CODES
from faultlab_cli.runs.event_log import EventLog
from faultlab_cli.runs.live import LiveScreen, print_title
from faultlab_cli.runs.outcome import Outcome
from faultlab_cli.terminal.browser import can_open_browser, open_lab_page

POLL_S = 0.25
STEADY_PHASES = ("WarmUp", "Fault")
"""The long phases, in which the view is polled less often. A poll costs CPU time in three processes."""
OPERATOR_SILENCE_LIMIT_S = 60.0
"""How long the operator may be silent, as during a restart, before the run is given up."""
SILENCE_NOTICE_S = 2.0
"""The operator's silence is only reported once it has lasted this long."""
GRACE_S = 90.0
"""Time added to the scenario's timeout for deploying, checking and fetching."""
CHILDREN_TIMEOUT_S = 60.0
SCENARIOS_PATH = "/apis/faultlab.dev/v1alpha1/namespaces/{namespace}/scenarios"


def choose_namespace(scenario: Document, requested: str | None, default: str) -> str:
    """Returns the run's namespace: the requested one, else the manifest's, else the default.

    Raises CliError if the first two differ, as kubectl does.
    """
    manifest_namespace = scenario["metadata"].get("namespace")
    if requested and manifest_namespace and requested != manifest_namespace:
        raise CliError(
            f"the scenario is for namespace {manifest_namespace} by its own metadata.namespace, "
            f"not for {requested}: remove either -n or metadata.namespace"
        )
    return check_name(str(requested or manifest_namespace or default))


class RunningScenario:
    """One run of one scenario in one cluster."""

    def __init__(
        self,
        kube: Kube,
        operator: OperatorPod,
        scenario: Document,
        namespace: str,
        console: Console,
        *,
        open_page: bool | None = False,
    ) -> None:
        """If `open_page` is None, the lab's page is opened if the cluster is temporary and there is a
        browser.
        """
        self._open_page = open_page
        self._kube = kube
        self._operator = operator
        self._scenario = scenario
        self._namespace = namespace
        self._console = console
        self.name: str = scenario["metadata"]["name"]
        self._collection = SCENARIOS_PATH.format(namespace=namespace)
        self._path = f"{self._collection}/{self.name}"
        self._uid = ""
        self._created = False

    @property
    def _command_arguments(self) -> str:
        """The arguments that name this scenario in other commands."""
        return f"{self.name} -n {self._namespace}{self._kube.options}"

    def start(self) -> None:
        """Checks the prerequisites, prints and perhaps opens the lab's page, and creates the scenario.

        A finished scenario of this name is deleted first. Raises CliError if one is still running.
        """
        prepare(self._kube, self._operator, self._namespace, self._notify)
        page = get_page_url(self._operator)
        if page is not None:
            printed = format_page_url(page, is_terminal=self._console.is_terminal)
            self._console.print(f"Watch it live: {printed}", soft_wrap=True, markup=False, highlight=False)
            if self._should_open_page():
                open_lab_page(page)
        existing = self._kube.find(self._path)
        if existing is not None:
            phase = existing.get("status", {}).get("phase", "Pending")
            if phase != "Done" and "deletionTimestamp" not in existing["metadata"]:
                raise CliError(
                    f"scenario {self._namespace}/{self.name} is running (phase {phase}); wait for it, delete "
                    f"it with `faultlab delete scenario {self._command_arguments}`, or use another namespace"
                )
            self.delete_earlier(existing)
        metadata = {**self._scenario["metadata"], "namespace": self._namespace}
        document = {**self._scenario, "metadata": metadata}
        # Set before the reply, so that interrupting the request also deletes the scenario.
        self._created = True
        try:
            created = self._kube.request("POST", self._collection, params=STRICT, json=document).json()
        except ApiError as error:  # A refusal quotes the value that is wrong.
            error.args = (ManifestSecrets(document).masker.mask(str(error)),)
            raise
        self._uid = created["metadata"]["uid"]

    def delete_earlier(self, existing: Document) -> None:
        """Deletes an earlier scenario of this name, and waits until its systems are gone. Raises CliError."""
        self._kube.delete(self._path, wait_s=15)
        self._await_children_gone(existing["metadata"]["uid"])

    def _should_open_page(self) -> bool:
        """Returns the user's choice if given, and otherwise whether the world is temporary and a browser is
        available.
        """
        if self._open_page is not None:
            return self._open_page
        return self._kube.is_temporary() and can_open_browser()

    def watch(self) -> LiveView:
        """Shows the run until it is Done and returns the last view."""
        spec = self._scenario.get("spec", {})
        title = ManifestSecrets(spec).masker.mask(spec["title"]) if spec.get("title") else self.name
        print_title(self._console, title)
        screen = LiveScreen(f"{title}  ·  {self._namespace}/{self.name}")
        console = self._console
        log = EventLog(self._console)
        live = Live(console=console, auto_refresh=False, transient=True) if console.is_terminal else None
        with live or contextlib.nullcontext():
            try:
                for view in self.poll_views():
                    log.add(() if was_refused_in_dry_run(view) else view.events, time.monotonic())
                    if live:
                        live.update(screen.render(view), refresh=True)
            finally:
                log.flush()
        return view

    def poll_views(self) -> Iterator[LiveView]:
        """Yields the live view, with only the new events each time, until the run is Done.

        Short outages of the operator are tolerated. Raises CliError after a long outage or a timeout, or if
        the scenario is gone.
        """
        deadline = time.monotonic() + _get_timeout_s(self._scenario) + GRACE_S
        outage = _OutageTracker(self._notify)
        last_event_id = 0
        steady_poll_s = POLL_S * (2 if self._console.is_terminal else 4)
        while time.monotonic() < deadline:
            pause_s = POLL_S
            try:
                view = self._poll(last_event_id)
            except (OperatorUnavailable, Unreachable, ApiError) as error:
                if isinstance(error, ApiError) and error.http_status != 404:
                    raise
                self._check_still_exists()
                if outage.is_too_long(str(error)):
                    raise CliError(
                        f"the operator has not answered for {OPERATOR_SILENCE_LIMIT_S:.0f} s "
                        f"({error}); {self._describe_leftover()}"
                    ) from error
            else:
                outage.record_contact()
                last_event_id = max([last_event_id, *(event.id for event in view.events)])
                yield view
                if view.phase == "Done":
                    return
                if view.phase in ("FinalRead", "Check"):
                    # The operator limits these phases by the size of the history.
                    deadline = max(deadline, time.monotonic() + GRACE_S)
                elif view.phase in STEADY_PHASES:
                    pause_s = steady_poll_s
            time.sleep(pause_s)
        raise CliError(f"scenario {self.name} did not end within its timeout; {self._describe_leftover()}")

    def _poll(self, after: int) -> LiveView:
        """Fetches the scenario's live view from the operator, with the events after the cursor `after`."""
        path = f"/v1/namespaces/{self._namespace}/scenarios/{self.name}/live?after={after}"
        response = self._operator.get(path)
        try:
            return msgspec.json.decode(response.content, type=LiveView)
        except msgspec.DecodeError as error:
            raise CliError(
                f"cannot read the operator's answer ({error}): is it running another version of Faultlab?"
            ) from error

    def _check_still_exists(self) -> None:
        """Raises CliError if the scenario was deleted or replaced, or its whole cluster has ended.

        A cluster that merely does not respond raises nothing.
        """
        try:
            found = self._kube.find(self._path)
        except (ApiError, Unreachable) as error:
            if self._kube.has_ended():
                raise CliError(
                    f"{self._kube.origin} has ended, and scenario {self._namespace}/{self.name} with it"
                ) from error
            return
        if found is None or found["metadata"].get("uid") != self._uid:
            raise CliError(f"scenario {self._namespace}/{self.name} was deleted while it ran")

    def _describe_leftover(self) -> str:
        """Returns a message that the scenario still exists, with the commands to show, fetch and end it."""
        arguments = self._command_arguments
        return (
            f"the scenario is still there: `faultlab get scenario {arguments}` shows it, "
            f"`faultlab report {arguments}` fetches its files once it is Done, "
            f"`faultlab delete scenario {arguments}` ends it"
        )

    def fetch(self, view: LiveView, out: Path) -> VerdictDocument:
        """Downloads the run's files into `out`, and returns the verdict. Raises CliError if there is none."""
        if was_refused_in_dry_run(view):
            problems = map(add_field_hints, view.reasons)
            raise CliError("\n  ".join(["the scenario cannot run, and nothing was created:", *problems]))
        artifacts.fetch(self._operator, f"/v1/runs/{self._uid}", view.artifacts, out)
        verdict = artifacts.read_verdict(out)
        if verdict is None:
            reasons = "; ".join(view.reasons) or "no reason was given"
            if artifacts.HISTORY_FILE in view.artifacts:
                reasons += f"\nThe files are already here: faultlab judge {shlex.quote(str(out))}"
            raise CliError(f"{view.verdict or 'no verdict'}: {reasons}", EXIT_CODES.get(str(view.verdict), 2))
        return verdict

    def find_report_url(self) -> str | None:
        """Fetches the report's URL from the Scenario's status.

        Returns None if there is no URL, or if the request fails.
        """
        with contextlib.suppress(CliError):
            return ((self._kube.find(self._path) or {}).get("status") or {}).get("reportURL")
        return None

    def abandon(self) -> None:
        """Deletes the scenario with everything that it owns after an interruption, and tells the user.

        The operator heals its faults. If the deletion fails, prints the command for it instead of raising.
        """
        if not self._created:
            self._notify("Interrupted before the scenario was created.")
            return
        full_name = f"{self._namespace}/{self.name}"
        self._notify(
            f"Interrupted: deleting scenario {full_name}. "
            "This heals its faults, and removes only what the scenario created."
        )
        try:
            self._kube.delete(self._path, wait_s=3)
        except CliError as error:
            self._notify(f"It could not be deleted: {error}")
            self._notify(f"Do it by hand: faultlab delete scenario {self._command_arguments}")
        else:
            self._notify(f"Scenario {full_name} is deleted.")

    def remove(self, console: Console) -> None:
        """Deletes the scenario if this run created it, which heals its faults and removes its systems.

        If that fails, prints the command for it on the console instead of raising.
        """
        try:
            if self._created:
                self._kube.delete(self._path, wait_s=15)
        except CliError as error:
            advice = f"faultlab delete scenario {self._command_arguments}"
            console.print(
                Text(f"The scenario could not be deleted ({error}). Do it by hand: {advice}", "yellow")
            )

    def _notify(self, text: str) -> None:
        """Prints a notice to the user in yellow."""
        self._console.print(Text(text, style="yellow"), soft_wrap=not self._console.is_terminal)

    def _await_children_gone(self, uid: str) -> None:
        """Waits until the systems of the finished run with this uid are gone, so the new run's do not meet
        them.

        Objects of the same name that the finished run never owned are left for the operator to report.
        """
        systems = (self._scenario.get("spec") or {}).get("systems") or []
        paths = [
            self._kube.find_manifest_resource(
                {"apiVersion": self._scenario["apiVersion"], **system}
            ).build_path(self._namespace, system["metadata"]["name"])
            for system in systems
        ]
        names = {system["metadata"]["name"] for system in systems}
        deadline = time.monotonic() + CHILDREN_TIMEOUT_S
        reported = False
        while any(_is_owned(self._kube.find(path), uid) for path in paths) or self._has_pods_left(systems):
            if time.monotonic() > deadline:
                raise CliError(
                    f"the last run's systems ({', '.join(sorted(names))}) were not removed from namespace "
                    f"{self._namespace} within {CHILDREN_TIMEOUT_S:.0f} s: look at its pods, or use another"
                )
            if not reported:
                self._notify("Waiting until the last run's systems are gone.")
                reported = True
            time.sleep(0.2)

    def _has_pods_left(self, systems: list[dict[str, Any]]) -> bool:
        """Returns whether pods are left of these systems, or of the scenario's own workloads."""
        system_keys = {(system["kind"], system["metadata"]["name"]) for system in systems}
        path = f"/api/v1/namespaces/{self._namespace}/pods"
        if self._kube.list_objects(path, params={"labelSelector": f"{SCENARIO}={self.name}"}):
            return True
        pods = self._kube.list_objects(path, params={"labelSelector": SYSTEM_NAME})
        pod_labels = [pod["metadata"]["labels"] for pod in pods]
        return any((labels.get(SYSTEM_KIND), labels.get(SYSTEM_NAME)) in system_keys for labels in pod_labels)


def was_refused_in_dry_run(view: LiveView) -> bool:
    """Returns whether the operator refused the scenario in its dry run."""
    return [phase.name for phase in view.phases] == ["Done"]


def _is_owned(obj: Document | None, uid: str) -> bool:
    """Returns whether the object exists and has an owner reference with the given UID."""
    owners = (obj or {}).get("metadata", {}).get("ownerReferences") or ()
    return any(owner.get("uid") == uid for owner in owners)


class _OutageTracker:
    """Reports a long outage when it starts, when its cause changes, and when it ends."""

    def __init__(self, notify: Callable[[str], None]) -> None:
        self._notify = notify
        self._reported_cause = ""
        self._last_contact = time.monotonic()

    def is_too_long(self, cause: str) -> bool:
        """Reports the outage's cause if needed, and returns whether the outage has exceeded the limit."""
        silent_s = time.monotonic() - self._last_contact
        if silent_s > SILENCE_NOTICE_S and cause != self._reported_cause:
            self._notify(f"Waiting: {cause}")
            self._reported_cause = cause
        return silent_s > OPERATOR_SILENCE_LIMIT_S

    def record_contact(self) -> None:
        """Notes that the operator has answered, and announces the end of an outage that was reported."""
        if self._reported_cause:
            self._notify("The operator is responding again.")
        self._reported_cause = ""
        self._last_contact = time.monotonic()


def run_scenario(
    kube: Kube,
    scenario: Document,
    *,
    namespace: str,
    out: Path | None,
    console: Console,
    operator: OperatorPod | None = None,
    ci_reports: ci.CiReports = ci.NO_REPORTS,
    open_page: bool | None = False,
) -> Outcome:
    """Runs the scenario with a live view, writes its files and the CI reports, and returns the outcome.

    Raises CliError if there is no verdict. On Ctrl-C, deletes the scenario and then re-raises.
    """
    operator = operator or OperatorPod(kube)
    run = RunningScenario(kube, operator, scenario, namespace, console, open_page=open_page)
    check_folder(out or artifacts.choose_default_folder(run.name, datetime.now()))
    try:
        run.start()
        view = run.watch()
        folder = out or artifacts.choose_default_folder(run.name, datetime.now())
        verdict = run.fetch(view, folder)
    except KeyboardInterrupt:
        run.abandon()
        raise
    page = None if kube.is_temporary() else run.find_report_url()
    ci_reports.write(verdict, folder, page)
    return Outcome(verdict, folder, page)


def _get_timeout_s(scenario: dict[str, Any]) -> float:
    """Returns the scenario's timeout, five minutes by default, plus the time that image pulls may add.

    The API server has already rejected invalid durations.
    """
    from faultlab_operator.resources.duration import Duration
    from faultlab_operator.runs.limits import MAX_PULL_S

    with contextlib.suppress(ValueError):
        return Duration(str(scenario.get("spec", {}).get("timeout", "5m"))).seconds + MAX_PULL_S
    return 300.0 + MAX_PULL_S
