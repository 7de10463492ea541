"""Makes the operator start faster and use less memory. Nothing here changes what the operator does.

`load_kind_names` and `create_operator` do the two large imports with the garbage collector paused, which is
why `main` does not import `Operator` itself.
"""

import gc
from asyncio.sslproto import SSLProtocol
from typing import TYPE_CHECKING, Final

from faultlab.garbage_collector import fast_imports
from faultlab_operator.core.settings import Settings

if TYPE_CHECKING:
    from faultlab_operator.process import Operator

YOUNG_OBJECTS: Final = 10_000
"""The garbage collector's first threshold. With the default, decoding one large object triggers it."""
TLS_BUFFER_BYTES: Final = 32 << 10
"""The size of a TLS connection's read buffer: two TLS records."""


def load_kind_names() -> list[str]:
    """Imports the models of all custom resources, and returns the names of their kinds."""
    with fast_imports():
        from faultlab_operator.kinds import KINDS
    return list(KINDS)


def create_operator(settings: Settings) -> "Operator":
    """Imports the rest of the operator, including kopf, and returns an `Operator` that is not running yet."""
    with fast_imports():
        from faultlab_operator.process import Operator
    gc.set_threshold(YOUNG_OBJECTS)
    shrink_tls_buffers()
    return Operator(settings)


def shrink_tls_buffers() -> None:
    """Lowers the read buffer of every later TLS connection from asyncio's 256 KiB to `TLS_BUFFER_BYTES`.

    The buffers add up, because kopf keeps a connection open for each kind that it watches.
    """
    SSLProtocol.max_size = TLS_BUFFER_BYTES
