"""`faultlab get`, `apply`, `delete`, `describe` and `logs`, which work like kubectl's."""

from typing import Annotated

import typer

from faultlab_cli.commands import completion
from faultlab_cli.errors import CliError
from faultlab_cli.options import (
    DEFAULT_LAB_NAMESPACE,
    Context,
    Kubeconfig,
    LabNamespace,
    Namespace,
    WorldOption,
    make_output_option,
)
from faultlab_cli.terminal.documents import Output, print_document


def get(
    kind: Annotated[
        str,
        typer.Argument(
            help="Resources: raft, raft,pods, all, faultlab, ... or one object: raft/demo.",
            autocompletion=completion.complete_kinds,
        ),
    ],
    name: Annotated[
        list[str] | None,
        typer.Argument(help="Only the objects with these names.", autocompletion=completion.complete_objects),
    ] = None,
    namespace: Namespace = None,
    all_namespaces: Annotated[
        bool, typer.Option("--all-namespaces", "-A", help="List objects in all namespaces.")
    ] = False,
    selector: Annotated[
        str | None, typer.Option("--selector", "-l", help="Only objects with these labels: app=x,tier!=y.")
    ] = None,
    output: Annotated[str, typer.Option("--output", "-o", help="table, wide, yaml, json or name.")] = "table",
    watch: Annotated[
        bool, typer.Option("--watch", "-w", help="Keep printing a line for each change, until Ctrl-C.")
    ] = False,
    world: WorldOption = None,
    context: Context = None,
    kubeconfig: Kubeconfig = None,
    lab_namespace: LabNamespace = DEFAULT_LAB_NAMESPACE,
) -> None:
    """Show objects. Warns if the operator is away, because their statuses are then old."""
    from faultlab_cli.world.contexts import connect_existing

    kube = connect_existing(world, kubeconfig, context)
    from faultlab_cli.resources import objects
    from faultlab_cli.terminal.plain import PlainPrinter

    target_namespace = None if all_namespaces else namespace or kube.namespace
    words = [kind, *(name or ())]
    objects.warn_of_old_statuses(kube, PlainPrinter(stderr=True), words, lab_namespace, watch=watch)
    objects.get(
        kube, PlainPrinter(), words, namespace=target_namespace, output=output, selector=selector, watch=watch
    )


def apply(
    filename: Annotated[
        list[str],
        typer.Option("--filename", "-f", help="A file, a folder, or - for standard input; may be repeated."),
    ],
    namespace: Namespace = None,
    output: Annotated[Output, make_output_option("a List of the applied objects")] = Output.table,
    world: WorldOption = None,
    context: Context = None,
    kubeconfig: Kubeconfig = None,
) -> None:
    """Create or change objects from manifests."""
    from faultlab_cli.resources import objects
    from faultlab_cli.terminal.plain import PlainPrinter
    from faultlab_cli.validation.applying import read_and_check
    from faultlab_cli.validation.destination import choose_destination
    from faultlab_cli.world.contexts import connect_existing

    destination = choose_destination(world, kubeconfig, context, namespace)
    documents = read_and_check(filename, destination, warn=PlainPrinter(stderr=True).print)
    kube = destination.kube or connect_existing(world, kubeconfig, context)
    notices = PlainPrinter(stderr=output is not Output.table)
    applied = objects.apply(kube, notices, documents, namespace=namespace or kube.namespace)
    if output is not Output.table:
        print_document(applied, output)


def delete(
    kind: Annotated[
        str | None,
        typer.Argument(
            help="A resource: scenario, raft, pod, ... or one object: raft/demo.",
            autocompletion=completion.complete_kinds,
        ),
    ] = None,
    name: Annotated[
        list[str] | None,
        typer.Argument(help="The objects' names.", autocompletion=completion.complete_objects),
    ] = None,
    filename: Annotated[
        list[str] | None,
        typer.Option("--filename", "-f", help="Delete the objects in this file, folder or - (stdin)."),
    ] = None,
    namespace: Namespace = None,
    wait: Annotated[float, typer.Option("--wait", help="Seconds to wait for the deletion.")] = 30.0,
    world: WorldOption = None,
    context: Context = None,
    kubeconfig: Kubeconfig = None,
) -> None:
    """Delete objects, by name or by their manifests."""
    from faultlab_cli.world.contexts import connect_existing

    if bool(kind) == bool(filename):
        raise CliError("specify what to delete: KIND NAME, KIND/NAME, or -f FILE")

    kube = connect_existing(world, kubeconfig, context)
    from faultlab_cli.resources import objects
    from faultlab_cli.terminal.plain import PlainPrinter

    console = PlainPrinter()
    target_namespace = namespace or kube.namespace
    if filename:
        from faultlab_cli.validation.destination import choose_destination

        skips = choose_destination(world, kubeconfig, context, namespace).skips
        objects.delete_files(kube, console, filename, namespace=target_namespace, wait_s=wait, skips=skips)
    else:
        objects.delete(kube, console, [str(kind), *(name or ())], namespace=target_namespace, wait_s=wait)


def describe(
    kind: Annotated[
        str,
        typer.Argument(
            help="A resource: scenario, raft, pod, ... or one object: raft/demo.",
            autocompletion=completion.complete_kinds,
        ),
    ],
    name: Annotated[
        list[str] | None,
        typer.Argument(help="The objects' names (default: all).", autocompletion=completion.complete_objects),
    ] = None,
    namespace: Namespace = None,
    output: Annotated[
        Output, make_output_option("a List of the objects, each followed by its Events")
    ] = Output.table,
    world: WorldOption = None,
    context: Context = None,
    kubeconfig: Kubeconfig = None,
) -> None:
    """Show objects with their conditions and events."""
    from faultlab_cli.world.contexts import connect_existing

    kube = connect_existing(world, kubeconfig, context)
    from faultlab_cli.resources import objects
    from faultlab_cli.terminal.plain import PlainPrinter

    words = [kind, *(name or ())]
    objects.describe(kube, PlainPrinter(), words, namespace=namespace or kube.namespace, output=output)


def logs(
    pod: Annotated[str, typer.Argument(help="The pod's name.", autocompletion=completion.complete_pods)],
    namespace: Namespace = None,
    container: Annotated[
        str | None, typer.Option("--container", "-c", help="The container, if the pod has several.")
    ] = None,
    follow: Annotated[
        bool, typer.Option("--follow", "-f", help="Keep printing new lines, until Ctrl-C.")
    ] = False,
    tail: Annotated[int | None, typer.Option("--tail", help="Print only the last N lines.")] = None,
    previous: Annotated[
        bool, typer.Option("--previous", "-p", help="Print the log from before the last restart.")
    ] = False,
    world: WorldOption = None,
    context: Context = None,
    kubeconfig: Kubeconfig = None,
) -> None:
    """Print a pod's log."""
    from faultlab_cli.resources import objects
    from faultlab_cli.world.contexts import connect_existing

    kube = connect_existing(world, kubeconfig, context)
    objects.print_logs(
        kube,
        pod,
        namespace=namespace or kube.namespace,
        container=container,
        follow=follow,
        tail=tail,
        previous=previous,
    )
