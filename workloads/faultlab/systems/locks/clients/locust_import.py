"""Imports Locust into a process whose users run in threads, and undoes the import's side effects."""

import importlib
import os
import signal
import sys
import warnings
from types import ModuleType
from typing import Final

from faultlab.garbage_collector import fast_imports

_SKIP_PATCHING: Final = "LOCUST_SKIP_MONKEY_PATCH"
_UNUSED_MODULES: Final = ("locust.web", "locust.clients", "locust.contrib.fasthttp")
"""Locust's web server and HTTP clients. Every pod of clients would spend time on importing them."""


class _Placeholder(ModuleType):
    """Stands in for a module from which Locust imports classes that this process never uses."""

    def __getattr__(self, name: str) -> type:
        if name.startswith("__"):
            raise AttributeError(name)
        return type(name, (), {})


def import_locust_for_threads() -> None:
    """Imports Locust without gevent's patches, which would let one blocking gRPC call stall all users.

    Call it in the main thread, before anything else imports Locust.
    """
    os.environ[_SKIP_PATCHING] = "1"
    for name in _UNUSED_MODULES:
        sys.modules.setdefault(name, _Placeholder(name))
    with fast_imports(), warnings.catch_warnings(record=True):  # about Locust's own dependencies
        importlib.import_module("locust")
    # Locust handles SIGWINCH to resize its tables. Here the signal marks the point before each write.
    signal.signal(signal.SIGWINCH, signal.SIG_DFL)
