"""The partition reconciler at work, as the work queue has it."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from faultlab_operator.core import Key
from faultlab_operator.faults.extension import EXTEND_UP_TO
from faultlab_operator.faults.reconciler import FaultReconciler

from tests.unit.operator.faults.fakes import Lab

MINORITY = {"type": "minority", "with": {"role": "leader"}, "size": 2}


async def allow_extension(lab: Lab, key: Key, limit: str | None, owner: str = "Scenario") -> None:
    """Lets the fault go on up to `limit`, as its scenario does. None releases it."""
    owners = [{"apiVersion": "faultlab.dev/v1alpha1", "kind": owner, "name": "run", "uid": "one"}]
    metadata = {"annotations": {EXTEND_UP_TO: limit}, "ownerReferences": owners}
    await lab.kube.patch(*key, {"metadata": metadata})


@asynccontextmanager
async def driven(lab: Lab, *keys: Key) -> AsyncIterator[FaultReconciler]:
    """Reconciles the keys as the work queue does."""
    reconciler = FaultReconciler(lab.services, lab.agents)  # type: ignore[arg-type]

    async def drive(key: Key) -> None:
        while True:
            again = await reconciler.reconcile(key)
            await asyncio.sleep(0.02 if again is None else min(again, 0.05))

    tasks = [asyncio.create_task(drive(key)) for key in keys]
    try:
        yield reconciler
    finally:
        for task in tasks:
            task.cancel()
        results = await asyncio.gather(*tasks, return_exceptions=True)
        await reconciler.close()
        for result in results:
            if not isinstance(result, asyncio.CancelledError):
                raise AssertionError("a reconcile failed") from result  # type: ignore[misc]
