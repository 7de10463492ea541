"""Redis and etcd at the versions that the lab's scenarios pin, fetched on first use."""

import sys

from faultlab_embedded.images.errors import ImageError
from faultlab_embedded.images.resolver import Resolver
from faultlab_operator.systems.locks.members import IMAGES

from .processes import BenchmarkError


def executable(server: str, tool: str = "") -> str:
    """Returns the path of `redis` or `etcd`, or of one of its tools, and prints which version it is."""
    try:
        found = Resolver().pull(IMAGES[server], any_version=True)
        print(found.substitution or f"using {found.description}", file=sys.stderr)
        return found.find_executable(tool)
    except ImageError as error:
        raise BenchmarkError(str(error)) from error
