"""Runs all controllers."""

import asyncio
from collections.abc import Coroutine
from typing import Any

from faultlab_embedded.controllers.accounts import NamespaceDefaultsReconciler
from faultlab_embedded.controllers.daemonset import DaemonSetReconciler
from faultlab_embedded.controllers.deployment import DeploymentReconciler
from faultlab_embedded.controllers.disruption import DisruptionReconciler
from faultlab_embedded.controllers.endpoints import EndpointsReconciler
from faultlab_embedded.controllers.events import sweep_events
from faultlab_embedded.controllers.garbage import GarbageCollector
from faultlab_embedded.controllers.job import JobReconciler
from faultlab_embedded.controllers.protection import ProtectionReconciler
from faultlab_embedded.controllers.replicaset import ReplicaSetReconciler
from faultlab_embedded.controllers.runtime import Controller
from faultlab_embedded.controllers.slices import SliceReconciler
from faultlab_embedded.controllers.statefulset import StatefulSetReconciler
from faultlab_embedded.node.recorder import EventRecorder
from faultlab_embedded.store.registry import Registry
from faultlab_embedded.support.events import RESOURCES_WITH_UNSUPPORTED_FIELDS, UnsupportedReconciler
from faultlab_embedded.tasks import start_task


class ControllerManager:
    """Runs every controller as a task. Call `start` and `stop` once each."""

    def __init__(self, registry: Registry, ca_pem: bytes) -> None:
        self._registry = registry
        self._ca_pem = ca_pem
        self._tasks: list[asyncio.Task[None]] = []

    def start(self) -> None:
        """Starts a background task for each controller, and one that deletes old Events."""
        registry = self._registry
        reconcilers: dict[str, Any] = {
            "endpoints": EndpointsReconciler(registry),
            "slices": SliceReconciler(registry),
            "garbage": GarbageCollector(registry),
            "accounts": NamespaceDefaultsReconciler(registry, self._ca_pem),
            "statefulset": StatefulSetReconciler(registry, EventRecorder(registry, "statefulset-controller")),
            "replicaset": ReplicaSetReconciler(registry, EventRecorder(registry, "replicaset-controller")),
            "deployment": DeploymentReconciler(registry, EventRecorder(registry, "deployment-controller")),
            "daemonset": DaemonSetReconciler(registry, EventRecorder(registry, "daemonset-controller")),
            "job": JobReconciler(registry, EventRecorder(registry, "job-controller")),
            "disruption": DisruptionReconciler(registry),
            "protection": ProtectionReconciler(registry),
        }
        recorder = EventRecorder(registry, "embedded-world")
        for resource in RESOURCES_WITH_UNSUPPORTED_FIELDS:
            reconcilers[f"unsupported {resource}"] = UnsupportedReconciler(registry, recorder, resource)
        for name, reconciler in reconcilers.items():
            controller = Controller(registry, name, reconciler, reconciler.sources())
            self._spawn(name, controller.run())
        self._spawn("events", sweep_events(registry))

    def _spawn(self, name: str, work: Coroutine[Any, Any, None]) -> None:
        """Starts a controller's coroutine as a task, and adds the task to those that `stop` ends."""
        self._tasks.append(start_task(work, f"the {name} controller"))

    async def stop(self) -> None:
        """Cancels the controllers and waits for them to exit."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
