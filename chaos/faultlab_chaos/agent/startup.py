"""Keeps the agent's start short: after a crash it must serve again before its leases run out.

The leases have 2 to 3 s left, and nearly all of the start is spent importing libraries.
"""

import gc
import os
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def fast_imports() -> Iterator[None]:
    """Saves about a third of the CPU time of importing the server.

    Imports leave little garbage to collect. And aiohttp parses the system's CA bundle twice on import, though
    the agent trusts only the cluster's CA.
    """
    bundle = os.environ.get("SSL_CERT_FILE")
    os.environ["SSL_CERT_FILE"] = os.devnull
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()
        if bundle is None:
            del os.environ["SSL_CERT_FILE"]
        else:
            os.environ["SSL_CERT_FILE"] = bundle
