"""What the usual names of images and workloads say about them. Pure.

Names are weak evidence: they decide only what ports and settings cannot show.
"""

import re
from collections.abc import Mapping
from typing import Any, Final

from faultlab_cli.discovery.settings import WEB_PORTS, get_image_base_name, get_variables, list_declared_ports


def _compile_words(pattern: str) -> re.Pattern[str]:
    """Compiles a regex for whole words of a name, which may have `service` or `svc` appended."""
    return re.compile(rf"(?:^|[-_.])(?:{pattern})(?:service|svc)?(?:$|[-_.])")


LOAD_GENERATOR: Final = _compile_words(
    "load-?(gen|generator|test|tester)|traffic-?gen(erator)?|locust|k6|jmeter|gatling|vegeta|fortio|wrk2?"
)
TOOL: Final = re.compile(
    r"(exporter|-operator|-sentinel)$|^(prometheus|alertmanager|grafana|loki|jaeger|all-in-one|zipkin|kibana"
    r"|opentelemetry-collector(-contrib)?|pgadmin4?|adminer|phpmyadmin|mongo-express|redis-commander"
    r"|redisinsight|kafka-ui|kafdrop|akhq|mailhog|mailpit)$"
)
"""Monitoring and administration, by the image or the container: they have a Service, and yet no users."""
FRONT: Final = _compile_words("front(end)?|web(app|site)?|www|ui|gateway|edge|nginx")
OPTIONAL: Final = _compile_words(
    "ads?|recommend(er|ations?)|suggestions?|reviews?|ratings?|analytics|e?mail(er)?|notif(ier|ications?)"
)
"""Features without which a product still does its work."""
PAYMENT: Final = _compile_words("payments?|billing")
CACHE: Final = _compile_words("cach(es?|ing)|memcached")
STATE: Final = _compile_words("sessions?|carts?|baskets?|locks?|state|result[-_.]backend")
"""Data of which a store has the only copy."""
DATABASE: Final = _compile_words("db|store")
_REDIS_QUEUES: Final = "sidekiq|resque|rq|rqworker|arq|huey|bull(mq)?|asynq|horizon"
_OTHER_QUEUES: Final = "celery|celeryworker|dramatiq|rundramatiq|taskiq"
QUEUE: Final = _compile_words(f"queues?|jobs?|broker|messenger|{_REDIS_QUEUES}|{_OTHER_QUEUES}")
REDIS_QUEUE_LIBRARY: Final = _compile_words(_REDIS_QUEUES)
"""Libraries for background jobs that work only with Redis."""
QUEUE_LIBRARY: Final = _compile_words(f"{_OTHER_QUEUES}|queue-(work|listen)|messenger-consume")
"""Libraries and commands for background jobs that work with several brokers."""
WORKER: Final = _compile_words("workers?|consumers?")
NOT_WORKER: Final = _compile_words("(celery)?beat|(rq)?scheduler|cron|flower|dashboard")
"""What runs beside the workers of a queue, but takes no jobs."""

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
