"""Skips the tests that this machine's kernel cannot run."""

from pathlib import Path

import pytest

from faultlab_chaos.kernel_modules import SHAPING_MODULES, find_unbuilt

from tests.support import ROOT


def skip_without_shaping() -> None:
    """Call it before a NetworkFault is needed. A module that is only not loaded still fails the test."""
    if module := find_unbuilt(SHAPING_MODULES):
        pytest.skip(f"NetworkFault needs {module}, and this kernel is built without it")


def skip_if_scenario_cannot_run(scenario: Path) -> None:
    """Takes a scenario's file, or its name in the library."""
    file = scenario if scenario.is_file() else ROOT / "chaos" / "scenarios" / f"{scenario.name}.yaml"
    if file.is_file() and "NetworkFault" in file.read_text():
        skip_without_shaping()
