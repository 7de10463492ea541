"""`POST /v1/data` (`SearchContainer` -> `ContainerData`): the database files and servers in a container."""

import re
from typing import Annotated, Final

import msgspec

SEARCH_TIMEOUT_S: Final = 20
"""After this time the agent gives up, and reports the mounts that it has not finished."""
REDIS_LOG: Final = "open Redis log"
"""The `format` of an append-only file that a process holds open. A new one has no content to go by."""
PLAIN: Final = "plain"
"""The `format` of a file that is no database."""
DURABILITY_OFF: Final = re.compile(
    r"^[^#\n]*?(?:(?:(?<![\w-])fsync|synchronous.commit(?:_mode)?)\W{1,4}(?:off|false|no|0)\b"
    r"|unsafe.no.fsync(?!\W{1,4}false)|innodb.flush.log.at.trx.commit\W{1,4}[02])",
    re.IGNORECASE | re.MULTILINE,
)
"""The settings with which PostgreSQL, etcd and MySQL acknowledge writes that are not stored yet."""


class SearchContainer(msgspec.Struct, frozen=True, rename="camel"):
    container_id: Annotated[str, msgspec.Meta(max_length=256)]
    started_at_s: float
    """The container's start, as Unix time. Older files in its root file system came with the image."""


class DataFile(msgspec.Struct, frozen=True):
    """A file that may have data. It stands for all files of its format on its mount."""

    format: str
    path: str
    mount: str
    """The mount point of its file system, which is `/` for the container's own layer."""


class ContainerData(msgspec.Struct, frozen=True, rename="camel"):
    files: tuple[DataFile, ...] = ()
    programs: tuple[str, ...] = ()
    """The names of the running programs."""
    has_durability_off: bool = False
    """Whether a configuration file, or a process's variable or argument, matches `DURABILITY_OFF`."""
    unfinished_mounts: tuple[str, ...] = ()
    """The mounts that were too large, or had something unreadable."""
    error: str | None = None
    """Why the container could not be searched at all."""
    plain_files: tuple[DataFile, ...] = ()
    """The other files that have been written since the container's start, except logs and caches."""


class SearchedContainer(msgspec.Struct, frozen=True):
    """An element of the operator's answer to `GET /v1/namespaces/NS/workloads/KIND/NAME/data`."""

    name: str
    data: ContainerData | None
    """None if the container is not running."""
