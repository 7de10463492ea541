"""Whether this machine lets the embedded world create its namespaces, and the one step that allows it."""

from dataclasses import dataclass
from typing import Final

from faultlab_cli.doctor.check import Machine

SYSCTL_FILE: Final = "/etc/sysctl.d/60-faultlab.conf"
_SECCOMP_FILTER: Final = ["Seccomp:", "2"]
"""The words of a line in /proc/PID/status if a filter restricts the process's system calls."""
_PRIVILEGED_CONTAINER: Final = "start the container with `docker run --privileged ...`"


@dataclass(frozen=True)
class Obstacle:
    """Why the embedded world cannot run on a machine."""

    reason: str
    remedy: str
    """A command, or the one thing to do, after which scenarios run on real processes."""


def find_obstacle(machine: Machine | None = None) -> Obstacle | None:
    """Tries to create the embedded world's namespaces.

    Returns None if that works, and otherwise the reason with a remedy. Systems other than Linux always have
    an obstacle.
    """
    machine = machine or Machine()
    system = machine.get_system()
    if system != "Linux":
        name = "macOS" if system == "Darwin" else system
        remedy = "make a kind cluster with `make kind-up` (needs Docker), and add `--context kind-faultlab`"
        return Obstacle(f"{name} has no Linux namespaces", remedy)
    if try_namespaces(machine):
        return Obstacle("this machine does not let you create namespaces", suggest_fix(machine))
    return None


def try_namespaces(machine: Machine) -> str:
    """Returns the error that creating the namespaces gives, or an empty string if there is none."""
    result = machine.run([*build_unshare_command(machine), "true"])
    if result.code == 0:
        return ""
    return result.errors.splitlines()[-1] if result.errors else f"unshare ended with {result.code}"


def build_unshare_command(machine: Machine) -> list[str]:
    """Builds the command that creates namespaces as the embedded world does. Root needs no user namespace."""
    user = [] if machine.is_root() else ["--user", "--map-root-user"]
    return ["unshare", *user, "--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"]


def suggest_fix(machine: Machine) -> str:
    """Returns the step that allows namespaces on a Linux machine that has refused them."""
    if machine.find_program("unshare") is None:
        return machine.choose_install_command("sudo apt install util-linux", "sudo dnf install util-linux")
    # A container also shows its host's settings, but changing those would not get past its filter.
    status_lines = (machine.read("/proc/self/status") or "").splitlines()
    if any(line.split() == _SECCOMP_FILTER for line in status_lines):
        return _PRIVILEGED_CONTAINER
    if not machine.is_root():
        if read_sysctl(machine, "user.max_user_namespaces") == "0":
            return format_sysctl_command("user.max_user_namespaces=15000")
        if read_sysctl(machine, "kernel.unprivileged_userns_clone") == "0":
            return format_sysctl_command("kernel.unprivileged_userns_clone=1")
        if read_sysctl(machine, "kernel.apparmor_restrict_unprivileged_userns") == "1":
            return format_sysctl_command("kernel.apparmor_restrict_unprivileged_userns=0")
    if machine.read("/.dockerenv") is not None or machine.read("/run/.containerenv") is not None:
        return _PRIVILEGED_CONTAINER
    if machine.is_root():
        return "this root lacks CAP_SYS_ADMIN: run on the machine itself, or in a privileged container"
    return "run faultlab as root: sudo .venv/bin/faultlab run ..."


def read_sysctl(machine: Machine, name: str) -> str:
    """Returns the value of a kernel setting, or an empty string if the kernel has no such setting."""
    return (machine.read("/proc/sys/" + name.replace(".", "/")) or "").strip()


def format_sysctl_command(setting: str) -> str:
    """Returns the command that applies `NAME=VALUE` now and at every boot."""
    return f"echo {setting} | sudo tee {SYSCTL_FILE} && sudo sysctl -p {SYSCTL_FILE}"
