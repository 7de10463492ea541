"""A pytest plugin for systems other than Linux: it skips the tests of what runs only in pods.

A test is skipped if it lies below one of `PATHS`, or if it imports a package that is installed only on Linux.
Single tests use `needs_linux` of `tests.support.platforms` instead.
"""

from collections.abc import Generator
from typing import Any

import pytest

from tests.support.platforms import NOT_LINUX

PATHS = (
    "tests/unit/chaos/agent",
    "tests/unit/chaos/injectors",
    "tests/unit/chaos/relay",
    "tests/unit/chaos/tracing",
    "tests/unit/embedded/node",
)
PACKAGES = {"gevent", "geventhttpclient", "locust", "pyroute2", "rattler", "uvloop"}


class Module(pytest.Module):
    """A file of tests that is skipped if it imports one of `PACKAGES`."""

    def collect(self) -> Any:
        try:
            return super().collect()
        except self.CollectError as error:
            _skip_if_package_is_missing(error.__cause__)
            raise


def pytest_pycollect_makemodule(module_path: Any, parent: pytest.Collector) -> Module:
    return Module.from_parent(parent, path=module_path)


@pytest.hookimpl(tryfirst=True)
def pytest_make_collect_report(collector: pytest.Collector) -> pytest.CollectReport | None:
    if collector.nodeid in PATHS:
        return pytest.CollectReport(collector.nodeid, "skipped", (collector.nodeid, 0, NOT_LINUX), [])
    return None


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call() -> Generator[None, object, object]:
    try:
        return (yield)
    except ModuleNotFoundError as error:
        _skip_if_package_is_missing(error)
        raise


pytest_runtest_setup = pytest_runtest_call


def _skip_if_package_is_missing(error: BaseException | None) -> None:
    if isinstance(error, ModuleNotFoundError) and (error.name or "").partition(".")[0] in PACKAGES:
        pytest.skip(NOT_LINUX, allow_module_level=True)
