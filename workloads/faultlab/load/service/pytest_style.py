"""Runs a pytest-style Locust file: each test function is a user class.

Locust's own class for them has no tasks. It ignores a request to stop, and dies of the first failed `assert`,
so a fault would end the load. Here a test is the one task of an ordinary user.
"""

import inspect
import os
from collections.abc import Callable
from typing import Any

from locust import User
from locust.exception import CatchResponseError
from locust.user.users import ConnectionError as FastHttpError
from locust.util.load_locustfile import load_locustfile_pytest
from requests import RequestException

from faultlab.load.service.errors import LocustfileError, UserCode, explain


def create_user_classes(source: UserCode, request_failed: Callable[[], bool]) -> dict[str, Any]:
    """Returns a user class for each test, by name; none if the file has no tests. Raises `LocustfileError`.

    `request_failed` says whether the latest request of the running test has failed.
    """
    # Other plugins that happen to be installed are for test suites, and the lab's own needs its command line.
    os.environ["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"
    os.environ["PYTEST_PLUGINS"] = "pytest_locust.plugin"
    try:
        loaded_by_name = load_locustfile_pytest(str(source.file))
    except Exception as error:
        raise LocustfileError(explain(error, source)) from error
    return {
        name: _create_user_class(name, loaded.functions, source, request_failed)
        for name, loaded in loaded_by_name.items()
    }


def _create_user_class(
    name: str, tests: list[Any], source: UserCode, request_failed: Callable[[], bool]
) -> Any:
    """Returns a Locust user class whose only task runs the tests, each with its fixture.

    Raises LocustfileError unless each test has exactly one parameter.
    """
    for test in tests:
        if len(inspect.signature(test.obj).parameters) != 1:
            raise LocustfileError(
                f"{source.file.name}: Locust gives a test exactly one fixture: write `def {name}(session)`"
            )

    def on_start(user: Any) -> None:
        user.fixtures = [next(test.fixturedef.func(user)) for test in tests]

    def run_tests(user: Any) -> None:
        for test, fixture in zip(tests, user.fixtures, strict=True):
            try:
                test.obj(fixture)
            except (RequestException, CatchResponseError, FastHttpError) as error:
                # Locust catches these so that `raise_for_status()` only ends the test. A bad URL or bad JSON
                # is an error. So is one that follows no failed request, since nothing else records it.
                if isinstance(error, ValueError) or not request_failed():
                    raise

    run_tests.__name__ = run_tests.__qualname__ = name
    return type(name, (User,), {"on_start": on_start, "tasks": [run_tests]})
