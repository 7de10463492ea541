"""Lets a module of a large package be imported without all its siblings.

`kubernetes/__init__.py` imports the package's whole synchronous half, and with it requests, oauthlib and a
WebSocket client. The operator uses only the asyncio half, but importing that runs this file too.
`importlib.util.LazyLoader` does not help: the import of a submodule already ends its laziness.
"""

import sys
from importlib import import_module
from importlib.util import find_spec, module_from_spec
from typing import Any


def defer_package(name: str) -> None:
    """Imports a package, but runs its `__init__.py` only when a name that is not a submodule is accessed.

    Use it only for a package whose submodules need no side effect of that file. Until the file has run, a
    function that it exports under the name of a submodule is hidden by that submodule.

    Does nothing if the package is already imported, or is not installed. Its parent must be installed.
    """
    spec = None if name in sys.modules else find_spec(name)
    if spec is None or spec.loader is None:
        return
    package = module_from_spec(spec)
    loader = spec.loader

    def get_missing_attribute(attribute: str) -> Any:
        submodule = f"{name}.{attribute}"
        if submodule in sys.modules or find_spec(submodule):
            return import_module(submodule)
        del vars(package)["__getattr__"]
        loader.exec_module(package)
        return getattr(package, attribute)

    vars(package)["__getattr__"] = get_missing_attribute  # PEP 562
    sys.modules[name] = package
    parent, _, child = name.rpartition(".")
    if parent:
        setattr(sys.modules[parent], child, package)
