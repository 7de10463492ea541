"""The options of `faultlab run` that repeat a search's findings: `--compose` and `--header`."""

# Imports inside functions are deferred to keep start-up fast.

from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import replace

from faultlab.contract.run_files import HEADERS_SECRET_PREFIX
from faultlab_cli.files.manifest_files import Document
from faultlab_cli.running.command import RunCommand
from faultlab_cli.runs.run import choose_namespace
from faultlab_cli.runs.secrets import with_copy_secret, with_secrets
from faultlab_cli.world import contexts
from faultlab_search.compose.project import ComposeOptions


class ComposeRun(ComposeOptions):
    """The Compose project on whose copy `faultlab run` runs its scenarios."""

    def start(self, command: RunCommand, scenarios: Sequence[Document], stack: ExitStack) -> None:
        """Starts a copy, which `stack` removes, and points the scenarios at it."""
        from faultlab_search.compose.copy import Copy
        from faultlab_search.compose.front import find_loaded_port

        copy = Copy(self, command.target, find_loaded_port(scenarios[0]), command.console)
        copy.print_plan()
        namespace, _ = stack.enter_context(copy.start(keep=command.keep))
        for scenario in scenarios:
            scenario["metadata"]["namespace"] = namespace
            scenario.update(with_copy_secret(scenario))
            if (invocation := scenario["spec"].get("invocation") or {}).get("options"):
                # Only the project shows which words of `--setup` are secrets.
                invocation["options"] = [*command.target.arguments, *copy.public_options.arguments]


def supply_run_headers(command: RunCommand, scenario: Document, stack: ExitStack) -> None:
    """Gives the scenario's load a Secret with the headers' values, which `stack` deletes."""
    from faultlab_search.openapi.generator import mask_header_options, supply_headers

    target = command.target
    world = contexts.to_cluster_world(target.world)
    kube = contexts.connect_existing(world, target.kubeconfig, target.context)
    namespace = choose_namespace(scenario, target.namespace, kube.namespace)
    request = replace(command.request, secrets=())
    request = stack.enter_context(supply_headers(kube, namespace, command.headers, request))
    spec = scenario["spec"]
    locustfile = spec["load"]["locustfile"]
    # The manifest of an earlier run names that run's Secret, which is gone.
    locustfile["secrets"] = [
        source
        for source in locustfile.get("secrets") or ()
        if not source["name"].startswith(HEADERS_SECRET_PREFIX)
    ]
    spec.get("invocation", {}).get("files", []).extend(mask_header_options(command.headers))
    scenario.update(with_secrets(scenario, request.secrets, gets_locustfile=True))
