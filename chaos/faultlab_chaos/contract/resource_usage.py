"""`POST /v1/usage` (`ReadUsage` -> `NodeUsage`): the memory, file descriptors and threads of containers."""

from typing import Annotated, Final

import msgspec

MAX_CONTAINERS: Final = 1000


class ReadUsage(msgspec.Struct, frozen=True, rename="camel"):
    container_ids: Annotated[tuple[str, ...], msgspec.Meta(max_length=MAX_CONTAINERS)]
    """The ids from the pods' statuses, such as `containerd://ID`."""


class Usage(msgspec.Struct, frozen=True, rename="camel"):
    """The sums over one container's processes."""

    memory_bytes: int
    """Anonymous memory, resident or swapped out. The page cache is excluded, as every write grows it."""
    file_descriptors: int
    threads: int


class NodeUsage(msgspec.Struct, frozen=True, rename="camel"):
    containers: dict[str, Usage]
    """The usage by container id. A container that has ended or cannot be read is omitted."""
