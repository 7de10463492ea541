"""Keeps the import paths of earlier releases working after their modules have moved.

Students' exercise files, users' own systems and stored pods name such paths. An earlier path gives the same
module object as the new one, so `isinstance` and patches work across both. `python -m` works too.
"""

import sys
from collections.abc import Mapping
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import CodeType, ModuleType
from typing import Any


def keep_earlier_paths(new_paths: Mapping[str, str]) -> None:
    """Makes each key, and every module below it, an alias of the module that its value names."""
    # First in line: the usual finder would load a second copy of a submodule from its parent's folder.
    sys.meta_path.insert(0, _Finder(new_paths))


class _Finder:
    def __init__(self, new_paths: Mapping[str, str]) -> None:
        self._new_paths = new_paths

    def find_spec(self, name: str, _path: object = None, _target: object = None, /) -> ModuleSpec | None:
        new_name = self._resolve_new_name(name)
        if new_name is None:
            return None
        from importlib.util import find_spec

        real = find_spec(new_name)
        if real is None:
            return None
        loader: Any = _Loader(real)
        is_package = real.submodule_search_locations is not None
        return ModuleSpec(name, loader, origin=real.origin, is_package=is_package)

    def _resolve_new_name(self, name: str) -> str | None:
        """Returns where the module is now, by the longest earlier path that its name begins with."""
        package = name
        while package:
            if package in self._new_paths:
                return self._new_paths[package] + name.removeprefix(package)
            package = package.rpartition(".")[0]
        return None


class _Loader:
    def __init__(self, real: ModuleSpec) -> None:
        self._real = real

    def create_module(self, _spec: ModuleSpec) -> None:
        """Lets Python make an empty module, which `exec_module` replaces."""

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(self._real.name)

    def get_code(self, _name: str) -> CodeType:
        """Returns the real module's code, for `python -m`."""
        loader: Any = self._real.loader
        code: CodeType = loader.get_code(self._real.name)
        return code
