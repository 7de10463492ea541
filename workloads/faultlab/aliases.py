"""The deprecated import paths and names of earlier releases, and what they stand for today.

Students' exercise files, users' own systems and stored pods still use them. An earlier path gives the same
module object as the current path, so `isinstance` and patches work across both. `python -m` works too.

Two kinds of aliases cannot be listed here. A renamed method or attribute has its alias in its class. The
agent may not import this package, so it defines `Deafness` and `Trial` itself.
"""

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import CodeType, ModuleType
from typing import Any, Final

MOVED_MODULES: Final = {
    "faultlab.byzantine": "faultlab.systems.byzantine",
    "faultlab.contract.byzantine_quorums": "faultlab.contract.byzantine",
    "faultlab.contract.keeper": "faultlab.contract.postgres",
    "faultlab.contract.lesson": "faultlab.contract.summary",
    "faultlab.contract.observatory": "faultlab.contract.web_ui",
    "faultlab.course.facts.orders": "faultlab.course.facts.shop",
    "faultlab.critical_section": "faultlab.systems.locks.critical_section",
    "faultlab.experiments": "faultlab.course.experiments",
    "faultlab.experiments.exercises": "faultlab.course.exercises",
    "faultlab.keeper": "faultlab.systems.postgres",
    "faultlab.leaderless": "faultlab.systems.leaderless",
    "faultlab.load.dialects": "faultlab.load.drivers",
    "faultlab.lock_clients": "faultlab.systems.locks.clients",
    "faultlab.multileader": "faultlab.systems.multileader",
    "faultlab.paxos": "faultlab.systems.paxos",
    "faultlab.raft": "faultlab.systems.raft",
    "faultlab.runtime.moments": "faultlab.runtime.failpoints",
    "faultlab.sharding": "faultlab.systems.sharding",
    "faultlab.shop": "faultlab.systems.shop",
    "faultlab_operator.api.base": "faultlab_operator.resources.base",
    "faultlab_operator.api.duration": "faultlab_operator.resources.duration",
    "faultlab_operator.api.group": "faultlab_operator.resources.group",
    "faultlab_operator.handlers.group": "faultlab_operator.children.group_reconciler",
    "faultlab_operator.render.group": "faultlab_operator.children.group",
    "faultlab_operator.scenario.judge": "faultlab_operator.judge_run",
    "faultlab_operator.systems.multi_leader_store": "faultlab_operator.systems.multileader",
    "faultlab_operator.systems.orders": "faultlab_operator.systems.shop",
    "faultlab_operator.systems.quorum_store": "faultlab_operator.systems.leaderless",
    "faultlab_operator.systems.replicated_store": "faultlab_operator.systems.postgres",
}
"""The current path for each earlier path. An entry also covers every module below that path."""

REMOVED_PACKAGES: Final = frozenset({"faultlab_operator.handlers", "faultlab_operator.render"})
"""Packages that are imported as empty, so that the moved modules in them can be found."""

RENAMED: Final = {
    "faultlab.runtime.hosted.protocol": {"Place": "MemberContext"},
    "faultlab.sim.hosted.run": {"speech_of": "formatter_of"},
    "faultlab.systems.shop.servers.commands": {"Outcome": "TransactionResult"},
    "faultlab_operator.faults.contract": {"Gesture": "UiAction"},
    "faultlab_operator.systems.checks": {"Outcome": "CheckOutcome"},
    "faultlab_operator.systems.contract": {"Account": "ReportSection"},
}
"""Maps each module to its renamed names, as {earlier name: current name}."""


def add_released_names(module_name: str) -> None:
    """Defines a module's earlier names from `RENAMED`. The module calls this function in its last line."""
    namespace = vars(sys.modules[module_name])
    for earlier, current in RENAMED[module_name].items():
        namespace[earlier] = namespace[current]


def install_finder() -> None:
    """Makes the earlier paths of `MOVED_MODULES` importable."""
    # First in line: the usual finder would load a second copy of a submodule from its parent's folder.
    sys.meta_path.insert(0, _MovedModuleFinder())


def _find_current_path(name: str) -> str | None:
    """Returns a moved module's current path, by the longest earlier path that its name begins with.

    Returns None if the module has not moved.
    """
    package = name
    while package:
        if package in MOVED_MODULES:
            return MOVED_MODULES[package] + name.removeprefix(package)
        package = package.rpartition(".")[0]
    return None


class _MovedModuleFinder:
    def find_spec(self, name: str, _path: object = None, _target: object = None, /) -> ModuleSpec | None:
        """Returns a spec for a moved module's earlier path or for a removed package, otherwise None."""
        if name in REMOVED_PACKAGES:
            return ModuleSpec(name, None, is_package=True)
        current_path = _find_current_path(name)
        if current_path is None:
            return None
        from importlib.util import find_spec

        real = find_spec(current_path)
        if real is None:
            return None
        loader: Any = _AliasLoader(real)
        is_package = real.submodule_search_locations is not None
        return ModuleSpec(name, loader, origin=real.origin, is_package=is_package)


class _AliasLoader:
    """Loads a moved module under its current path, and registers it under the earlier path too."""

    def __init__(self, real: ModuleSpec) -> None:
        self._real = real

    def create_module(self, _spec: ModuleSpec) -> None:
        """Lets Python make an empty module, which `exec_module` replaces."""

    def exec_module(self, module: ModuleType) -> None:
        """Imports the real module, and puts it in place of the alias in `sys.modules`."""
        sys.modules[module.__name__] = import_module(self._real.name)

    def get_code(self, _name: str) -> CodeType:
        """Returns the real module's code, for `python -m`."""
        loader: Any = self._real.loader
        code: CodeType = loader.get_code(self._real.name)
        return code
