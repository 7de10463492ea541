"""The text that `faultlab try` prints, and the file that it writes."""

import shlex
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import yaml

from faultlab_cli.cluster.kube import Document
from faultlab_cli.errors import CliError
from faultlab_search.discovery.inventory import Inventory
from faultlab_search.discovery.service_ports import ServicePort
from faultlab_search.proposals.plan import Plan


class _Dumper(yaml.SafeDumper):
    """Writes no YAML aliases, so that each scenario can be edited or copied by itself."""

    def ignore_aliases(self, _data: Any) -> bool:
        """Makes the dumper write a repeated object in full each time."""
        return True

    def represent_str(self, data: str) -> yaml.ScalarNode:
        """Writes a text of several lines, such as a program, as a block."""
        return self.represent_scalar("tag:yaml.org,2002:str", data, style="|" if "\n" in data else None)


_Dumper.add_representer(str, _Dumper.represent_str)


def dump_scenarios(scenarios: Sequence[Document]) -> str:
    """Returns the Scenarios as YAML that is meant to be read and edited."""
    return yaml.dump_all(
        scenarios, Dumper=_Dumper, sort_keys=False, default_flow_style=None, width=110, allow_unicode=True
    )


def write_plan(plan: Plan, file: Path, *, overwrite: bool) -> None:
    """Writes the proposed scenarios to a YAML file, below a comment on how to use them.

    Raises CliError if the file exists without `overwrite`, or cannot be written.
    """
    header = (
        "# Proposed by `faultlab try`; change the bounds to what you promise your users.\n"
        "# The scenarios share their pods, so use `faultlab run`, which takes one after the other.\n"
    )
    text = dump_scenarios(plan.scenarios)
    try:
        with file.open("w" if overwrite else "x", encoding="utf-8") as stream:
            stream.write(header + text)
    except FileExistsError as error:
        raise CliError(f"{file} exists: choose another with --out, or replace it with --force") from error
    except OSError as error:
        raise CliError(f"{file} cannot be written: {error.strerror}") from error


def describe_plan(inventory: Inventory, plan: Plan, file: Path, cluster_options: str) -> Iterator[str]:
    """Yields the lines that `faultlab try` prints: workloads, scenarios, omissions and next steps.

    `cluster_options` select the same cluster in other commands.
    """
    yield f"In namespace {inventory.namespace}:"
    width = max(len(workload.name) for workload in inventory.workloads)
    kind_width = max(len(workload.kind) for workload in inventory.workloads)
    for workload in inventory.workloads:
        if workload.store:
            description = workload.store.title
        else:
            description = workload.image.rpartition("/")[2].partition("@")[0]
        if workload.container and len(workload.containers) > 1:
            description += f", in container {workload.container}"
        if called := inventory.calls.get(workload):
            description += f", calls {', '.join(other.name for other in called)}"
        readiness = f"{workload.ready}/{workload.replicas} ready"
        yield f"  {workload.name:{width}}  {workload.kind:{kind_width}}  {readiness}  {description}"
    for member in plan.members:
        if member.container is None:
            choices = " or ".join(member.containers)
            yield (
                f"  The lab cannot tell which container of {member.name} serves ({choices}): "
                "write `container: NAME` in the faults that kill or starve it."
            )
    port = plan.systems[0].port
    if port:
        yield f"The load goes to {_describe_port(port)} (--service chooses another)."
    yield "\nWhat to test:"
    width = max(len(scenario["metadata"]["name"]) for scenario in plan.scenarios)
    for scenario in plan.scenarios:
        spec = scenario["spec"]
        yield f"  {scenario['metadata']['name']:{width}}  {spec['title']}. {spec['description']}"
        yield f"  {'':{width}}  Expects: {', '.join(map(_describe_expectation, spec['expect']))}."
    if plan.remarks:
        yield ""
    yield from (f"  Left out: {remark}." for remark in plan.remarks)
    yield f"\nWrote {file}. Nothing in the cluster was changed.\n\nNext:"
    steps = list(plan.prerequisites)
    options = cluster_options
    if port:
        default = "gets /" if port.takes_http else "connects"
        steps.append(
            f"Bring a Locust file with your users' requests. Without one, the load only {default}, and a "
            "fault in what that does not use shows nothing."
        )
        options += " --locustfile locustfile.py"
    run = f"faultlab run {shlex.quote(str(file))}{options}"
    steps.append(f"The faults are real, so use a copy of production: {run}")
    steps.append(
        "Or let the lab run such faults by itself, and search for a failure: "
        f"faultlab find {inventory.namespace}{options} (it takes --service, --login and --disposable too)"
    )
    yield from (f"  {number}. {step}" for number, step in enumerate(steps, 1))


def _describe_port(port: ServicePort) -> str:
    """Returns a port's address, and the route or type of Service that exposes the port, if any."""
    address = f"{'http://' if port.takes_http else ''}{port.service}:{port.port}"
    if port.route:
        return f"{address}, behind your {port.route.kind}"
    return f"{address}, a {port.type}" if port.type in ("LoadBalancer", "NodePort") else address


def _describe_expectation(expect: Document) -> str:
    """Returns an expectation as a short phrase, such as "restarts at most 0"."""
    bound = f" at most {expect['atMost']}" if "atMost" in expect else ""
    return f"{expect['check']}{bound}"
