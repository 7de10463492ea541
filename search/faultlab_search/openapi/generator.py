"""Gives a search without a Locust file its load: plans it, tries it through a port-forward, and writes it."""

import contextlib
import os
import re
import secrets
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import httpx

from faultlab.contract.labels import LOAD
from faultlab.contract.run_files import HEADERS_SECRET_PREFIX
from faultlab.load.api_calls import Call, Login
from faultlab_cli.alternatives.variants import RunRequest
from faultlab_cli.cluster.kube import Kube
from faultlab_cli.cluster.remote import Forwarder, build_api_server
from faultlab_cli.errors import CliError
from faultlab_cli.terminal.escaping import escape_to_one_line
from faultlab_kube import parsing
from faultlab_kube.errors import InputError
from faultlab_kube.remote.client import PodName, RemoteError
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_search.discovery.service_ports import ServicePort, list_probe_paths
from faultlab_search.openapi.document import ApiDocument, is_local_path
from faultlab_search.openapi.ids import omit_calls
from faultlab_search.openapi.locustfile import (
    name_variables,
    render_locustfile,
    render_pages,
    save_locustfile,
)
from faultlab_search.openapi.options import LoadOptions
from faultlab_search.openapi.pace import choose_pace
from faultlab_search.openapi.pages import PageTrial
from faultlab_search.openapi.safety import Reason, describe_left_out
from faultlab_search.openapi.service import Service
from faultlab_search.openapi.trial import Trial


def check_page(path: str) -> None:
    """Raises CliError unless the value of `--path` is a plain path, with or without a query."""
    route, _, query = path.partition("?")
    if not (is_local_path(route) and re.fullmatch(r"[\w=&%+.,:/~-]{0,500}", query, re.ASCII)) or "{" in route:
        raise CliError("--path: expected a path of the service without a host, such as /admin/login/")


def parse_headers(options: Sequence[str]) -> dict[str, str]:
    """Returns the values of `--header` by name. Raises CliError, which never repeats a value."""
    headers = {}
    for option in options:
        match = re.fullmatch(r"([\w-]{1,100}): *([!-~][ -~]{0,8191})", option.strip(), re.ASCII)
        if match is None:
            raise CliError("--header: expected 'NAME: VALUE' on one line, in at most 8 KiB of ASCII")
        headers[match[1]] = match[2]
    return headers


def mask_header_options(options: Sequence[str]) -> list[str]:
    """Returns the arguments `--header` with the word VALUE in place of each value."""
    arguments = []
    for name in parse_headers(options):
        arguments += ["--header", f"{name}: VALUE"]
    return arguments


@contextlib.contextmanager
def connect(kube: Kube, namespace: str, port: ServicePort) -> Iterator[httpx.Client]:
    """Yields a client for a ready pod behind the port. Raises CliError if none can be reached."""
    pod = next(filter(is_pod_ready, port.workload.pods[1:]), None)
    if pod is None:
        raise CliError(f"Service {port.service} has no ready pod on which to try a load: wait until it has")
    name = PodName(namespace, pod["metadata"]["name"])
    failures: list[str] = []
    responses: list[httpx.Response] = []
    try:
        with (
            Forwarder(build_api_server(kube)) as forwarder,
            forwarder.forward_port(
                name, port.pod_port or port.port, on_failure=failures.append
            ) as local_port,
            httpx.Client(
                base_url=f"http://127.0.0.1:{local_port}",
                headers={"Host": f"{port.service}:{port.port}"},
                event_hooks={"response": [responses.append]},
                trust_env=False,
            ) as client,
        ):
            yield client
    except RemoteError as error:
        failures.append(str(error))
    if failures and not responses:
        raise CliError(f"no port-forward to {port.service}: {failures[0]}. --locustfile needs none")


@contextlib.contextmanager
def supply_headers(
    kube: Kube, namespace: str, options: Sequence[str], request: RunRequest
) -> Iterator[RunRequest]:
    """Yields the request with a Secret that has the headers' values, and then deletes the Secret."""
    headers = parse_headers(options)
    if not headers:
        yield request
        return
    name = HEADERS_SECRET_PREFIX + secrets.token_hex(4)
    path = f"/api/v1/namespaces/{namespace}/secrets"
    secret = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": name, "labels": {LOAD: "enabled"}},
        "stringData": {variable: headers[header] for header, variable in name_variables(headers).items()},
    }
    kube.request("POST", path, json=secret)
    try:
        yield replace(request, secrets=(*request.secrets, name))
    finally:
        with contextlib.suppress(CliError):  # The summary is still due if the cluster has gone.
            kube.delete(f"{path}/{name}")


class LoadGenerator:
    """Generates the load for a port."""

    def __init__(self, kube: Kube, namespace: str, port: ServicePort, options: LoadOptions) -> None:
        self._kube = kube
        self._namespace = namespace
        self._port = port
        self._options = options
        self._headers = options.headers
        self._trial: Trial | None = None
        self._page_trial = PageTrial(options, list_probe_paths(port))
        self._pages_file: Path | None = None
        self.notes: list[str] = []
        """What the load covers, for the summary."""

    @property
    def server_errors(self) -> dict[str, int]:
        """The 5xx status of each request that got one in the trial, by its method and path."""
        return (self._trial.server_errors if self._trial else {}) | self._page_trial.server_errors

    @property
    def unseen_jobs(self) -> list[str]:
        """The requests, by method and path, that start a job whose end no audit can see."""
        forms = [form.name for form in self._page_trial.forms if form.status == 202]
        return list(map(escape_to_one_line, forms + (self._trial.list_unseen_jobs() if self._trial else [])))

    @contextlib.contextmanager
    def _open_service(self) -> Iterator[Service]:
        with connect(self._kube, self._namespace, self._port) as client:
            if self._options.host_header:
                client.headers["Host"] = self._options.host_header
            yield Service(client, self._headers)

    def plan(self, location: str | None, *, may_connect: bool) -> list[str]:
        """Reads the document, and returns lines for the plan. Tries no operation. Raises CliError."""
        if not self._options.explores:
            return [
                "It only sends GET /, and writes nothing itself.",
                "If / answers 404, it gets the probes' paths. --openapi makes a load from the service's API.",
            ]
        document: ApiDocument | None
        try:
            if location is not None and (os.path.isfile(location) or not is_local_path(location)):
                document = ApiDocument(
                    parsing.parse_value(parsing.read_text(Path(location)), location), location
                )
            elif may_connect:
                with self._open_service() as service:
                    document = service.fetch_document(location) if location else service.find_document()
            else:
                return ["Its OpenAPI document is read, and any writes are listed, once faults are allowed."]
        except InputError as error:
            raise CliError(escape_to_one_line(f"--openapi {error}")) from error
        if document is None:
            return [
                "It has no OpenAPI document, so it follows the links from /, and gets the probes' paths.",
                *self._page_trial.describe_writes(),
                *map(escape_to_one_line, service.problems[:1]),
            ]
        self._trial = Trial(
            document,
            self._headers,
            allows_writes=self._options.allows_writes,
            is_isolated=self._options.is_isolated,
            actions=self._options.actions,
            secrets=self._options.secrets,
        )
        writes = self._trial.list_writes()
        effect = "these writes, whose objects and accounts remain:" if writes else "writes nothing itself."
        return [f"It tries the GET operations of {document.source}, and {effect}", *writes]

    def generate(self, folder: Path, notify: Callable[[str], object]) -> Path | None:
        """Tries the load, and returns its Locust file, or None to keep the default load. Raises CliError."""
        if trial := self._trial:
            with self._open_service() as service:
                trial.run(service)
                self._add_paths(trial, service)
            lines = list(map(escape_to_one_line, trial.describe()))
            self.notes += lines[: 2 if trial.login_problem else 1]
            for line in lines:
                notify(line)
            if trial.calls:
                self._pace = choose_pace([trial.fastest_s.get(call.name, 0) for call in trial.calls])
                return self._save(trial.calls, trial.login, folder)
        if not (self._options.explores or self._is_root_missing()):
            return None
        return self._generate_pages(folder, notify)

    def _add_paths(self, trial: Trial, service: Service) -> None:
        """Adds the pages of `--path` to a document's load, or notes their status."""
        for start in self._options.paths:
            path, response = service.fetch(start)
            if response.is_success:
                trial.calls.append(Call(f"GET {path}"))
            else:
                trial.left_out[f"GET {start}"] = response.status_code or Reason.NO_ANSWER

    def _generate_pages(self, folder: Path, notify: Callable[[str], object]) -> Path:
        """Returns a Locust file for the service's pages and forms. Raises CliError if no page works."""
        trial = self._page_trial
        with self._open_service() as service:
            trial.run(service)
            status = service.fetch("/")[1].status_code
        left_out = list(map(escape_to_one_line, describe_left_out(trial.left_out)))
        advice = (
            "Name a page as in --path /api/notes/, a write as in --send 'POST /tasks size=1', or the API's "
            "document with --openapi, or pass a load with --locustfile"
        )
        if not trial.pages:
            problem = f"GET / answers {status or 'nothing'}, and no other page that was tried works. {advice}"
            raise CliError("\n".join([problem, *left_out]))
        cause = "GET / answers 404. " if status == 404 else ""
        ending = "" if trial.forms or trial.login else f" {advice}."
        self.notes.append(escape_to_one_line(f"{cause}{trial.describe()}{ending}"))
        for line in [self.notes[-1], *left_out]:
            notify(line)
        self._pages_file = save_locustfile(render_pages(trial, self._options), folder)
        return self._pages_file

    def _save(self, calls: Sequence[Call], login: Login | None, folder: Path) -> Path:
        file = save_locustfile(self._render(calls, login), folder)
        self._saved = (calls, login, file)
        return file

    def _render(self, calls: Sequence[Call], login: Login | None) -> str:
        return render_locustfile(calls, login, self._headers, self._options.host_header, self._pace)

    def drop(self, names: Collection[str]) -> list[str]:
        """Removes these calls from the saved Locust file, and those that need their ids. Returns all of them.

        It removes none if that would leave the load empty.
        """
        if self._pages_file:
            dropped = self._page_trial.drop(names)
            self._pages_file.write_bytes(render_pages(self._page_trial, self._options).encode())
            return dropped
        calls = self._saved[0]
        kept = omit_calls(calls, names)
        return [call.name for call in calls if call not in kept] if kept and self._replace_calls(kept) else []

    def drop_settling(self) -> bool:
        """Removes the audit of accepted work from the saved Locust file, and returns whether it had one."""
        return self._replace_calls([call._replace(states=()) for call in self._saved[0]])

    def drop_duplicates(self) -> bool:
        """Removes the audit of duplicates from the saved Locust file, and returns whether it had one."""
        return self._replace_calls([call._replace(listed_by="") for call in self._saved[0]])

    def _replace_calls(self, calls: Sequence[Call]) -> bool:
        """Rewrites the saved Locust file with these calls, and returns whether they differ from its own."""
        earlier, login, file = self._saved
        file.write_bytes(self._render(calls, login).encode())
        self._saved = (calls, login, file)
        return calls != earlier

    def list_candidates(self) -> list[str]:
        """Returns the left-out operations that might reach a service which gets no work."""
        return list(map(escape_to_one_line, (self._trial or self._page_trial).list_candidates()))

    def _is_root_missing(self) -> bool:
        """Returns whether `/` is seen to answer 404. The default load needs no right to forward ports."""
        with contextlib.suppress(CliError), self._open_service() as service:
            return service.fetch("/")[1].status_code == 404
        return False
