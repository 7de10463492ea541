"""Runs a copy of a Compose application in a namespace of its own, and removes it afterwards."""

import shlex
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from itertools import filterfalse, islice
from typing import Final

from rich.console import Console

from faultlab.contract.labels import CHAOS, DIAGNOSTICS
from faultlab.contract.replacement import CONSENT_LABEL
from faultlab.masking.manifests import mask_manifest
from faultlab.masking.masker import Masker
from faultlab.text import join_names
from faultlab_cli.cluster.kube import ApiError, Document, Kube
from faultlab_cli.cluster.operator_pod import SELECTOR, OperatorPod
from faultlab_cli.errors import CliError
from faultlab_cli.running.runner import RunTarget
from faultlab_cli.terminal.escaping import escape_to_one_line
from faultlab_cli.world import contexts, lab
from faultlab_operator.judge.diagnosis.messages import Severity, is_access_log, parse_message
from faultlab_search.compose import images, isolation
from faultlab_search.compose.failures import StartError
from faultlab_search.compose.folders import Builds, find_builds
from faultlab_search.compose.front import choose_front, list_candidates, recheck_candidates
from faultlab_search.compose.names import to_label
from faultlab_search.compose.obstacles import is_dispensable, list_applications
from faultlab_search.compose.pods import SHORT_TAIL_LINES, Pods
from faultlab_search.compose.project import ComposeOptions, find_host_access, load_project
from faultlab_search.compose.setup import parse_steps
from faultlab_search.compose.startup import Startup
from faultlab_search.compose.stores import identify_server
from faultlab_search.compose.translation import PUBLISHED_SUFFIX, Translation
from faultlab_search.compose.volumes import build_manifest
from faultlab_search.find.fingerprints import read_folder_content

MAX_COPIES: Final = 20
MAX_QUOTED_LOGS: Final = 3
REMOVAL_WAIT_S: Final = 60
_SETUP_ADVICE: Final = "A command such as a migration runs before the load with --setup '{}: COMMAND'."
_LABELS: Final = {
    CHAOS: "enabled",
    DIAGNOSTICS: "enabled",
    CONSENT_LABEL: "enabled",
    isolation.COPY_LABEL: "compose",
    "pod-security.kubernetes.io/enforce": "baseline",
}


class Copy:
    """A copy of a project. Creating this object checks the project, and starts nothing. Raises CliError."""

    def __init__(
        self,
        options: ComposeOptions,
        target: RunTarget,
        service: str | None,
        console: Console,
        find_options: Sequence[str] | None = None,
    ) -> None:
        """`find_options` are the other options of `faultlab find`, or None for another command."""
        self._options = options
        self._target = target
        self._console = console
        self._find_options = find_options
        self._project = load_project(options, console)
        self._kind_cluster = None
        self._world = contexts.to_cluster_world(target.world)
        self._builds = Builds({}, {})
        obstacles = find_host_access(self._project)
        with obstacles.collect():
            if target.is_embedded:
                self._builds = find_builds(self._project, obstacles)
            else:
                kube = contexts.connect_existing(self._world, target.kubeconfig, target.context)
                self._kind_cluster = images.find_kind_cluster(self._project, kube)
        with obstacles.collect():
            self._candidates = list_candidates(self._project, service)
        with obstacles.collect():
            self.setup = parse_steps(options.setup, self._project.services)
        obstacles.check(f"A kind cluster runs any image. {self._advise_kind(options)}")
        self.translation = Translation(self._project, on_cluster=not target.is_embedded)
        # A permission for the embedded world does not cover a cluster to which the manifests are applied.
        is_open = options.allows_outside and not target.is_embedded
        self.policies = [] if is_open else [isolation.build_egress_policy(target.lab_namespace)]
        self.was_started = False
        self.name = to_label(f"compose-{self._project.model['name']}")

    @property
    def public_options(self) -> ComposeOptions:
        """The options, without the project's secrets."""
        masker = Masker(self.translation.secret_finder.values, public=" ".join(self._project.services))
        setup = [f"{service}: {masker.mask(command, 'script')}" for service, command in self.setup]
        return replace(self._options, setup=setup)

    def describe_inputs(self) -> object:
        """Returns what the pod templates leave to Secrets or to Jobs, masked. Raises CliError."""
        files = self.translation.volumes.files
        services = {}
        for name, service in self._project.services.items():
            image = self.translation.workloads[name]["spec"]["template"]["spec"]["containers"][0]["image"]
            if folder := self._builds.folders.get(name):
                image = read_folder_content(image, folder).digest
            settings = {
                "image": image,
                "env": service.get("environment"),
                "command": [*(service.get("entrypoint") or ()), *(service.get("command") or ())],
                "healthcheck": {"command": service.get("healthcheck", {}).get("test")},
            }
            services[name] = mask_manifest(settings)
        configs = [text for name, text in files.configuration.items() if name.startswith("of configs.")]
        return [services, files.digests, configs]

    def print_plan(self) -> None:
        """Prints what will run, how it differs from Compose's containers, and what it can reach."""
        names = [
            f"{name} (once)" if workload["kind"] == "Job" else name
            for name, workload in self.translation.workloads.items()
        ]
        lines = [f"A copy of {self._options.file} runs {join_names(names)}, with fresh volumes."]
        lines += self.translation.list_notes()
        for name, steps in self._builds.skipped.items():
            if steps:
                lines.append(f"Skipped in the build of {name}: {'; '.join(steps)}.")
        lines += [f"Setup: {step}" for step in self.public_options.setup]
        if self._target.is_embedded:
            lines.append("The copy has no route out of the embedded world.")
        elif self._options.allows_outside:
            lines.append(
                "The copy can reach the outside, such as a real database, mail server or payment API."
            )
        else:
            lines.append("The copy starts only with proof that it reaches just itself, DNS and the lab.")
        self._print("\n".join(lines))

    @contextmanager
    def start(self, *, keep: bool) -> Iterator[tuple[str, str]]:
        """Yields the namespace of the running copy, and the SERVICE:PORT for the load. Raises CliError."""
        target = self._target
        project = self._project
        console = self._console
        with (
            contexts.use_cluster(self._world, target.kubeconfig, target.context, console) as kube,
            ExitStack() as cleanup,
        ):
            served = OperatorPod(kube, target.lab_namespace).await_ready(self._print)
            if served and target.namespace not in served:
                raise CliError(
                    f"a copy needs a new namespace, but the operator serves only {join_names(served)}"
                )
            metadata = self._create_namespace(kube)["metadata"]
            namespace = metadata["name"]
            cleanup.callback(self._remove_namespace, kube, metadata)
            path = f"/api/v1/namespaces/{target.lab_namespace}/pods"
            operator = kube.list_objects(path, params={"labelSelector": SELECTOR})[0]
            lab_image = operator["spec"]["containers"][0]["image"]
            if not self._options.allows_outside:
                self._isolate(Pods(kube, namespace, self.translation), lab_image)
            built = {}
            if target.is_embedded:
                built = images.provide_embedded(project, self._builds.folders, namespace, cleanup, console)
            elif self._kind_cluster:
                built = images.provide_on_kind(project, self._kind_cluster, console)
            if keep:
                cleanup.pop_all()
                command = f"faultlab delete namespace {namespace}{kube.options}"
                cleanup.callback(self._print, f"The copy keeps running. `{command}` removes it.")
                if target.is_embedded:
                    lab.start(persist=True)
            planned = set(self.translation.list_notes())
            self.translation = Translation(project, built, lab_image, on_cluster=not target.is_embedded)
            for note in self.translation.list_notes():
                if note not in planned:  # It comes from an image.
                    self._print(note)
            pods = Pods(kube, namespace, self.translation)
            self._startup = Startup(pods, self.setup, console)
            self.was_started = True
            with self._explain_failure():
                self._startup.run()
                front = choose_front(self._startup, self._candidates)
            yield namespace, front

    def _isolate(self, pods: Pods, lab_image: str) -> None:
        """Raises CliError unless the copy is proven to reach no other system."""
        if self._target.is_embedded:
            isolation.check_world_is_unshared(pods.kube, self._target.lab_namespace)
        else:
            with self._console.status("Testing the copy's NetworkPolicy"):
                isolation.enforce_policy(pods, self.policies[0], lab_image)

    def check_candidates(self) -> None:
        """Raises CliError if a service of the running copy that could get the load keeps exiting."""
        with self._explain_failure():
            recheck_candidates(self._startup, self._candidates)

    def start_afresh(self, front: str, limit_s: float) -> None:
        """Replaces the running copy by one with empty volumes, and returns once SERVICE:PORT answers.

        Raises CliError, also if the services are not ready after `limit_s`.
        """
        self._startup = self._startup.start_afresh(self.setup, limit_s)
        name = self._find_service(front)
        choose_front(self._startup, {name: self._candidates[name]})

    def _find_service(self, front: str) -> str:
        """Returns the name of the service behind the SERVICE:PORT that `start` has yielded."""
        (name,) = (
            name for name in self._candidates if front.startswith(f"{to_label(name)}{PUBLISHED_SUFFIX}:")
        )
        return name

    def explain_server_errors(self, front: str, errors: Mapping[str, int]) -> list[str]:
        """Returns notes on the requests to SERVICE:PORT that got a 5xx, given their statuses by name."""
        pods = self._startup.pods
        front_service = self._find_service(front)
        logs = {}
        # Behind a proxy, another service has the error. A store's log may only repeat it.
        for name in dict.fromkeys([front_service, *list_applications(self._project.services)]):
            for pod in pods.list_by_service(name)[:1]:
                log = list(filterfalse(is_access_log, pods.read_log(pod, to_label(name))))
                if any(parse_message([line]).severity >= Severity.ERROR for line in log):
                    logs[name] = log
        statuses = join_names(sorted(set(map(str, errors.values()))))
        requests = escape_to_one_line(join_names([request[:100] for request in errors], limit=3))
        notes = [f"{requests} got status {statuses}{'' if logs else ', and no service logged an error'}."]
        notes += [
            f"The log of {name} ends with:{pods.quote(log, SHORT_TAIL_LINES)}"
            for name, log in islice(logs.items(), MAX_QUOTED_LOGS)
        ]
        return notes if self.setup else [*notes, _SETUP_ADVICE.format([front_service, *logs][-1])]

    @contextmanager
    def _explain_failure(self) -> Iterator[None]:
        """Adds the remedies to a StartError of the block."""
        try:
            yield
        except StartError as error:
            name = error.service
            service = self._project.services[name]
            lines = [str(error)]
            has_bind_mount = any(mount["type"] == "bind" for mount in service.get("volumes", ()))
            if has_bind_mount and (withheld := self.translation.volumes.files.withheld):
                lines.append(
                    f"Not copied: {escape_to_one_line(join_names(sorted(withheld), limit=20))}. "
                    f"If {name} needs such a file, pass it through `env_file` or `secrets`."
                )
            if not self.setup and not identify_server(service):
                lines.append(_SETUP_ADVICE.format(name))
            if self._target.is_embedded:
                kind_advice = self._advise_kind(self.public_options)
                lines.append(f"A kind cluster runs the real image, as Docker does. {kind_advice}")
            lines.append("--keep lets you look inside the copy.")
            if name not in self._candidates and is_dispensable(self._project.services, name):
                lines[-1] += f" If the application does not need {name}, add --without {name}"
            raise CliError("\n".join(lines)) from error

    def _advise_kind(self, options: ComposeOptions) -> str:
        """Returns a sentence with the command that uses kind. There, `--allow-outside` would permit more."""
        options = replace(options, allows_outside=False)
        remedy = "add --context kind-faultlab"
        if self._find_options is not None:
            words = ["faultlab", "find", *options.arguments[1:], *self._find_options]
            remedy = f"run:\n  {shlex.join(words)} --context kind-faultlab"
        return f"Start one (`faultlab docs kubernetes`), and {remedy}"

    def build_host_header(self, front: str) -> str:
        """Returns the `Host` that a browser sends to the SERVICE:PORT that `start` has yielded."""
        label, _, port = front.partition(":")
        for name, service in self._project.services.items():
            if to_label(name) + PUBLISHED_SUFFIX == label:
                for entry in service.get("ports", ()):
                    if entry["target"] == int(port) and entry.get("published", "0") != "0":
                        first, _, _ = entry["published"].partition("-")  # It may be a range.
                        return f"localhost:{first}".removesuffix(":80")
        return f"localhost:{port}".removesuffix(":80")

    def _create_namespace(self, kube: Kube) -> Document:
        """Creates the namespace of `-n`, or else the first free one. An existing one is never used."""
        names = [self.name, *(f"{self.name}-{number}" for number in range(2, MAX_COPIES + 1))]
        for name in [self._target.namespace] if self._target.namespace else names:
            manifest = build_manifest("Namespace", name)
            manifest["metadata"]["labels"] = _LABELS
            try:
                return dict(kube.request("POST", "/api/v1/namespaces", json=manifest).json())
            except ApiError as error:
                if error.http_status != 409:
                    raise
        raise CliError(f"namespace {name} exists, and a copy needs a new one: choose another with -n")

    def _remove_namespace(self, kube: Kube, metadata: Document) -> None:
        """Deletes the namespace unless somebody has replaced it. A failure does not change the exit code."""
        path = f"/api/v1/namespaces/{metadata['name']}"
        try:
            if kube.has_object(path, metadata["uid"]):
                with self._console.status("Removing the copy"):
                    kube.delete(path, wait_s=REMOVAL_WAIT_S)
        except CliError as error:
            self._print(f"Namespace {metadata['name']} could not be removed: {error}")

    def _print(self, text: str) -> None:
        self._console.print(text, markup=False, highlight=False, soft_wrap=True)
