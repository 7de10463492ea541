"""The table through which the course and the search add their commands and routes to the lab.

The lab imports neither package. It looks a name up here when a user asks for it.
"""

from importlib import import_module
from typing import Any, Final

ADD_ONS: Final = {
    # Commands, by what a user types after `faultlab`.
    "learn": "faultlab_course.cli.commands.learn:learn",
    "sandbox": "faultlab_course.cli.commands.sandbox:sandbox",
    "exercise": "faultlab_course.cli.commands.exercise:exercise",
    "test": "faultlab_course.cli.commands.nodes:nodes_under_test",
    "find": "faultlab_search.commands.find:find",
    "try": "faultlab_search.commands.discovery:try_namespace",
    "convert compose": "faultlab_search.commands.convert:convert_compose",
    # Options of `faultlab run`, which repeat a search's findings.
    "run --compose": "faultlab_search.commands.run:ComposeRun",
    "run --header": "faultlab_search.commands.run:supply_run_headers",
    # Routes of the operator's pages.
    "routes": "faultlab_course.http.routes:add_routes",
}


def load_add_on(name: str) -> Any:
    """Imports and returns the function or class of an entry of the table."""
    return import_target(ADD_ONS[name])


def import_target(target: str) -> Any:
    """Imports and returns `MODULE:ATTRIBUTE`. `pkgutil.resolve_name` would slow down every command."""
    module, _, attribute = target.partition(":")
    return getattr(import_module(module), attribute)
