"""Real servers for tests, resolved as the embedded world resolves images and fetched on first use."""

import os
from concurrent.futures import ThreadPoolExecutor
from functools import cache

from faultlab_embedded.images.resolver import Resolver

from tests.support.platforms import require_linux

REDIS = "redis:7.2.11-bookworm"
ETCD = "quay.io/coreos/etcd:v3.6.17"


@cache
def executable(image: str, name: str = "") -> str:
    """Returns the path of the image's server, or of its tool `name`."""
    require_linux()
    if os.environ.get("FAULTLAB_TEST_ONLY_REDIS_AND_ETCD"):
        assert image in (REDIS, ETCD), f"`make test` does not fetch {image}: mark this test `slow`"
    with ThreadPoolExecutor(1) as thread:  # Fetching runs an event loop, and the caller may be in one.
        return thread.submit(Resolver().resolve, image, any_version=True).result().find_executable(name)
