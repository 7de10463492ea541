"""Deletes a scenario's load and systems, and with them everything they own."""

from collections.abc import Mapping
from typing import Any

from faultlab_operator.core import Key
from faultlab_operator.errors import NotFound
from faultlab_operator.scenario.manifests import get_load_name, get_own_systems
from faultlab_operator.scenario.ownership import classify_ownership
from faultlab_operator.scenario.raw.manifests import is_plain
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.services import Services


async def find_object(services: Services, key: Key) -> Mapping[str, Any] | None:
    """Returns the object, or None.

    Kubernetes' own kinds are read from the API server, as not all are cached.
    """
    if not is_plain(key.kind):
        return services.cache.get(*key)
    try:
        return await services.kube.get(*key)
    except NotFound:
        return None


async def clean_up(services: Services, scenario: Scenario) -> bool:
    """Deletes the load and the systems that this scenario owns, and returns whether there were any.

    The load goes first, so that it does not see its system disappear. Members' volumes are deleted with their
    StatefulSet, by its retention policy. External systems stay. Raises KubeError.
    """
    namespace = scenario.metadata.namespace
    names = [("LoadTest", get_load_name(scenario))]
    names += [(key.kind, key.name) for key in get_own_systems(scenario)]
    has_deleted = False
    for kind, name in names:
        obj = await find_object(services, Key(kind, namespace, name))
        if obj is not None and classify_ownership(obj, scenario, services.cache) == "ours":
            has_deleted = True
            await services.kube.delete(kind, namespace, name, uid=obj["metadata"]["uid"])
    return has_deleted
