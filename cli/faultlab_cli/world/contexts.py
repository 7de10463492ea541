"""Selects the lab for a command: the embedded world of this machine, or the one in a Kubernetes cluster."""

# Imports inside functions are deferred to keep start-up fast.

import contextlib
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from faultlab.text import join_names
from faultlab_cli.errors import CliError
from faultlab_cli.options import RunWorld, World

if TYPE_CHECKING:
    from rich.console import Console

    from faultlab_cli.cluster.kube import Kube

EMBEDDED_ORIGIN = "the embedded world"


def choose_world(world: World | None, kubeconfig: Path | None, context: str | None) -> World:
    """Returns the world that the options select, by default the embedded world.

    Raises CliError if the options select both the embedded world and a cluster.
    """
    options = [f"--{name}" for name, value in (("kubeconfig", kubeconfig), ("context", context)) if value]
    if world is World.embedded and options:
        raise CliError(
            f"--world embedded and {join_names(options)} mean different clusters: leave one of them out"
        )
    return world or (World.kubernetes if options else World.embedded)


def is_simulation(
    world: RunWorld | None, seed: int | None, kubeconfig: Path | None, context: str | None
) -> bool:
    """Returns whether the options select a simulation.

    Raises CliError for options that contradict a simulation, and for a seed without one.
    """
    if world is not RunWorld.simulation:
        if seed is not None:
            raise CliError("--seed applies only to a simulation: add --world simulation, or set spec.seed")
        return False
    options = [f"--{name}" for name, value in (("kubeconfig", kubeconfig), ("context", context)) if value]
    if options:
        raise CliError(f"--world simulation has no cluster: leave {join_names(options)} out")
    return True


def to_cluster_world(world: RunWorld | None) -> World | None:
    """Converts a `RunWorld` other than the simulation to the corresponding `World`."""
    return None if world is None else World(world.value)


@contextlib.contextmanager
def use_cluster(
    world: World | None, kubeconfig: Path | None, context: str | None, console: Console
) -> Iterator[Kube]:
    """Yields a client for the cluster to run in.

    Starts the embedded world if it is selected and not running, and keeps it alive until the context ends.
    """
    if choose_world(world, kubeconfig, context) is World.kubernetes:
        from faultlab_cli.cluster.kube import connect

        yield connect(kubeconfig, context)
        return
    from faultlab_cli.world import lab

    with console.status("Starting the embedded world"):
        stack = contextlib.ExitStack()
        info = stack.enter_context(lab.keep_running())
    with stack:
        kube = _connect_embedded(info.kubeconfig)
        kube.is_temporary = lambda: not getattr(lab.find_running(), "persist", False)
        yield kube


def connect_existing(
    world: World | None, kubeconfig: Path | None, context: str | None, *, code: int = 1
) -> Kube:
    """Connects to the selected cluster. Raises CliError if that is the embedded world and it is not running.

    A command whose exit code 1 is a finding passes another `code` for that error.
    """
    if choose_world(world, kubeconfig, context) is World.kubernetes:
        from faultlab_cli.cluster.kube import connect

        return connect(kubeconfig, context)
    from faultlab_cli.world import lab

    info = lab.find_running()
    if info is None:
        raise CliError(
            "the embedded world is not running; `faultlab up` starts it, "
            "--world kubernetes uses the cluster of your current kube context",
            code=code,
        )
    warn_of_full_disk()
    return _connect_embedded(info.kubeconfig)


def warn_of_full_disk() -> None:
    """Prints a warning if the embedded world cannot store changes."""
    from faultlab_cli.world.lab import get_home
    from faultlab_embedded.world.disk import describe_full_disk

    if full_disk := describe_full_disk(get_home()):
        print(
            f"Warning: {full_disk}. Until then, objects and their status may be out of date.", file=sys.stderr
        )


def _connect_embedded(kubeconfig: str) -> Kube:
    """Returns a client for the embedded world that can tell whether the world has ended."""
    from faultlab_cli.cluster.kube import connect
    from faultlab_cli.world import lab

    kube = connect(Path(kubeconfig), None, origin=EMBEDDED_ORIGIN)
    kube.options = ""  # The embedded world is the default.
    kube.has_ended = lambda: lab.find_running() is None
    return kube
