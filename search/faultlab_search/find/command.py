"""One call of `faultlab find`: checks its options, opens the world, and runs the search."""

import contextlib
import os
import random
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from rich.console import Console
from rich.text import Text

from faultlab.contract.audits import DUPLICATES_AUDIT
from faultlab.contract.labels import CHAOS
from faultlab.masking.manifests import describe_placeholder_problem
from faultlab.text import join_names
from faultlab_cli.alternatives.variants import RunRequest
from faultlab_cli.cluster.kube import Kube
from faultlab_cli.cluster.operator_pod import OperatorPod
from faultlab_cli.errors import CliError
from faultlab_cli.options import World
from faultlab_cli.running.runner import RunTarget
from faultlab_cli.runs.ci import CiReports
from faultlab_cli.runs.run import choose_namespace
from faultlab_cli.terminal.documents import Output as Format
from faultlab_cli.terminal.documents import print_document
from faultlab_cli.validation.destination import choose_destination
from faultlab_cli.world import contexts
from faultlab_cli.world.images import prefetch
from faultlab_operator.resources.duration import Duration
from faultlab_operator.scenario.alternatives.commands import names_files
from faultlab_search.find.continuation import (
    describe_continuation,
    open_folder,
)
from faultlab_search.find.fingerprints import compute_fingerprints
from faultlab_search.find.location import discover_subject, is_scenario_argument, locate_subject
from faultlab_search.find.observations import Observation
from faultlab_search.find.output import Output
from faultlab_search.find.plan import describe_plan
from faultlab_search.find.planner import list_experiments
from faultlab_search.find.results import RESULTS_FILE, Results, read_results
from faultlab_search.find.runner import ClusterRunner
from faultlab_search.find.search import Search
from faultlab_search.find.services import Service
from faultlab_search.find.source import apply_options, read_source, select_repeated_settings
from faultlab_search.find.subject import Subject, check_workload_names
from faultlab_search.find.summary import format_progress
from faultlab_search.openapi.generator import (
    LoadGenerator,
    check_page,
    mask_header_options,
    parse_headers,
    supply_headers,
)
from faultlab_search.openapi.options import LoadOptions

MIN_BUDGET: Final = Duration("30s")
MAX_BUDGET: Final = Duration("24h")
_LOAD_OPTIONS: Final = "--openapi, --path, --allow-writes and --header"


@dataclass(frozen=True, kw_only=True)
class FindCommand:
    """One call of `faultlab find`, with its options."""

    argument: str
    request: RunRequest
    target: RunTarget
    console: Console
    budget: str | None
    seed: int | None
    service: str | None
    logins: Sequence[str]
    allows_data_loss: bool
    protected: Sequence[str]
    disposable: Sequence[str]
    optional: Sequence[str] = ()
    requires_complete: bool
    dry_run: bool
    out: Path | None
    continued: Path | None
    """The folder of `--continue`."""
    junit: Path | None
    output: Format
    open_page: bool | None
    openapi: str | None = None
    """The OpenAPI document: a local file, or a path of the service."""
    allows_writes: bool = False
    headers: Sequence[str] = ()
    """The headers that a generated load sends, each as `NAME: VALUE`."""
    paths: Sequence[str] = ()
    """Further pages for a generated load."""
    actions: Sequence[str] = ()
    """The POSTs that a generated load may send although they are no creates, each as `POST PATH`."""
    host_header: str | None = None
    """The `Host` that a generated load sends, if it is not the Service's address."""
    is_copy: bool = False
    """Whether this call created the namespace, and so may destroy its data."""
    known_secrets: Collection[str] = ()
    """The secret values in a copy's settings."""
    repeat_options: Sequence[str] = ()
    """Further options for the `faultlab run` that repeats a reproducer."""
    setup: Sequence[str] = ()
    """The commands that have prepared the copy, without secrets."""
    copy_inputs: object = None
    """What the copy is made of, without secrets."""
    explain_server_errors: Callable[[Mapping[str, int]], list[str]] = lambda _errors: []
    """Returns sentences on the requests of the trial that got a 5xx, given their statuses by name."""
    check_services: Callable[[], None] = lambda: None
    """Called before the first fault. Raises CliError if the search would be pointless."""
    start_afresh: Callable[[float], None] | None = None
    """See `Subject.start_afresh`."""

    def execute(self) -> int:
        """Prints the plan and searches. Returns the exit code, and raises CliError for invalid input."""
        self.check_options()
        budget_s = self._parse_budget()
        earlier = read_results(self.continued) if self.continued else None
        ci_reports = CiReports() if self.dry_run else CiReports(self.junit)
        with ci_reports.report_errors("find"), self._open_subject() as (kube, found):
            subject = replace(
                self._name_workloads(found), is_copy=self.is_copy, start_afresh=self.start_afresh
            )
            allows_faults = subject.inventory is None or subject.inventory.allows_faults
            load_plan = []
            if generator := self._create_generator(kube, subject):
                load_plan = generator.plan(self.openapi, may_connect=allows_faults)
            if self.dry_run or not subject.is_created_per_run:
                experiments = list_experiments(subject, None, allows_data_loss=self.allows_data_loss)
                rule = subject.build_data_rule(allows_data_loss=self.allows_data_loss)
                lines = list(
                    describe_plan(
                        subject,
                        experiments,
                        rule,
                        self.budget,
                        chooses_users=self._chooses_users(subject),
                        generated_load=load_plan,
                    )
                )
                if self.dry_run:  # Otherwise the summary has it.
                    lines += [f"Advice: {advice}" for advice in subject.list_advice()]
                if self.dry_run and self.continued and earlier:
                    fingerprints = self._compute_fingerprints(kube, subject)
                    lines.append(describe_continuation(self.continued, earlier, fingerprints))
                for line in lines:
                    self._print(line)
                if self.dry_run and self.output is not Format.table:
                    print_document(
                        {"experiments": [experiment.to_result() for experiment in experiments]}, self.output
                    )
            if not allows_faults:
                advice = f"`{kube.kubectl} label namespace {subject.namespace} {CHAOS}=enabled`"
                if not self.dry_run:
                    raise CliError(
                        f"namespace {subject.namespace} does not allow faults; {advice} allows them"
                    )
                self.console.print(
                    f"The namespace does not allow faults yet; {advice} allows them.", soft_wrap=True
                )
            return 0 if self.dry_run else self._search(kube, subject, budget_s, earlier, generator)

    def check_options(self) -> None:
        """Raises CliError for the mistakes in the options that show without a cluster."""
        self._parse_budget()
        if both := [name for name in self.protected if name in self.disposable]:
            raise CliError(f"--protect and --disposable both name {both[0][:100]}: leave one of them out")
        if self.openapi and not (self.openapi.startswith("/") or os.path.isfile(self.openapi)):
            raise CliError(
                "--openapi: expected an existing file, or a path of the service such as /openapi.json"
            )
        for path in self.paths:
            check_page(path)
        if not all(action.startswith("POST /") for action in self.actions):
            raise CliError("--send: expected POST and a path, such as --send 'POST /jobs/{job_id}/retry'")
        if self.actions and not self.allows_writes:
            raise CliError("--send names a write: add --allow-writes")
        if self._list_load_options() and self.request.locustfiles:
            raise CliError(f"{_LOAD_OPTIONS} generate a load: leave them or --locustfile out")

    def _print(self, line: str) -> None:
        self.console.print(Text(line), soft_wrap=True)

    def _list_load_options(self) -> list[str]:
        """Returns the given options that shape a generated load, without the values of headers."""
        options = [f"--header {name}" for name in parse_headers(self.headers)]
        if self.openapi is not None:
            options.append(f"--openapi {self.openapi}")
        if self.allows_writes:
            options.append("--allow-writes")
        options += [f"--path {path}" for path in self.paths]
        options += [f"--send {action}" for action in self.actions]
        return options

    def _create_generator(self, kube: Kube, subject: Subject) -> LoadGenerator | None:
        """Returns the generator of the load, or None if the subject needs none. Raises CliError."""
        if subject.port is None or subject.system.get("speaks") != "http" or subject.load.get("locustfile"):
            if self._list_load_options():
                raise CliError(
                    f"{_LOAD_OPTIONS} generate a load for an HTTP service in a namespace or a Compose "
                    "file: leave them out with a Locust file, a Scenario or a store"
                )
            return None
        explores = self.is_copy or self.allows_writes or self.openapi is not None or bool(self.paths)
        if self.headers and not explores:
            raise CliError("--header is for a generated load: add --openapi or --path")
        options = LoadOptions(
            explores=explores,
            allows_writes=self.allows_writes,
            headers=parse_headers(self.headers),
            host_header=self.host_header,
            secrets=self.known_secrets,
            paths=self.paths,
            actions=self.actions,
            is_copy=self.is_copy,
            is_isolated=self.is_copy and self.target.is_embedded,
        )
        return LoadGenerator(kube, subject.namespace, subject.port, options)

    def _chooses_users(self, subject: Subject) -> bool:
        """Returns whether the user has left the number of a service's users to the search."""
        paths = {setting.partition("=")[0] for setting in self.request.settings}
        is_set = bool(paths & {"load", "load.users"}) if subject.is_discovered else "users" in subject.load
        return isinstance(subject, Service) and not is_set and "arrival" not in subject.load

    def _name_workloads(self, subject: Subject) -> Subject:
        """Returns the subject with the workloads that options name. Raises CliError."""
        options = {"--protect": self.protected, "--disposable": self.disposable, "--optional": self.optional}
        members = subject.build_data_rule().members
        check_workload_names(members, subject.front, options, is_service=isinstance(subject, Service))
        return replace(subject, protected=self.protected, disposable=self.disposable, optional=self.optional)

    def _parse_budget(self) -> float | None:
        """Returns the budget in seconds, if there is one. Raises CliError."""
        if self.budget is None:
            return None
        with contextlib.suppress(ValueError):
            if MIN_BUDGET.ms <= Duration(self.budget).ms <= MAX_BUDGET.ms:
                return Duration(self.budget).seconds
        raise CliError(
            f"--budget {self.budget[:40]}: expected a time from {MIN_BUDGET} to {MAX_BUDGET}, such as 10m"
        )

    @contextlib.contextmanager
    def _open_subject(self) -> Iterator[tuple[Kube, Subject]]:
        """Yields the cluster and the subject. A file's embedded world is kept running meanwhile."""
        request = self.request
        target = self.target
        if not request.locustfiles and not request.clients and (request.include or request.exclude):
            raise CliError(
                "--include and --exclude choose the files of --locustfile or --client: add one of these"
            )
        world = contexts.to_cluster_world(target.world)
        is_embedded = contexts.choose_world(world, target.kubeconfig, target.context) is World.embedded
        destination = choose_destination(world, target.kubeconfig, target.context, target.namespace)
        if not is_scenario_argument(self.argument, destination):
            if target.namespace not in (None, self.argument) or request.only or request.clients:
                raise CliError(
                    "-n, --only and --client are for a file with a Scenario, and not for a namespace"
                )
            kube = contexts.connect_existing(world, target.kubeconfig, target.context, code=2)
            yield (
                kube,
                discover_subject(
                    kube, self.argument, request, self.service, self.logins, has_one_user=is_embedded
                ),
            )
            return
        if self.service or self.logins:
            raise CliError("--service and --login are for a namespace, and not for a file with a Scenario")
        source = read_source(request, destination)
        if problem := describe_placeholder_problem(source.spec):
            raise CliError(problem)
        with contexts.use_cluster(world, target.kubeconfig, target.context, self.console) as kube:
            if is_embedded and not self.dry_run:
                prefetch(source.applied, self.console)
            namespace = choose_namespace(source.applied, target.namespace, kube.namespace)
            yield kube, locate_subject(kube, namespace, source, has_one_user=is_embedded)

    def _compute_fingerprints(self, kube: Kube, subject: Subject) -> dict[str, str]:
        return compute_fingerprints(kube, subject, self._list_load_options(), self.setup, self.copy_inputs)

    def _begin(
        self, kube: Kube, subject: Subject, budget_s: float | None, earlier: Results | None
    ) -> tuple[Path, Results]:
        """Returns the search's folder, and its results with all that an earlier search contributes."""
        name = subject.source.written["metadata"]["name"][:38].rstrip("-.")
        seed = random.randrange(2**31) if self.seed is None else self.seed
        results = Results(name, seed, budget_s, notes=list(subject.source.notes))
        results.requires_complete = self.requires_complete
        results.fingerprints = self._compute_fingerprints(kube, subject)
        return open_folder(results, earlier, self.continued, self.out, self._print), results

    def _search(
        self,
        kube: Kube,
        subject: Subject,
        budget_s: float | None,
        earlier: Results | None,
        generator: LoadGenerator | None,
    ) -> int:
        """Runs the search, prints its summary, and returns the exit code. Heals everything in any case."""
        folder, results = self._begin(kube, subject, budget_s, earlier)
        is_new = not (folder / RESULTS_FILE).exists()
        output = Output(results, folder, self.console, self.junit)
        operator = OperatorPod(kube, self.target.lab_namespace)
        started = time.monotonic()
        is_interrupted = False
        request = self.request
        with self.console.status("") as status, contextlib.ExitStack() as stack:

            def show_progress(text: str) -> None:
                status.update(Text(f"{format_progress(time.monotonic() - started, budget_s)}  {text}"))

            def reduce_load(control: Observation) -> Subject | None:
                nonlocal started
                if not (generator and subject.has_generated_load):
                    return None
                if dropped := generator.drop(control.rate_limited):
                    for operation in dropped:
                        results.dropped_checks[operation] = "it got 429, and the load no longer sends it"
                elif control.has_unsettled_work and generator.drop_settling():
                    results.dropped_checks["accepted work"] = (
                        "it did not finish in time even without a fault. "
                        "If the workers are only slow, lower load.users or raise auditTimeout with --set"
                    )
                elif any(DUPLICATES_AUDIT in check.name for check in control.open_checks) and (
                    generator.drop_duplicates()
                ):
                    results.dropped_checks["duplicates"] = "no list shows all objects that the load creates"
                else:
                    return None
                started = time.monotonic()  # Like the trial, choosing the load does not count.
                return _use_generated_load(subject, supplied, [*dropped, *subject.left_out_operations])

            runner = ClusterRunner(
                kube, operator, subject, folder, self.console, show_progress, open_page=self.open_page
            )
            try:
                runner.claim(results.name)
                show_progress("Try the load without faults")
                if generator and (file := self._generate_load(generator, folder)):
                    # A word from the document may be the name of a local file, which must not be sent along.
                    request = replace(request, locustfiles=(file,), exclude=("*",))
                    supplied = stack.enter_context(
                        supply_headers(kube, subject.namespace, self.headers, request)
                    )
                    subject = _use_generated_load(subject, supplied, generator.list_candidates())
                    results.notes += generator.notes
                    started = time.monotonic()
                if generator and generator.unseen_jobs:
                    results.dropped_checks["accepted work"] = (
                        f"the audit cannot see how the jobs of {join_names(generator.unseen_jobs)} end"
                    )
                self._record_call(results, runner, subject, request)
                Search(
                    subject,
                    runner,
                    output,
                    results,
                    allows_data_loss=self.allows_data_loss,
                    chooses_users=self._chooses_users(subject),
                    reduce_load=reduce_load,
                    check_services=self.check_services,
                ).run()
            except KeyboardInterrupt as interrupt:
                results.stop(str(interrupt) or "it was interrupted")
                is_interrupted = True
            except CliError as error:
                if results.runs <= 1:
                    if is_new:
                        output.discard()
                    raise
                results.stop(str(error))
            finally:
                try:
                    runner.close()
                except KeyboardInterrupt:
                    if is_interrupted:
                        raise
                    runner.close()  # The search is over, so a first Ctrl-C must not cost its summary.
        results.elapsed_s = round(time.monotonic() - started, 1)
        output.save()
        output.write_report()
        output.print_summary()
        if self.output is not Format.table:
            print_document(results, self.output)
        if is_interrupted and not results.findings:
            raise KeyboardInterrupt
        return results.exit_code

    def _generate_load(self, generator: LoadGenerator, folder: Path) -> Path | None:
        """Returns the generated Locust file, if any, and explains the trial's server errors in any case."""
        try:
            file = generator.generate(folder, self._print)
        except CliError:
            self._review_trial(generator)
            raise
        self._review_trial(generator)
        return file

    def _review_trial(self, generator: LoadGenerator) -> None:
        self.check_services()
        if generator.server_errors:
            for note in self.explain_server_errors(generator.server_errors):
                self._print(note)
                generator.notes.append(note)

    def _record_call(
        self, results: Results, runner: ClusterRunner, subject: Subject, request: RunRequest
    ) -> None:
        """Records the options with which `faultlab run` repeats a reproducer, or one of the search's runs."""
        headers = mask_header_options(self.headers)
        settings = select_repeated_settings(request.settings, subject.source.applied)
        options = [*self.repeat_options, *self.target.arguments]
        results.run_options = [*replace(request, only=None).source[1:], *headers]
        for setting in settings:
            results.run_options += ["--set", setting]
        results.run_options += options
        if names_files(results.run_options):
            results.directory = str(Path.cwd())
        files = [*request.file_options, *headers]
        runner.invocation = {"options": options, "files": files, "set": settings, "search": results.name}


def _use_generated_load(subject: Subject, request: RunRequest, left_out: Sequence[str]) -> Subject:
    """Returns the subject with the request that names a generated Locust file. Raises CliError."""
    source = apply_options(subject.source.written, request, subject.source.notes)
    return replace(subject, source=source, has_generated_load=True, left_out_operations=left_out)
