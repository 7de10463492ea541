"""`faultlab connect`, `exec` and `port-forward`, which reach pods through the API server."""

import re
from typing import Annotated

import typer

from faultlab_cli.commands import completion
from faultlab_cli.errors import CliError
from faultlab_cli.options import Context, Kubeconfig, Namespace, WorldOption
from faultlab_cli.terminal.escaping import escape_controls


def connect(
    name: Annotated[str, typer.Argument(help="A store: demo, or raft/demo.")],
    command: Annotated[
        list[str] | None, typer.Argument(help="A command to run (default: open a prompt).")
    ] = None,
    member: Annotated[
        str | None, typer.Option("--member", help="Talk to this member (default: any running member).")
    ] = None,
    namespace: Namespace = None,
    world: WorldOption = None,
    context: Context = None,
    kubeconfig: Kubeconfig = None,
) -> None:
    """Open a prompt on a store, as redis-cli does: SET greeting hello, GET greeting.

    For a system with another protocol, such as PostgreSQL, it says which client to use.
    """
    from faultlab_cli.world.contexts import connect_existing

    kube = connect_existing(world, kubeconfig, context)
    from faultlab_cli.cluster.remote import Forwarder, build_api_server
    from faultlab_cli.connect.prompt import StoreConnection, run_prompt
    from faultlab_cli.terminal.console import PipedConsole

    with Forwarder(build_api_server(kube)) as forwarder:
        store = StoreConnection(kube, forwarder, namespace or kube.namespace, name.rpartition("/")[2], member)
        code = run_prompt(store, command or (), PipedConsole())
    raise typer.Exit(code)


def execute(
    pod: Annotated[str, typer.Argument(help="The pod's name.", autocompletion=completion.complete_pods)],
    command: Annotated[list[str], typer.Argument(help="The program and its arguments, after --.")],
    namespace: Namespace = None,
    container: Annotated[
        str | None, typer.Option("--container", "-c", help="The container, if the pod has several.")
    ] = None,
    world: WorldOption = None,
    context: Context = None,
    kubeconfig: Kubeconfig = None,
) -> None:
    """Run a program in a pod, in this terminal: faultlab exec demo-0 -- sh."""
    import asyncio

    from faultlab_cli.cluster.remote import build_api_server
    from faultlab_cli.world.contexts import connect_existing
    from faultlab_kube.remote.client import PodName, RemoteError
    from faultlab_kube.remote.console import interact

    kube = connect_existing(world, kubeconfig, context)
    target = PodName(namespace or kube.namespace, pod, container)
    try:
        code = asyncio.run(interact(build_api_server(kube), target, command))
    except RemoteError as error:
        raise CliError(str(error)) from error
    raise typer.Exit(code)


def port_forward(
    pod: Annotated[str, typer.Argument(help="The pod's name.", autocompletion=completion.complete_pods)],
    port: Annotated[str, typer.Argument(help="The pod's port, or LOCAL:PORT.")],
    namespace: Namespace = None,
    world: WorldOption = None,
    context: Context = None,
    kubeconfig: Kubeconfig = None,
) -> None:
    """Forward a local port to a pod, until Ctrl-C."""
    import contextlib
    import threading

    from faultlab_cli.cluster.remote import Forwarder, build_api_server
    from faultlab_cli.world.contexts import connect_existing
    from faultlab_kube.remote.client import PodName

    local, _, remote = port.rpartition(":")
    if not re.fullmatch(r"(\d{0,5}:)?\d{1,5}", port) or max(int(remote), int(local or 0)) > 65535:
        raise CliError(f"{port!r} is not a port: use for example 7000 or 6379:7000")
    kube = connect_existing(world, kubeconfig, context)
    target = PodName(namespace or kube.namespace, pod)
    with Forwarder(build_api_server(kube)) as forwarder, contextlib.ExitStack() as stack:
        local_port = int(local or remote)
        try:
            forward = forwarder.forward_port(
                target,
                int(remote),
                local_port=local_port,
                on_failure=lambda reason: typer.echo(escape_controls(reason), err=True),
            )
            bound_port = stack.enter_context(forward)
        except OSError as error:
            raise CliError(f"cannot listen on local port {local_port}: {error.strerror}") from error
        typer.echo(f"Forwarding 127.0.0.1:{bound_port} to port {remote} of {pod}; press Ctrl-C to stop.")
        threading.Event().wait()
