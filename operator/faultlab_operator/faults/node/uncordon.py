"""Lifts all of the lab's cordons. The chart runs it after an uninstall, or once node faults are off."""

import asyncio
import os
import sys

from faultlab_operator.core.cache import Cache
from faultlab_operator.errors import KubeError
from faultlab_operator.faults.node import cordon
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.kube.connection import find_connection


async def lift_all() -> None:
    """Raises KubeError, after which the chart's Job tries again."""
    async with KubeClient(find_connection(os.environ), Cache()) as kube:
        for node in filter(cordon.get_mark, await kube.list("Node")):
            await cordon.lift(kube, node)


if __name__ == "__main__":
    try:
        asyncio.run(lift_all())
    except KubeError as error:
        sys.exit(str(error))
