"""Recognizes the stores among Compose services, and the folders that have their data. Pure."""

import re
from pathlib import PurePosixPath
from typing import Final

from faultlab_cli.files.manifest_files import Document
from faultlab_search.discovery.storage import find_configured_folder
from faultlab_search.discovery.stores import Server, find_server

_DATA_FOLDERS: Final = {
    "RabbitMQ": "/var/lib/rabbitmq",
    "Kafka": "/var/lib/kafka/data",
    "Cassandra": "/var/lib/cassandra",
    "ClickHouse": "/var/lib/clickhouse",
    "CockroachDB": "/cockroach/cockroach-data",
    "Elasticsearch": "/usr/share/elasticsearch/data",
    "SQL Server": "/var/opt/mssql",
    "ZooKeeper": "/data",
}
"""The folders that `find_configured_folder` does not know."""
_USUAL_DATA_FOLDER: Final = re.compile(r"/(bitnami|var/lib)(/.*)?|(?!/docker-entrypoint).*/data")


def identify_server(service: Document) -> Server | None:
    """Returns the store that the service runs, if any."""
    return find_server({"metadata": {}, "spec": {"containers": [_to_container(service)]}}, [])


def find_data_folder(service: Document) -> str | None:
    """Returns the folder in which a store keeps its data; None for another service, or if it is unknown."""
    server = identify_server(service)
    image = service.get("image", "")
    if server is None:
        return None
    if "bitnami" in image:
        return "/bitnami"
    if "opensearch" in image:
        return "/usr/share/opensearch/data"
    folder = find_configured_folder(server.store, _to_container(service))
    if folder == "/var/lib/postgresql/18/docker":  # The default, also for images such as pgvector:pg16.
        is_old = re.search(r"(:|pg)(9|1[0-7])\b", image)
        return "/var/lib/postgresql/data" if is_old else "/var/lib/postgresql"
    return folder or _DATA_FOLDERS.get(server.store.title)


def holds_store_data(service: Document, target: str) -> bool:
    """Returns whether a folder that is mounted at `target` has the data of a store."""
    folder = find_data_folder(service)
    if folder and PurePosixPath(folder).is_relative_to(target):
        return True
    return bool(identify_server(service) and _USUAL_DATA_FOLDER.fullmatch(target))


def _to_container(service: Document) -> Document:
    """Returns the parts of a container's spec that identify a store, with their secrets still in place."""
    variables = service.get("environment", {})
    return {
        "name": "main",
        "image": service.get("image", ""),
        "command": service.get("entrypoint"),
        "args": service.get("command"),
        "env": [{"name": name, "value": value} for name, value in variables.items()],
    }
