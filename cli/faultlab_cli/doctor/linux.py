"""Checks, by trying them, which kernel features this user has: namespaces, networks, packet filters."""

import json
import sys
from collections.abc import Mapping, Sequence
from typing import Final

from faultlab_chaos.kernel_modules import HTTP_MODULES, SHAPING_MODULES, advise_on_unbuilt
from faultlab_cli.doctor.check import Check, Machine
from faultlab_cli.doctor.namespaces import (
    SYSCTL_FILE,
    build_unshare_command,
    format_sysctl_command,
    read_sysctl,
    suggest_fix,
    try_namespaces,
)

_WORLD: Final = "the embedded world"
_NOT_TRIED: Final = "not tried: it needs the namespaces above"


def check_linux(machine: Machine) -> list[Check]:
    """Checks namespaces, and then the other features inside them. Without namespaces, those are not tried."""
    probe_errors, namespace_error = _run_probe(machine)
    checks = [_check_namespaces(machine, namespace_error)]
    checks += [
        _check_features(
            probe_errors,
            ("readOnly",),
            "read-only mounts",
            "the embedded world: containers cannot write to your files",
            "use Linux 5.12 or later",
            required=True,
        ),
        _check_features(
            probe_errors,
            ("bridge", "veth"),
            "bridge and veth",
            "the embedded world: pods on one network",
            "sudo modprobe -a bridge veth",
            required=True,
        ),
        _check_features(
            probe_errors,
            ("nftables",),
            "nftables",
            "NetworkPartition: cuts that the kernel ends by itself",
            "sudo modprobe nf_tables",
            required=True,
        ),
        _check_features(
            probe_errors,
            ("shaping",),
            "shaping",
            "NetworkFault: delay, loss, reordering (partitions do not need it)",
            _suggest_module_fix(machine, SHAPING_MODULES),
        ),
        _check_features(
            probe_errors,
            ("http",),
            "tproxy",
            "HttpFault: leads a pod's connections through a relay",
            _suggest_module_fix(machine, HTTP_MODULES),
        ),
        _check_features(
            probe_errors,
            ("endConnections",),
            "older connections",
            "HttpFault: resets the connections that are older than its relay",
            "allow ptrace (see below), or write `openConnections: keep`",
        ),
        _check_features(
            probe_errors, ("netem",), "netem", "other tools' network faults (Faultlab's do not need it)", ""
        ),
        _check_ptrace(machine, probe_errors),
        _check_features(
            probe_errors, ("clock",), "clock", "ClockFault: shifts the clocks of a running process", ""
        ),
        _check_features(
            probe_errors,
            ("disk", "stress"),
            "system calls",
            "DiskFault and StressFault: intercept a process",
            "",
        ),
    ]
    return checks


def _run_probe(machine: Machine) -> tuple[Mapping[str, str] | None, str]:
    """Runs the probe inside new namespaces.

    Returns each feature's error message (empty if it works) and an empty string. If the namespaces cannot be
    created, returns None and their error message.
    """
    if refusal := try_namespaces(machine):
        return None, refusal
    result = machine.run([*build_unshare_command(machine), sys.executable, "-m", "faultlab_cli.doctor.probe"])
    try:
        return json.loads(result.output), ""
    except ValueError:
        return {"probe": (result.errors or result.output or "no output")[-500:]}, ""


def _check_namespaces(machine: Machine, error: str) -> Check:
    """Turns the result of an attempt to create namespaces into a check. An empty `error` is success."""
    name = "namespaces" if machine.is_root() else "user namespaces"
    if not error:
        finding = "tried as root, work" if machine.is_root() else "tried as this user, work"
        return Check(name, "ok", _WORLD, finding, required=True)
    return Check(name, "missing", _WORLD, error, suggest_fix(machine), required=True)


def _check_features(
    probe_errors: Mapping[str, str] | None,
    names: tuple[str, ...],
    title: str,
    what_for: str,
    fix: str,
    *,
    required: bool = False,
) -> Check:
    """Returns one check for the probed features `names`, which is ok only if all of them work.

    `probe_errors` maps each feature to its error, empty if it works, and is None if the probe was not tried.
    """
    if probe_errors is None:
        return Check(title, "missing", what_for, _NOT_TRIED, required=required)
    if "probe" in probe_errors:
        return Check(title, "missing", what_for, probe_errors["probe"], "make install", required=required)
    errors = [probe_errors.get(name, "not tried") for name in names]
    if any(errors):
        return Check(title, "missing", what_for, "; ".join(filter(None, errors)), fix, required=required)
    return Check(title, "ok", what_for, "tried, works", required=required)


def _suggest_module_fix(machine: Machine, modules: Sequence[str]) -> str:
    """Returns the command that loads the kernel modules, or advice if the kernel was built without one.

    Debian has all modules in its kernel's package; Ubuntu and Fedora keep some in a separate package.
    """
    if unbuilt := machine.find_unbuilt(modules):
        return advise_on_unbuilt(unbuilt)
    load = f"sudo modprobe -a {' '.join(modules)}"
    return {
        "ubuntu": f"sudo apt install linux-modules-extra-$(uname -r) && {load}",
        "fedora": f"sudo dnf install kernel-modules-extra-$(uname -r) && {load}",
    }.get(machine.detect_distribution(), load)


def _check_ptrace(machine: Machine, probe_errors: Mapping[str, str] | None) -> Check:
    """Checks ptrace. Yama's level 1 needs a child or CAP_SYS_PTRACE, which the agent has; 3 forbids it."""
    what_for = "ProcessFault and ClockFault: stops a running process"
    level = read_sysctl(machine, "kernel.yama.ptrace_scope")
    if level == "3":
        fix = f"echo kernel.yama.ptrace_scope=1 | sudo tee {SYSCTL_FILE} && sudo reboot"
        return Check(
            "ptrace", "missing", what_for, "kernel.yama.ptrace_scope=3 forbids it for everybody", fix
        )
    return _check_features(
        probe_errors, ("ptrace",), "ptrace", what_for, format_sysctl_command("kernel.yama.ptrace_scope=1")
    )
