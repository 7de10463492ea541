"""`faultlab try`: proposes scenarios for what runs in a namespace."""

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
    world: WorldOption = None,
    context: Context = None,
    kubeconfig: Kubeconfig = None,
    lab_namespace: LabNamespace = DEFAULT_LAB_NAMESPACE,
) -> None:
    """Inspect a namespace, suggest what to test there, and write the scenarios to a file.

    It only reads from the cluster: the namespace's workloads, pods, Services, ConfigMaps,
    PodDisruptionBudgets, Ingresses, Gateway routes and CloudNativePG Clusters, and the nodes for their
    zones. It reads none of the namespace's Secrets, and sends nothing to its pods. If the namespace allows
    faults, the lab also looks for database files in the containers. Scenarios that can destroy data are
    marked. `faultlab run FILE` then runs the scenarios one after the other.
    """
    from faultlab_cli.cluster.contexts import choose_world, connect_existing
    from faultlab_cli.cluster.operator_pod import OperatorPod
    from faultlab_cli.discovery.data_search import connect_data_search
    from faultlab_cli.discovery.inventory import read_inventory
    from faultlab_cli.discovery.output import describe_plan, write_plan
    from faultlab_cli.discovery.proposals import build_plan
    from faultlab_cli.manifest_files import refuse_compose
    from faultlab_cli.terminal.plain import PlainPrinter

    if namespace.endswith((".yaml", ".yml")):
        refuse_compose(namespace)
    kube = connect_existing(world, kubeconfig, context)
    inventory = read_inventory(
        kube, namespace, has_one_user=choose_world(world, kubeconfig, context) is World.embedded
    )
    search = connect_data_search(OperatorPod(kube, lab_namespace), namespace)
    plan = build_plan(inventory, service, login or (), search=search if inventory.allows_faults else None)
    file = out or Path(f"{namespace}-scenarios.yaml")
    write_plan(plan, file, overwrite=force)
    for line in describe_plan(inventory, plan, file, kube.options):
        PlainPrinter().print(line)
