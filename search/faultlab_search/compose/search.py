"""`faultlab find compose.yaml`: starts a copy, and searches its namespace."""

from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime
from functools import partial

from faultlab_cli.errors import CliError
from faultlab_cli.files.outputs import check_folder
from faultlab_cli.runs.artifacts import choose_default_folder
from faultlab_cli.runs.ci import CiReports
from faultlab_cli.terminal.documents import Output, print_document
from faultlab_search.compose.copy import Copy
from faultlab_search.compose.files import MANIFESTS_FILE
from faultlab_search.compose.names import to_label
from faultlab_search.compose.project import ComposeOptions
from faultlab_search.find.command import FindCommand
from faultlab_search.find.results import RESULTS_FILE, read_results
from faultlab_search.openapi.generator import parse_headers


def search_copy(command: FindCommand, options: ComposeOptions, *, keep: bool) -> int:
    """Runs the command on a copy of the project, and returns its exit code. Raises CliError."""
    with CiReports(None if command.dry_run else command.junit).report_errors("find"):
        # A build can take minutes, so mistakes in the options are reported before it.
        command.check_options()
        if command.request.only or command.request.clients or command.logins:
            raise CliError("--only, --client and --login do not apply to a Compose file")
        copy = Copy(options, command.target, command.service, command.console, _list_options(command))
        command = replace(
            command,
            protected=_name_workloads(copy, "--protect", command.protected),
            disposable=_name_workloads(copy, "--disposable", command.disposable),
            optional=_name_workloads(copy, "--optional", command.optional),
        )
        copy.print_plan()
        if command.dry_run:
            command.console.print(
                "Nothing was started. The load and the faults are planned once the copy runs."
            )
            if command.output is not Output.table:
                print_document({"services": list(copy.translation.workloads)}, command.output)
            return 0
        folder = (
            command.out or command.continued or choose_default_folder(f"find-{copy.name}", datetime.now())
        )
        check_folder(folder)
        if command.continued:
            read_results(command.continued)
        if folder != command.continued and (folder / RESULTS_FILE).exists():
            raise CliError(f"{folder} has the results of another search: change --out, or use --continue")
        # A fresh start would restart a protected service, and repeat a setup that may reach a real database.
        keeps_running = command.protected or options.allows_outside
        try:
            with copy.start(keep=keep) as (namespace, service):
                return replace(
                    command,
                    argument=namespace,
                    service=service,
                    out=folder,
                    host_header=copy.build_host_header(service),
                    is_copy=True,
                    known_secrets=copy.translation.secret_finder.values,
                    repeat_options=copy.public_options.arguments,
                    setup=copy.public_options.setup,
                    copy_inputs=copy.describe_inputs(),
                    explain_server_errors=partial(copy.explain_server_errors, service),
                    check_services=copy.check_candidates,
                    start_afresh=None if keeps_running else partial(copy.start_afresh, service),
                ).execute()
        finally:
            # `--continue` accepts only a folder that is empty or has results, and may have chosen another.
            file = folder / MANIFESTS_FILE
            may_write = not command.continued or ((folder / RESULTS_FILE).exists() and not file.exists())
            if copy.was_started and may_write:
                folder.mkdir(parents=True, exist_ok=True)
                manifests = copy.translation.format_manifests(copy.policies)
                file.write_text(f"# Written by `faultlab find`.\n{manifests}", "utf-8")


def _list_options(command: FindCommand) -> list[str]:
    """Returns the options that choose the load, for a command that the lab proposes."""
    words = ["--allow-writes"] if command.allows_writes else []
    values = [("--service", command.service), ("--openapi", command.openapi)]
    values += [("--locustfile", str(file)) for file in command.request.locustfiles]
    values += [("--path", path) for path in command.paths]
    values += [("--send", action) for action in command.actions]
    values += [("--header", f"{name}: VALUE") for name in parse_headers(command.headers)]
    values += [("--protect", name) for name in command.protected]
    values += [("--optional", name) for name in command.optional]
    for option, value in values:
        if value:
            words += [option, value]
    return words


def _name_workloads(copy: Copy, option: str, names: Sequence[str]) -> list[str]:
    """Returns the workloads of the services that an option names. Raises CliError for an unknown service."""
    services = copy.translation.workloads
    for name in names:
        if to_label(name) not in map(to_label, services):
            raise CliError(f"{option} {name[:100]}: expected a service ({', '.join(services)})")
    return list(map(to_label, names))
