"""Finds the caches that are none: a Redis that is a broker, or that has the only copy of some data. Pure.

The evidence is the store's name, and the settings and commands of the other workloads. The result is a guess,
which only chooses the experiments and bounds that `try` proposes. `data_safety` decides what may be lost.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

from faultlab_cli.discovery import vocabulary
from faultlab_cli.discovery.model import Inventory
from faultlab_cli.discovery.replicas import derive_store_name, group_stores
from faultlab_cli.discovery.settings import Setting, format_command_line, parse_service_name
from faultlab_cli.discovery.stores import Use
from faultlab_cli.discovery.workloads import Workload
from faultlab_operator.common.containers import list_containers

_REDIS: Final = re.compile("redis|valkey")
_ADDRESS_NAME: Final = re.compile(r"(url|uri|dsn|host|hostname|addr|address|server)s?($|\.)")
_BROKER_NAME: Final = re.compile(
    r"(^|\.)((celery|dramatiq|taskiq)[-_])?broker([-_]ur[li])?($|\.)|^queue_(connection|driver)|transport_dsn"
)
"""The settings by which a library that works with several brokers is told which one to use."""


def assign_store_uses(inventory: Inventory) -> list[Workload]:
    """Returns the inventory's workloads, with the real use of each store that is a cache by default.

    A workload that evidently uses a store without naming it gets that store's Service among its hosts.
    """
    uses: dict[Workload, set[Use]] = {workload: set() for workload in inventory.workloads}
    updated = {workload: workload for workload in inventory.workloads}
    for client, called in inventory.calls.items():
        hosts = set(client.hosts)
        for store, use in _find_uses(client, inventory):
            uses[store].add(use)
            if store not in called:
                hosts.update([name for name, behind in inventory.services.items() if store in behind][:1])
        updated[client] = replace(client, hosts=frozenset(hosts))
    for group in group_stores(inventory):
        evidence = {_guess_use_by_name(derive_store_name(group, inventory))}
        for member in group:
            evidence |= uses[member]
        use = "broker" if "broker" in evidence else "database" if "database" in evidence else "cache"
        for member in group:
            if member.server and member.server.store.is_in_memory:
                server = member.server._replace(store=member.server.store._replace(use=use))
                updated[member] = replace(member, server=server)
    return list(updated.values())


def _guess_use_by_name(name: str) -> Use:
    """Returns the use that a store's name suggests."""
    if vocabulary.CACHE.search(name):
        return "cache"
    if vocabulary.QUEUE.search(name):
        return "broker"
    return "database" if vocabulary.STATE.search(name) or vocabulary.DATABASE.search(name) else "cache"


def _find_uses(client: Workload, inventory: Inventory) -> Iterator[tuple[Workload, Use]]:
    """Yields the stores in which the client keeps jobs or state, each with that use."""
    redises = _find_default_redises(client, inventory)
    knows_broker = False
    for setting in client.settings:
        if use := _classify_setting(setting):
            stores = _find_stores_of_setting(setting, redises, inventory)
            yield from ((store, use) for store in stores)
            chooses_broker = bool(setting.value and _BROKER_NAME.search(setting.name))
            knows_broker |= chooses_broker or (use == "broker" and bool(stores))
    if not knows_broker:
        yield from ((store, "broker") for store in _guess_brokers(client, redises, inventory))


def _classify_setting(setting: Setting) -> Use | None:
    """Returns the use that a setting's name gives to the store in its value; None for a cache or no use."""
    if vocabulary.CACHE.search(setting.name):
        return None
    if vocabulary.STATE.search(setting.name):
        return "database"
    return "broker" if vocabulary.QUEUE.search(setting.name) else None


def _find_stores_of_setting(
    setting: Setting, redises: Sequence[Workload], inventory: Inventory
) -> Sequence[Workload]:
    """Returns the stores that a setting means. `redises` are meant if it says Redis, but not which."""
    if setting.value is None:
        is_redis = _REDIS.search(setting.name) or vocabulary.REDIS_QUEUE_LIBRARY.search(setting.name)
        return redises if is_redis and _ADDRESS_NAME.search(setting.name) else []
    # In `QUEUE_CONNECTION=redis` the value is a driver, even if a Service has the same name.
    if _REDIS.fullmatch(setting.value.lower()) and not _ADDRESS_NAME.search(setting.name):
        return redises
    if re.match(r"rediss?://(\S*@)?\$", setting.value):  # The host is a variable from a Secret.
        return redises
    return _find_named_stores(setting, inventory)


def _find_named_stores(setting: Setting, inventory: Inventory) -> list[Workload]:
    """Returns the stores behind the Services that a setting's value names."""
    named: list[Workload] = []
    for host in sorted(setting.hosts):
        if service := parse_service_name(host, inventory.namespace):
            named += inventory.services.get(service, ())
    return [workload for workload in named if workload.store]


def _find_redis_addresses(client: Workload, inventory: Inventory) -> list[Workload] | None:
    """Returns the Redises whose addresses the client is given, other than for a cache.

    The list is empty if they are all elsewhere. The result is None if no such address shows.
    """
    named: list[Workload] = []
    has_address = False
    for setting in client.settings:
        if vocabulary.CACHE.search(setting.name) or not setting.hosts:
            continue
        is_url = (setting.value or "").startswith(("redis://", "rediss://"))
        if is_url or _ADDRESS_NAME.search(setting.name):
            named += filter(_is_redis, _find_named_stores(setting, inventory))
            has_address |= is_url or bool(_REDIS.search(setting.name))
    return named if named or has_address else None


def _find_default_redises(client: Workload, inventory: Inventory) -> list[Workload]:
    """Returns the Redises that the client means where it does not say which.

    If its address is hidden, that may be any. One that is called a cache counts only if there is no other.
    """
    candidates = _find_redis_addresses(client, inventory)
    if candidates is None:
        candidates = list(filter(_is_redis, inventory.workloads))
    return [redis for redis in candidates if not vocabulary.CACHE.search(redis.name)] or candidates


def _is_redis(workload: Workload) -> bool:
    return workload.store is not None and workload.store.speaks == "redis"


def _guess_brokers(client: Workload, redises: Sequence[Workload], inventory: Inventory) -> Sequence[Workload]:
    """Returns the brokers of a client whose settings do not show one, by its name and by what it runs."""
    words = [client.name]
    for container in list_containers(client.pods[0]):
        # Options are skipped: `grep -rq` is not RQ, and `gunicorn --workers` takes no jobs.
        command = re.sub(r"(?<!\S)-[-\w]+", "", format_command_line(container).lower())
        words += [container["name"], *re.findall("[a-z0-9]+", command)]
    description = "-".join(words)
    hidden = [setting.name for setting in client.settings if setting.value is None]
    if vocabulary.REDIS_QUEUE_LIBRARY.search(description):
        return redises
    if vocabulary.QUEUE_LIBRARY.search(description) or any(map(_BROKER_NAME.search, hidden)):
        rabbits = [other for other in inventory.workloads if other.store and other.store.title == "RabbitMQ"]
        return rabbits or redises
    # Libraries such as BullMQ leave no trace in a manifest but a worker that is given a Redis.
    is_worker = vocabulary.WORKER.search(client.name if inventory.is_served(client) else description)
    has_redis = _find_redis_addresses(client, inventory) or any(
        _REDIS.search(name) and not vocabulary.CACHE.search(name) for name in hidden
    )
    if is_worker and has_redis and not any(called.is_broker for called in inventory.calls[client]):
        return [redis for redis in redises if not vocabulary.CACHE.search(redis.name)]
    return []
