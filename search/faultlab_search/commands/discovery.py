"""`faultlab try`: proposes scenarios for what runs in a namespace."""

import shlex
from pathlib import Path
from typing import Annotated

import typer

from faultlab_cli.options import DEFAULT_LAB_NAMESPACE, Context, Kubeconfig, LabNamespace, World, WorldOption

Service = Annotated[
    str | None,
    typer.Option(
        "--service",
        metavar="NAME[:PORT]",
        help="The Service that gets the load (default: the application's entry point).",
    ),
]
Login = Annotated[
    list[str] | None,
    typer.Option(
        "--login",
        metavar="STORE=SECRET",
        help="A Secret with the keys username and password, for a store that gets the load. Repeatable.",
    ),
]
AllowDataLoss = Annotated[
    bool,
    typer.Option("--allow-data-loss", help="Every workload may lose its data, so clocks may be moved too."),
]
Disposable = Annotated[
    list[str] | None,
    typer.Option(
        "--disposable",
        metavar="WORKLOAD",
        help="This workload has no data, or may lose it: allow faults that restart it. May be repeated.",
    ),
]
OptionalWorkloads = Annotated[
    list[str] | None,
    typer.Option(
        "--optional",
        metavar="WORKLOAD",
        help="Requests must succeed while this dependency, such as a cache, is away. May be repeated.",
    ),
]


def try_namespace(
    namespace: Annotated[
        str, typer.Argument(metavar="NAMESPACE", help="The namespace in which your service runs.")
    ],
    out: Annotated[
        Path | None,
        typer.Option("--out", metavar="FILE", help="The file to write (default: NAMESPACE-scenarios.yaml)."),
    ] = None,
    force: Annotated[bool, typer.Option("--force", help="Replace the file if it exists.")] = False,
    service: Service = None,
    login: Login = None,
    allow_data_loss: AllowDataLoss = False,
    disposable: Disposable = None,
    optional: OptionalWorkloads = None,
    world: WorldOption = None,
    context: Context = None,
    kubeconfig: Kubeconfig = None,
    lab_namespace: LabNamespace = DEFAULT_LAB_NAMESPACE,
) -> None:
    """Inspect a namespace, suggest what to test there, and write the scenarios to a file.

    It only reads from the cluster: the namespace's workloads, pods, Services, ConfigMaps,
    NetworkPolicies, Ingresses, Gateway routes and CloudNativePG Clusters, and the nodes for their
    zones. It reads none of the namespace's Secrets, and sends nothing to its pods. A scenario that can
    restart a workload needs --disposable or --allow-data-loss. `faultlab run FILE` then runs the scenarios
    one after the other.
    """
    from faultlab_cli.files.manifest_files import refuse_compose
    from faultlab_cli.terminal.plain import PlainPrinter
    from faultlab_cli.world.contexts import choose_world, connect_existing
    from faultlab_search.discovery.inventory import read_inventory
    from faultlab_search.proposals.output import describe_plan, write_plan
    from faultlab_search.proposals.plan import build_plan

    if namespace.endswith((".yaml", ".yml")):
        refuse_compose(namespace)
    kube = connect_existing(world, kubeconfig, context)
    inventory = read_inventory(
        kube, namespace, has_one_user=choose_world(world, kubeconfig, context) is World.embedded
    )
    plan = build_plan(
        inventory,
        service,
        login or (),
        optional=optional or (),
        disposable=disposable or (),
        allows_data_loss=allow_data_loss,
    )
    file = out or Path(f"{namespace}-scenarios.yaml")
    write_plan(plan, file, overwrite=force)
    options = kube.options
    if lab_namespace != DEFAULT_LAB_NAMESPACE:
        options += f" --lab-namespace {shlex.quote(lab_namespace)}"
    for line in describe_plan(inventory, plan, file, options):
        PlainPrinter().print(line)
