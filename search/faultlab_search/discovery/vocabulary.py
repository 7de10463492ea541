"""What the usual names of images and workloads say about them. Pure.

Names are weak evidence: they decide only what ports and settings cannot show.
"""

import re
from collections.abc import Mapping
from typing import Any, Final

from faultlab_search.discovery.settings import (
    WEB_PORTS,
    get_image_base_name,
    get_variables,
    list_declared_ports,
)


def _compile_words(pattern: str) -> re.Pattern[str]:
    """Compiles a regex for whole words of a name, which may have `service` or `svc` appended."""
    return re.compile(rf"(?:^|[-_.])(?:{pattern})(?:service|svc)?(?:$|[-_.])")


TOOL: Final = re.compile(
    r"(exporter|-operator|-sentinel)$|^(prometheus|alertmanager|grafana|loki|jaeger|all-in-one|zipkin|kibana"
    r"|opentelemetry-collector(-contrib)?|pgadmin4?|adminer|phpmyadmin|mongo-express|redis-commander"
    r"|redisinsight|kafka-ui|kafdrop|akhq|mailhog|mailpit|locust)$"
)
"""Monitoring and administration, by the image or the container: they have a Service, and yet no users."""
FRONT: Final = _compile_words("front(end)?|web(app|site)?|www|ui|gateway|edge|nginx")

_POOLER: Final = _compile_words(
    "pgbouncer|pgpool2?|pgcat|odyssey|pooler|proxysql|maxscale|mysql-router|mongos|twemproxy|nutcracker"
)
_PROXY: Final = _compile_words("haproxy|envoy|proxy|toxiproxy|cloudsql|socat|stunnel")


def matches_name(pattern: re.Pattern[str], container: Mapping[str, Any]) -> bool:
    """Returns whether the pattern matches the container's name or that of its image."""
    return any(pattern.search(name) for name in (container.get("name", ""), get_image_base_name(container)))


def is_pooler(container: Mapping[str, Any]) -> bool:
    """Returns whether the container looks like a connection pooler, by its name or its pool mode."""
    has_a_pool = any(name in ("POOL_MODE", "PGBOUNCER_POOL_MODE") for name in get_variables(container))
    return matches_name(_POOLER, container) or (
        has_a_pool and WEB_PORTS.isdisjoint(list_declared_ports(container))
    )


def is_proxy(container: Mapping[str, Any]) -> bool:
    """Returns whether the container forwards connections, so that a store's port says nothing about it."""
    return is_pooler(container) or matches_name(_PROXY, container)
