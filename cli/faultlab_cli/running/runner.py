"""The world that `faultlab run` runs its scenarios in: a simulation, the embedded world or a cluster."""

# Imports inside functions are deferred to keep start-up fast.

import shlex
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from rich.console import Console

from faultlab.masking.manifests import describe_placeholder_problem
from faultlab_cli.cluster.kube import Document
from faultlab_cli.errors import CliError
from faultlab_cli.options import DEFAULT_LAB_NAMESPACE, RunWorld, World
from faultlab_cli.runs import ci
from faultlab_cli.runs.outcome import Outcome
from faultlab_cli.runs.run import choose_namespace, run_scenario
from faultlab_cli.world import contexts

ScenarioRunner = Callable[[Document, Path | None, ci.CiReports], Outcome]
"""Runs a scenario into a folder. The caller prints its last screen. Raises CliError."""


@dataclass(frozen=True)
class RunTarget:
    """The options that say where scenarios run."""

    world: RunWorld | None = None
    namespace: str | None = None
    seed: int | None = None
    context: str | None = None
    kubeconfig: Path | None = None
    lab_namespace: str = DEFAULT_LAB_NAMESPACE

    @property
    def is_simulation(self) -> bool:
        """Whether the run is a simulation. Raises CliError for options that contradict each other."""
        return contexts.is_simulation(self.world, self.seed, self.kubeconfig, self.context)

    @property
    def is_embedded(self) -> bool:
        """Whether the options select the embedded world, explicitly or by default."""
        if self.is_simulation:
            return False
        return (
            contexts.choose_world(contexts.to_cluster_world(self.world), self.kubeconfig, self.context)
            is World.embedded
        )

    @property
    def arguments(self) -> tuple[str, ...]:
        """The options that were given, as arguments of `faultlab run`."""
        options = {
            "--world": self.world,
            "-n": self.namespace,
            "--seed": self.seed,
            "--context": self.context,
            "--kubeconfig": self.kubeconfig,
            "--lab-namespace": None if self.lab_namespace == DEFAULT_LAB_NAMESPACE else self.lab_namespace,
        }
        words: list[str] = []
        for option, value in options.items():
            if value is not None:
                words += [option, str(value)]
        return tuple(words)


@contextmanager
def open_world(
    scenarios: Sequence[Document],
    target: RunTarget,
    console: Console,
    *,
    open_page: bool | None = None,
    keep: bool = False,
) -> Iterator[ScenarioRunner]:
    """Keeps one world running for all these scenarios, and yields the function that runs a scenario in it.

    With `keep`, the world outlives a run that came to a verdict.
    """
    for scenario in scenarios:
        if problem := describe_placeholder_problem(scenario.get("spec")):
            raise CliError(problem)
    if target.is_simulation:
        from faultlab_cli.simulated.run import simulate_scenario

        def simulate(scenario: Document, out: Path | None, ci_reports: ci.CiReports) -> Outcome:
            return simulate_scenario(
                scenario,
                namespace=target.namespace,
                out=out,
                seed=target.seed,
                console=console,
                ci_reports=ci_reports,
            )

        yield simulate
        return
    from faultlab_cli.cluster.operator_pod import OperatorPod

    with contexts.use_cluster(
        contexts.to_cluster_world(target.world), target.kubeconfig, target.context, console
    ) as kube:
        if target.is_embedded:
            # This imports the models of all systems, so it runs while the world's operator starts.
            from faultlab_cli.world.images import prefetch

            for scenario in scenarios:
                prefetch(scenario, console)

        def run_on_cluster(scenario: Document, out: Path | None, ci_reports: ci.CiReports) -> Outcome:
            nonlocal open_page
            namespace = choose_namespace(scenario, target.namespace, kube.namespace)
            outcome = run_scenario(
                kube,
                scenario,
                namespace=namespace,
                out=out,
                console=console,
                operator=OperatorPod(kube, target.lab_namespace),
                ci_reports=ci_reports,
                open_page=open_page,
            )
            open_page = False  # The same page shows the next run.
            if keep:
                namespace_option = "" if namespace == kube.namespace else f" -n {shlex.quote(namespace)}"
                _keep_running(
                    scenario, namespace_option + kube.options, console, is_embedded=target.is_embedded
                )
            return outcome

        yield run_on_cluster


def _keep_running(scenario: Document, cli_options: str, console: Console, *, is_embedded: bool) -> None:
    """Keeps the embedded world running, if it is used, and prints how to inspect and end the systems.

    `cli_options` is added to the commands.
    """
    from faultlab_operator.systems import SYSTEMS

    commands = {f"faultlab get pods{cli_options}": "lists its pods"}
    for system in scenario["spec"].get("systems") or ():
        if system["kind"] in SYSTEMS:
            name = system["metadata"]["name"]
            purpose = "opens a prompt, or names the client to use"
            commands[f"faultlab connect {name}{cli_options}"] = purpose
    commands[f"faultlab exec POD{cli_options} -- sh"] = "opens a shell in a pod"
    commands[f"faultlab delete scenario {scenario['metadata']['name']}{cli_options}"] = "removes the systems"
    if is_embedded:
        from faultlab_cli.world import lab

        lab.start(persist=True)
        commands["faultlab down"] = "then stops the embedded world"
    width = max(map(len, commands))
    lines = [f"  {command:{width}}   {purpose}" for command, purpose in commands.items()]
    heading = "\nThe systems are still running, without load and faults:"
    console.print("\n".join([heading, *lines]), soft_wrap=True, markup=False, highlight=False)
