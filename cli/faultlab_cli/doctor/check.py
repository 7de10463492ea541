"""The result of a check, and access to the checked machine through an interface that a test can replace."""

import os
import platform
import shutil
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Literal, NamedTuple

from faultlab_chaos import kernel_modules

Status = Literal["ok", "limited", "missing"]
_TIMEOUT_S: Final = 60.0
_NOT_FOUND: Final = 127


@dataclass(frozen=True)
class Check:
    """One diagnostic check and its result."""

    name: str
    status: Status
    what_for: str
    """Which features of the lab need what is checked."""
    found: str
    """What the check found, such as a version or an error."""
    fix: str = ""
    """The exact command, or what to do; empty if nothing is to be done."""
    required: bool = False
    """Whether the embedded world cannot run while this is missing."""


class CommandResult(NamedTuple):
    """The result of running a program. `code` is 127 if it could not be started or took too long."""

    code: int
    output: str
    errors: str


class Machine:
    """This machine. The checks access it only through these few methods."""

    def get_system(self) -> str:
        """Returns the operating system: `Linux`, `Darwin` or `Windows`."""
        return platform.system()

    def get_processor(self) -> str:
        """Returns the processor architecture, such as `x86_64`, `aarch64` or `arm64`."""
        return platform.machine()

    def get_kernel_release(self) -> str:
        return platform.release()

    def find_unbuilt(self, modules: Sequence[str]) -> str | None:
        """Returns the first of the modules that the kernel is known to be built without."""
        return kernel_modules.find_unbuilt(modules)

    def is_root(self) -> bool:
        return hasattr(os, "geteuid") and os.geteuid() == 0

    def read(self, path: str) -> str | None:
        """Returns the text of a small file, or None if it is missing or unreadable."""
        try:
            return Path(path).read_text(errors="replace")
        except OSError:
            return None

    def find_program(self, name: str) -> str | None:
        """Returns the path of a program on the PATH, or None if there is none."""
        return shutil.which(name)

    def describe_image(self, name: str) -> str | None:
        """Describes the program that runs for an image; None if it must be fetched. Raises ImageError."""
        from faultlab_embedded.images.resolver import Resolver  # Cannot be imported on Windows.

        resolved = Resolver().resolve_offline(name, any_version=True)
        return resolved.description if resolved else None

    def run(self, command: Sequence[str]) -> CommandResult:
        """Runs a command and captures its output.

        A timeout or a failure to start it gives a failed result.
        """
        try:
            process = subprocess.run(
                command,
                capture_output=True,
                text=True,
                errors="replace",
                timeout=_TIMEOUT_S,
                stdin=subprocess.DEVNULL,
                check=False,
            )
        except subprocess.TimeoutExpired:
            return CommandResult(_NOT_FOUND, "", f"{command[0]} took longer than {_TIMEOUT_S:.0f} s")
        except OSError as error:
            return CommandResult(_NOT_FOUND, "", f"{command[0]}: {error.strerror}")
        return CommandResult(process.returncode, process.stdout.strip(), process.stderr.strip())

    def count_cores(self) -> int:
        """Returns the number of cores that this process may use, or all cores if that is unknown."""
        if hasattr(os, "sched_getaffinity"):
            return len(os.sched_getaffinity(0))
        return os.cpu_count() or 1

    def measure_free_disk_bytes(self) -> int:
        """Returns the free space on the disk that holds the user's worlds."""
        return shutil.disk_usage(Path.home()).free

    def detect_distribution(self) -> Literal["debian", "ubuntu", "fedora", "other"]:
        """Returns the distribution's family, which decides package manager and names.

        Derivatives count too.
        """
        ids = set()
        for line in (self.read("/etc/os-release") or "").splitlines():
            key, _, value = line.partition("=")
            if key in ("ID", "ID_LIKE"):
                ids |= set(value.strip('"').split())
        if "ubuntu" in ids:
            return "ubuntu"
        if "debian" in ids:
            return "debian"
        return "fedora" if ids & {"fedora", "rhel", "centos"} else "other"

    def choose_install_command(self, debian: str, fedora: str) -> str:
        """Returns the one of the two commands that fits this distribution, or both if neither does."""
        choice = {"debian": debian, "ubuntu": debian, "fedora": fedora}
        return choice.get(
            self.detect_distribution(), f"{debian}   (Debian, Ubuntu)   or   {fedora}   (Fedora)"
        )
