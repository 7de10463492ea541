"""The operator as kopf sees it: startup, login, cleanup, and the events of each kind.

`faultlab-operator` runs these handlers, and so does

    kopf run --module faultlab_operator.handlers --all-namespaces

The event handlers only fill a cache, whose changes wake the reconcilers (`watch.py`). They write nothing, so
kopf puts no finalizer and no annotation on any object.

The lab has its own code for four things that kopf also offers:

- The queue (`core/queue.py`). Only an object's own events feed kopf's, but a member's news must wake it too.
- Retries. kopf never retries an event handler, and its timers and daemons add a finalizer.
- Leader election (`core/leader.py`). kopf's peering needs CRDs, and is not checked before each write.
- Events (`kube/events.py`). kopf neither counts repetitions nor masks secrets.

With kopf's `--namespace`, name the served namespaces and the operator's own, and also write the served ones
in `FAULTLAB_NAMESPACES`.
"""

import asyncio
import itertools
import logging
import signal
from collections.abc import Iterator
from typing import Any, Final

import kopf

from faultlab_operator.core import Settings
from faultlab_operator.core.cache import Object
from faultlab_operator.errors import BadSetting, OperatorError
from faultlab_operator.kube.connection import KopfLogin
from faultlab_operator.process import RELIST_INTERVAL_S, Operator
from faultlab_operator.resources.base import API_VERSION
from faultlab_operator.watch import update_cache, update_pod_addresses

log = logging.getLogger(__name__)

LOGIN_RETRY_S: Final = 1.0
"""The delay before kopf retries refused credentials when there are no newer ones."""


class _EndlessBackoffs:
    """The seconds between kopf's attempts at one request.

    kopf ends the process when they run out, although the other namespaces can be served if one is forbidden.
    The leader lock decides when to give up on the whole API server.
    """

    def __iter__(self) -> Iterator[float]:
        return itertools.chain((1, 1, 2, 3, 5, 8, 13, 21), itertools.repeat(RELIST_INTERVAL_S))


@kopf.on.startup()
async def configure(settings: kopf.OperatorSettings, **_: Any) -> None:
    """Turns off kopf's peering and Events, and makes it reconnect and exit quickly."""
    settings.peering.standalone = True
    settings.posting.enabled = False
    settings.networking.error_backoffs = _EndlessBackoffs()
    settings.queueing.exit_timeout = 0.2
    settings.queueing.idle_timeout = 2.0
    settings.watching.reconnect_backoff = 0.2


@kopf.on.startup(errors=kopf.ErrorsMode.PERMANENT)
async def start(settings: kopf.OperatorSettings, memo: kopf.Memo, **_: Any) -> None:
    """Waits for the leader lock, and starts the reconcilers. kopf begins its watches afterwards."""
    await asyncio.sleep(0)  # kopf warns of a task that was never awaited if this fails before that has begun.
    memo.kopf_tasks = asyncio.all_tasks()
    try:
        own_settings = memo.get("settings") or Settings.from_environment()
        if not (settings.peering.clusterwide or own_settings.watch_namespaces):
            raise BadSetting("kopf watches only some namespaces: write them in FAULTLAB_NAMESPACES too")
        memo.operator = Operator(own_settings)
        # A signal is the only way to stop a kopf that `kopf run` has started.
        await memo.operator.start(on_failure=lambda: signal.raise_signal(signal.SIGTERM))
    except (OperatorError, OSError) as error:
        raise kopf.PermanentError(str(error)) from error


@kopf.on.login(backoff=LOGIN_RETRY_S)
async def log_in(memo: kopf.Memo, **_: Any) -> KopfLogin:
    """Gives kopf the credentials of the operator's own client.

    kopf asks at the start, and whenever the API server has refused the previous credentials. This never
    reports a lack of credentials: the leader lock decides when a refused process exits.
    """
    connection = memo.operator.connection
    refused = memo.get("credential")
    # In a thread, because a credential plugin is a program that may take seconds.
    login = await asyncio.to_thread(KopfLogin.from_connection, connection, refused)
    if login.credential == refused:
        log.warning("the API server refuses the operator's credentials, and there are no newer ones yet")
        await asyncio.sleep(LOGIN_RETRY_S)
        login = await asyncio.to_thread(KopfLogin.from_connection, connection, refused)
    memo.credential = login.credential
    return login


@kopf.on.cleanup(errors=kopf.ErrorsMode.PERMANENT)
async def stop(memo: kopf.Memo, **_: Any) -> None:
    """Stops the reconcilers and releases the leader lock. Fails if the operator has stopped by itself."""
    try:
        await memo.operator.stop()
    except OperatorError as error:
        raise kopf.PermanentError(str(error)) from error
    finally:
        # kopf would wait 5 s for any task that is left.
        for task in asyncio.all_tasks() - memo.kopf_tasks:
            task.cancel()


# Systems
@kopf.on.event(API_VERSION, "raftclusters")
@kopf.on.event(API_VERSION, "shardedstores")
@kopf.on.event(API_VERSION, "lockcomparisons")
@kopf.on.event(API_VERSION, "existingsystems")
@kopf.on.event(API_VERSION, "paxosgroups")
@kopf.on.event(API_VERSION, "byzantinegroups")
@kopf.on.event(API_VERSION, "quorumstores")
@kopf.on.event(API_VERSION, "replicatedstores")
@kopf.on.event(API_VERSION, "multileaderstores")
@kopf.on.event(API_VERSION, "orderprocessings")
# Faults
@kopf.on.event(API_VERSION, "networkpartitions")
@kopf.on.event(API_VERSION, "networkfaults")
@kopf.on.event(API_VERSION, "httpfaults")
@kopf.on.event(API_VERSION, "processfaults")
@kopf.on.event(API_VERSION, "podfaults")
@kopf.on.event(API_VERSION, "nodefaults")
@kopf.on.event(API_VERSION, "clockfaults")
@kopf.on.event(API_VERSION, "diskfaults")
@kopf.on.event(API_VERSION, "stressfaults")
@kopf.on.event(API_VERSION, "liefaults")
# Loads and runs
@kopf.on.event(API_VERSION, "loadtests")
@kopf.on.event(API_VERSION, "scenarios")
async def on_resource_event(event: kopf.RawEvent, resource: kopf.Resource, memo: kopf.Memo, **_: Any) -> None:
    """Caches one of the lab's resources if its namespace is served. kopf also watches that of the agents."""
    obj = _get_object(event, resource)
    served = memo.operator.settings.watch_namespaces
    if not served or obj["metadata"]["namespace"] in served:
        update_cache(memo.operator.cache, obj, deleted=event["type"] == "DELETED")


@kopf.on.event("v1", "namespaces")
@kopf.on.event("v1", "nodes")
@kopf.on.event("apps/v1", "statefulsets")
async def on_built_in_event(event: kopf.RawEvent, resource: kopf.Resource, memo: kopf.Memo, **_: Any) -> None:
    """Caches a Namespace, a Node, or a StatefulSet that concerns the lab."""
    update_cache(memo.operator.cache, _get_object(event, resource), deleted=event["type"] == "DELETED")


@kopf.on.event("v1", "pods")
async def on_pod_event(event: kopf.RawEvent, resource: kopf.Resource, memo: kopf.Memo, **_: Any) -> None:
    """Caches a pod that concerns the lab. Notes the addresses of every pod, and shows it to the watchers."""
    cache = memo.operator.cache
    pod = _get_object(event, resource)
    deleted = event["type"] == "DELETED"
    update_pod_addresses(cache, pod, deleted=deleted)
    update_cache(cache, pod, deleted=deleted)
    for watcher in cache.pod_watchers:
        watcher(pod, deleted)


def _get_object(event: kopf.RawEvent, resource: kopf.Resource) -> Object:
    """Returns the event's object with its kind and API version, which the items of a first list can lack."""
    api_version = f"{resource.group}/{resource.version}".lstrip("/")
    return {"apiVersion": api_version, **event["object"], "kind": resource.kind}
