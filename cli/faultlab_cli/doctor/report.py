"""Runs all checks in order of importance, and prints them as a table or as JSON."""

import json
import platform
from collections.abc import Sequence
from dataclasses import asdict
from typing import Final

from rich.console import Console
from rich.markup import escape
from rich.table import Table

from faultlab_cli.doctor.check import Check, Machine
from faultlab_cli.doctor.linux import check_linux
from faultlab_cli.doctor.programs import check_programs
from faultlab_cli.terminal.documents import Output, to_yaml

_GIB: Final = 1 << 30
_RECOMMENDED_MEMORY_GIB: Final = 2.0
"""Five members, load, operator and world together stay below 1 GiB; the rest is for the page cache."""
_RECOMMENDED_DISK_GIB: Final = 2.0
_RECOMMENDED_CORES: Final = 2
_STYLES: Final = {"ok": "green", "limited": "yellow", "missing": "red"}


def run_checks(machine: Machine | None = None) -> list[Check]:
    """Checks the system, Python, kernel features, programs and resources of this machine (or the one given).

    Changes nothing, and takes a second or two.
    """
    machine = machine or Machine()
    results = [
        _check_system(machine),
        Check("Python", "ok", "everything", platform.python_version(), required=True),
    ]
    if machine.get_system() == "Linux":
        results += check_linux(machine)
    results += [*check_programs(machine), *_check_resources(machine)]
    return results


def can_run_embedded_world(results: Sequence[Check]) -> bool:
    """Returns whether no required check has the status "missing"."""
    return not any(check.required and check.status == "missing" for check in results)


def render(console: Console, results: Sequence[Check]) -> None:
    """Prints a line for each check, then the fixes for what is missing, and the conclusion last."""
    table = Table(box=None, pad_edge=False, expand=False)
    for column in ("", "check", "found", "what for"):
        table.add_column(column, overflow="fold", no_wrap=column in ("", "check"))
    for check in results:
        style = _STYLES[check.status]
        status = f"[{style}]{check.status}[/]"
        what_for = f"[dim]{escape(check.what_for)}[/]"
        table.add_row(status, check.name, escape(check.found), what_for)
    console.print(table)
    to_do = [check for check in results if check.fix and check.status != "ok"]
    if to_do:
        console.print("\nTo enable what is missing:")
    for check in to_do:
        needed = " [red](needed)[/]" if check.required else ""
        console.print(f"  [bold]{check.name}[/]{needed}")
        # Unwrapped, so that a command can be copied whole.
        console.print(f"    {escape(check.fix)}", soft_wrap=True, highlight=False)
    console.print()
    console.print(_format_conclusion(results))


def run_doctor(console: Console, as_json: bool, output: Output = Output.table) -> int:
    """Runs all checks and prints them as a table, JSON or YAML.

    Returns 0 if the embedded world can run here, else 1.
    """
    results = run_checks()
    can_run = can_run_embedded_world(results)
    if as_json or output is not Output.table:
        document = {"embeddedWorld": can_run, "checks": [_as_json(check) for check in results]}
        text = json.dumps(document, indent=2) if as_json or output is Output.json else to_yaml(document)
        console.print(text, soft_wrap=True, highlight=False, markup=False)
    else:
        render(console, results)
    return 0 if can_run else 1


def _as_json(check: Check) -> dict[str, object]:
    """Returns the check's fields as a dictionary, with `what_for` renamed to `whatFor`."""
    document = asdict(check)
    return {"name": document.pop("name"), "whatFor": document.pop("what_for"), **document}


def _format_conclusion(results: Sequence[Check]) -> str:
    """Returns the closing line, in Rich markup, that says whether the embedded world can run here."""
    if can_run_embedded_world(results):
        return "[green]The embedded world can run here:[/] faultlab run raft-leader-partition"
    if any(check.name == "operating system" and check.status == "missing" for check in results):
        return (
            "[red]The embedded world needs Linux.[/] Scenarios run here on a kind cluster (make kind-up), "
            "and those of a RaftCluster also in a simulation (faultlab run NAME --world simulation)."
        )
    return "[red]The embedded world cannot run here yet:[/] what it needs is marked above."


def _check_system(machine: Machine) -> Check:
    """Checks that the operating system is Linux, which the embedded world requires."""
    what_for = "the embedded world"
    name = machine.get_system()
    if name == "Linux":
        return Check(
            "operating system", "ok", what_for, f"Linux {machine.get_kernel_release()}", required=True
        )
    display_name = {"Darwin": "macOS"}.get(name, name)
    fix = "use a kind cluster (make kind-up, needs Docker), or a Linux machine"
    if name == "Windows":
        fix += ", or WSL 2 (wsl --install)"
    return Check(
        "operating system", "missing", what_for, f"{display_name}: no Linux namespaces", fix, required=True
    )


def _check_resources(machine: Machine) -> list[Check]:
    """Compares the available memory, free disk space and cores with the recommended amounts."""
    results = []
    memory = _read_available_memory_bytes(machine)
    if memory is not None:
        results.append(
            _check_amount(
                "memory", memory / _GIB, _RECOMMENDED_MEMORY_GIB, "GiB available", "members, load, operator"
            )
        )
    disk = machine.measure_free_disk_bytes() / _GIB
    results.append(
        _check_amount(
            "disk", disk, _RECOMMENDED_DISK_GIB, "GiB free in the home directory", "logs, histories, reports"
        )
    )
    results.append(
        _check_amount(
            "cores", machine.count_cores(), _RECOMMENDED_CORES, "cores", "members, load, operator at once"
        )
    )
    return results


def _check_amount(name: str, amount: float, recommended: float, unit: str, what_for: str) -> Check:
    """Checks the amount of a resource. Too little only counts as limited: a run reports too little load."""
    amount_text = f"{amount:.1f}" if isinstance(amount, float) else f"{amount}"
    if amount >= recommended:
        return Check(name, "ok", what_for, f"{amount_text} {unit}")
    fix = (
        f"{recommended:g} or more recommended: with less, runs may be Inconclusive because of too little load"
    )
    return Check(name, "limited", what_for, f"{amount_text} {unit}", fix)


def _read_available_memory_bytes(machine: Machine) -> int | None:
    """Returns MemAvailable from /proc/meminfo, or None if it cannot be read."""
    for line in (machine.read("/proc/meminfo") or "").splitlines():
        if line.startswith("MemAvailable:"):
            return int(line.split()[1]) * 1024
    return None
