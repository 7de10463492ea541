"""Skips the tests that this machine cannot run, each with its reason.

Every test that needs namespaces goes through this module, so that CI can forbid these skips in one place.
"""

import os
import shutil
import subprocess
import sys
from functools import cache

import pytest

FORBID_SKIPS = "FAULTLAB_REQUIRE_NAMESPACES"
"""If this variable is set, a test that lacks namespaces fails instead of being skipped."""
NOT_LINUX = "needs Linux"
UNSHARE = ["unshare", *([] if os.geteuid() == 0 else ["-Ur"]), "-nmpf", "--mount-proc", "--kill-child"]
"""The start of a command line that runs a program in namespaces of its own."""

needs_linux = pytest.mark.skipif(sys.platform != "linux", reason=NOT_LINUX)


def require_linux() -> None:
    """Skips the current test on any system but Linux."""
    if sys.platform != "linux":
        pytest.skip(NOT_LINUX)


def require_namespaces() -> None:
    """Skips the current test if this machine does not let it create namespaces."""
    require_linux()
    if reason := _explain_refusal():
        if os.environ.get(FORBID_SKIPS):
            pytest.fail(f"{FORBID_SKIPS} is set, and this test {reason}", pytrace=False)
        pytest.skip(reason)


def without_root() -> list[str]:
    """Returns the start of a command line for a server that refuses to run as root, such as PostgreSQL."""
    if os.geteuid() != 0:
        return []
    require_namespaces()
    return ["unshare", "--user", "--map-user=nobody"]


@cache
def _explain_refusal() -> str:
    if shutil.which("unshare") and subprocess.run([*UNSHARE, "true"], capture_output=True).returncode == 0:
        return ""
    # Imported late, because the emulated arm64 machine runs these tests without the command's packages.
    from faultlab_cli.doctor.check import Machine
    from faultlab_cli.doctor.namespaces import suggest_fix

    return f"needs namespaces. To allow them: {suggest_fix(Machine())}"
