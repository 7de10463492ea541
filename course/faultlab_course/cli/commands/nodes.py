"""`faultlab test`: a user's own node, under Maelstrom's protocol."""

from enum import StrEnum
from pathlib import Path
from typing import Annotated, Any

import typer

from faultlab_cli.errors import CliError
from faultlab_cli.options import Out, make_output_option
from faultlab_cli.terminal.documents import Output


class Language(StrEnum):
    python = "python"
    go = "go"


def _make_option(name: str, metavar: str, help_text: str) -> Any:
    return typer.Option(name, metavar=metavar, help=help_text)


def nodes_under_test(
    arguments: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="[ARGUMENT]...", help="Arguments for the node. Put -- before any that begin with a dash."
        ),
    ] = None,
    program: Annotated[str | None, _make_option("--bin", "FILE", "The node's executable.")] = None,
    challenge: Annotated[
        str | None,
        _make_option(
            "--challenge", "NAME", "Use the options and bounds of a Gossip Glomers challenge, from 1 to 6c."
        ),
    ] = None,
    init: Annotated[
        Language | None,
        typer.Option("--init", help="Write a starter node into the current folder, and exit."),
    ] = None,
    list_tests: Annotated[
        bool,
        typer.Option(
            "--list", help="List the past tests in results/, or in --out, with their verdicts, and exit."
        ),
    ] = False,
    workload: Annotated[
        str | None,
        typer.Option(
            "--workload",
            "-w",
            metavar="NAME",
            help="echo, unique-ids, broadcast, g-set, g-counter, pn-counter, lin-kv (default), kafka, "
            "txn-list-append or txn-rw-register.",
        ),
    ] = None,
    node_count: Annotated[
        int | None,
        typer.Option(
            "--node-count", min=1, max=100, help="Run this many nodes: n0, n1, ... Overrides --nodes."
        ),
    ] = None,
    nodes: Annotated[
        str | None, _make_option("--nodes", "A,B", "The nodes' names (default: n1 to n5).")
    ] = None,
    time_limit: Annotated[
        float | None, _make_option("--time-limit", "SECONDS", "How long the load runs (default: 60).")
    ] = None,
    rate: Annotated[
        float | None, _make_option("--rate", "N", "Total operations per second (default: 5).")
    ] = None,
    concurrency: Annotated[
        str | None,
        _make_option("--concurrency", "N", "Number of clients; 2n means two per node (default: 1n)."),
    ] = None,
    latency: Annotated[
        float | None, _make_option("--latency", "MS", "The mean delay between servers (default: 0).")
    ] = None,
    latency_dist: Annotated[
        str | None, _make_option("--latency-dist", "NAME", "constant (default), uniform or exponential.")
    ] = None,
    nemesis: Annotated[
        list[str] | None,
        _make_option(
            "--nemesis", "A,B", "Faults: partition, one-way, loss, duplicate, reorder, pause, kill."
        ),
    ] = None,
    nemesis_interval: Annotated[
        float | None,
        _make_option(
            "--nemesis-interval",
            "SECONDS",
            "The length of a fault and of the gap before it (default: 10), at most half of the time limit.",
        ),
    ] = None,
    topology: Annotated[
        str | None,
        _make_option(
            "--topology", "NAME", "For broadcast: grid (default), line, total, tree, tree2, tree3, tree4."
        ),
    ] = None,
    availability: Annotated[
        str | None,
        _make_option("--availability", "SHARE", "total, or the fraction of operations that must succeed."),
    ] = None,
    consistency_models: Annotated[
        str | None,
        _make_option(
            "--consistency-models",
            "A,B",
            "Isolation levels to check transactions against (default: strict-serializable).",
        ),
    ] = None,
    key_count: Annotated[
        int | None,
        _make_option("--key-count", "N", "Keys in use at once, for transactions and kafka (default: 10)."),
    ] = None,
    max_txn_length: Annotated[
        int | None,
        _make_option(
            "--max-txn-length", "N", "Maximum steps per transaction, or keys per poll (default: 4)."
        ),
    ] = None,
    max_writes_per_key: Annotated[
        int | None,
        _make_option(
            "--max-writes-per-key", "N", "Writes to a key before a new key replaces it (default: 16)."
        ),
    ] = None,
    test_count: Annotated[
        int,
        typer.Option("--test-count", min=1, max=1000, help="Try this many seeds, until one does not pass."),
    ] = 1,
    seed: Annotated[
        int | None,
        typer.Option(
            "--seed",
            min=0,
            max=2**53,
            help="Seed for the load and the faults. The nodes' timing still varies.",
        ),
    ] = None,
    shrink: Annotated[
        bool, typer.Option("--shrink/--no-shrink", help="Try a failing run again with fewer faults.")
    ] = True,
    log_stderr: Annotated[bool, typer.Option("--log-stderr", help="Stream the nodes' logs.")] = False,
    log_net_send: Annotated[
        bool, typer.Option("--log-net-send", help="Show each message when sent.")
    ] = False,
    log_net_recv: Annotated[
        bool, typer.Option("--log-net-recv", help="Show each message on arrival.")
    ] = False,
    out: Out = None,
    output: Annotated[
        Output,
        make_output_option("`verdict`, and `runs` with the verdict.json of each; with --list, `tests`"),
    ] = (Output.table),
) -> None:
    """Test your own Maelstrom node, written in any language: exit code 0 Pass, 1 Fail, 2 Inconclusive.

    Takes the options of `maelstrom test`. Needs no cluster and no world: the nodes are child processes.

    \b
    faultlab test --init python
    faultlab test --challenge 1 --bin ./node.py
    faultlab test -w broadcast --bin ./node --node-count 5 --time-limit 20 --rate 10 --nemesis partition

    `faultlab docs your-own-node` has the protocol, and leads through the challenges.
    """
    from faultlab_course.cli.maelstrom import arguments as parsing
    from faultlab_course.maelstrom.errors import OptionError

    if init:
        from faultlab_course.cli.maelstrom.starters import write_starter

        write_starter(init.value, Path())
        return
    if list_tests:
        from faultlab_course.cli.maelstrom.past import RESULTS, print_list

        print_list(out or RESULTS, output)
        return
    options = {
        "workload": workload,
        "node_count": node_count,
        "nodes": nodes,
        "time_limit": time_limit,
        "rate": rate,
        "concurrency": concurrency,
        "latency": latency,
        "latency_dist": latency_dist,
        "nemesis": ",".join(nemesis) if nemesis else None,
        "nemesis_interval": nemesis_interval,
        "topology": topology,
        "availability": availability,
        "consistency_models": consistency_models,
        "key_count": key_count,
        "max_txn_length": max_txn_length,
        "max_writes_per_key": max_writes_per_key,
    }
    try:
        job = parsing.build_job(program, arguments or [], challenge, options)
        if node_count and nodes is not None:
            typer.echo("--node-count overrides --nodes, as in Maelstrom.", err=True)
        from faultlab_course.cli.maelstrom.campaign import Campaign, EchoOptions

        campaign = Campaign(job, out, output, EchoOptions(log_stderr, log_net_send, log_net_recv))
        raise typer.Exit(campaign.run(seed, test_count, shrink=shrink))
    except OptionError as error:
        raise CliError(str(error)) from None
