"""`faultlab run FILE --world simulation`: runs a scenario's phases in virtual time, and prints its events."""

import asyncio
import shlex
import shutil
import tempfile
import time
from datetime import datetime
from pathlib import Path
from typing import Any

import msgspec
from pydantic import ValidationError
from rich.console import Console

from faultlab.contract.run import RunEvent
from faultlab.history.progress import show_progress
from faultlab.masking.manifests import ManifestSecrets
from faultlab_cli.cluster.kube import Document
from faultlab_cli.doctor.namespaces import find_obstacle
from faultlab_cli.errors import CliError
from faultlab_cli.files.outputs import check_folder
from faultlab_cli.options import DEFAULT_NAMESPACE
from faultlab_cli.runs import ci
from faultlab_cli.runs.artifacts import choose_default_folder, read_verdict
from faultlab_cli.runs.event_log import EventLog
from faultlab_cli.runs.live import print_title
from faultlab_cli.runs.outcome import Outcome
from faultlab_cli.runs.run import choose_namespace
from faultlab_cli.simulated.admission import Admission
from faultlab_cli.simulated.world import NotSimulatedError, SimulatedEnvironment, get_simulated_cluster
from faultlab_operator.children.validation_messages import describe_validation_error
from faultlab_operator.common.times import NS_PER_S, parse_time, parse_wall_ns
from faultlab_operator.runs.record import ARTIFACTS
from faultlab_operator.runs.recorder import Recorder
from faultlab_operator.scenario.collection.run_events import record_step, record_warnings
from faultlab_operator.scenario.dry_run import (
    describe_refusal,
    find_hit_by_errors,
    find_unsupported_expectations,
)
from faultlab_operator.scenario.environment import Progress
from faultlab_operator.scenario.load_changes import find_load_errors
from faultlab_operator.scenario.manifests import build_all_manifests
from faultlab_operator.scenario.phases import plan
from faultlab_operator.scenario.resource import Scenario

DEFAULT_SEED = 1
_STEP_S = 0.05
"""The longest virtual time between observations; member events in between are reported together."""


class PrintingRecorder(Recorder):
    """Records a run's events, and also prints them to the live log."""

    def __init__(self, directory: Path, console: Console) -> None:
        self._log = EventLog(console)
        super().__init__(directory)

    def add(self, *arguments: Any, **fields: Any) -> RunEvent | None:
        """Records an event of the simulated run, and queues it for printing.

        Returns the event, or None if the recorder dropped it.
        """
        event = super().add(*arguments, **fields)
        if event is not None:
            self._log.add([event], parse_wall_ns(event.wall_time) / NS_PER_S)
            if event.type == "PhaseChanged" and event.subject == "Check":
                self._log.flush()  # Virtual time stands still while the judge works.
        return event

    def close(self) -> None:
        """Prints the events that the live log still holds, and closes the recorder."""
        self._log.flush()
        super().close()


def simulate_scenario(
    document: Document,
    *,
    namespace: str | None,
    out: Path | None,
    seed: int | None,
    console: Console,
    ci_reports: ci.CiReports = ci.NO_REPORTS,
) -> Outcome:
    """Simulates the scenario, writes the same files as a run in another world, and returns the outcome.

    The seed is `seed`, else the scenario's, else the default. Raises CliError if there is no verdict.
    """
    try:
        scenario = _admit_scenario(document, choose_namespace(document, namespace, DEFAULT_NAMESPACE))
    except NotSimulatedError as error:
        raise CliError(f"{error}. {_suggest_real_processes()}") from error
    chosen_seed = seed if seed is not None else scenario.spec.seed
    chosen_seed = DEFAULT_SEED if chosen_seed is None else chosen_seed
    folder = out or choose_default_folder(scenario.metadata.name, datetime.now())
    check_folder(folder)
    title = ManifestSecrets(scenario.spec.wire()).masker.mask(scenario.spec.title)
    print_title(console, title or scenario.metadata.name)
    console.print(f"Simulating {scenario.metadata.name} with seed {chosen_seed}: time is virtual.")
    started_at = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="faultlab-simulation-") as scratch:
        directory = Path(scratch)
        recorder = PrintingRecorder(directory, console)
        try:
            world = SimulatedEnvironment(scenario, recorder, directory, chosen_seed)
            with show_progress(lambda text: console.print(f"judging: {text}")):
                virtual_s, progress = asyncio.run(_run_phases(world))
        finally:
            recorder.close()
        _copy_artifacts(directory, folder)
    console.print(f"{virtual_s:.0f} s of virtual time in {time.monotonic() - started_at:.1f} s.")
    verdict = read_verdict(folder)
    if verdict is None:
        reasons = "; ".join(progress.reasons) or "no reason was given"
        raise CliError(f"no verdict: {reasons}\nTo judge it again: faultlab judge {shlex.quote(str(folder))}")
    ci_reports.write(verdict, folder)
    return Outcome(verdict, folder)


async def _run_phases(world: SimulatedEnvironment) -> tuple[float, Progress]:
    """Runs the scenario's phases to their end. Returns the virtual seconds that took, and the final progress.

    The scenario's state machine limits the length of each phase.
    """
    scenario = world.scenario
    progress = Progress()
    while True:
        observation = await world.observe()
        now = world.now()
        step = plan(scenario.metadata.name, scenario.spec, progress, observation, parse_time(now))
        for action in step.actions:
            await world.perform(action)
        record_step(world.recorder, scenario, progress, step.progress, observation, now)
        if step.progress.phase == "Fault":
            record_warnings(world.recorder, scenario, observation, now)
        progress = step.progress
        if step.requeue_after_s is None:
            return world.sim.loop.now / 1e9, progress
        world.advance(min(step.requeue_after_s, _STEP_S))
        # Ctrl-C can only be handled here, because nothing else in this loop yields.
        await asyncio.sleep(0)


def can_simulate(document: Document) -> bool:
    """Returns whether `simulate_scenario` accepts the scenario."""
    try:
        _admit_scenario(document, DEFAULT_NAMESPACE)
    except CliError:
        return False
    return True


def _suggest_real_processes() -> str:
    """Returns how to run a scenario on real processes on this machine."""
    obstacle = find_obstacle()
    if obstacle is None:
        return "Run it with --world embedded."
    return (
        f"It needs real processes, but {obstacle.reason}. "
        f"To get them, leave out --world simulation and do this: {obstacle.remedy}"
    )


def _admit_scenario(document: Document, namespace: str) -> Scenario:
    """Returns the scenario as a cluster would store it.

    Raises CliError for an invalid field of the scenario, or of an object that it would create.
    """
    admission = Admission(namespace)
    admitted = admission.admit(document)
    admitted["metadata"]["uid"] = "simulated"
    try:
        scenario = Scenario.parse(admitted)
    except ValidationError as error:
        raise CliError(f"the scenario is not valid: {describe_validation_error(error)}") from error
    except msgspec.ValidationError as error:
        raise CliError(f"the scenario is not valid: {error}") from error
    get_simulated_cluster(scenario)
    spec_errors = [*find_unsupported_expectations(scenario), *find_hit_by_errors(scenario)]
    spec_errors += find_load_errors(scenario)
    for manifest in build_all_manifests(scenario, scenario.spec.seed or 0):
        try:
            admission.admit(manifest)
        except CliError as error:
            spec_errors.append(describe_refusal(manifest, str(error)))
    if spec_errors:
        raise CliError("; ".join(spec_errors))
    return scenario


def _copy_artifacts(directory: Path, target: Path) -> None:
    """Copies the run's existing `ARTIFACTS` into `target`. Raises CliError if the copy fails."""
    try:
        target.mkdir(parents=True, exist_ok=True)
        for name in ARTIFACTS:
            if (directory / name).exists():
                shutil.copyfile(directory / name, target / name)
    except OSError as error:
        raise CliError(f"{target}: {error.strerror or error}; choose another folder with --out") from error
