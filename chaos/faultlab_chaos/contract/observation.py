"""`POST /v1/observe` (`Observe` -> `Observation`): measures a container, whoever may have disturbed it."""

from typing import Annotated, Literal

import msgspec

from faultlab_chaos.contract.wire import PodRef

type Aspect = Literal["activity", "clocks", "fileCalls"]


class Observe(msgspec.Struct, frozen=True, rename="camel"):
    pod: PodRef
    aspect: Aspect
    window_ms: Annotated[int, msgspec.Meta(ge=1, le=10_000)] = 2000
    path: Annotated[str, msgspec.Meta(max_length=1024)] = "/"
    """The directory or shell-style pattern that the aspect `fileCalls` observes."""


class Observation(msgspec.Struct, frozen=True, rename="camel"):
    running: bool = True
    figures: dict[str, float] = {}
    """The measurements, whose keys depend on the aspect:

    - `activity`: `stoppedShare` of the time; and if the container has a cgroup, `foreignCores` and
      `foreignBytes` of the processes in it that the container's program did not start.
    - `clocks`: the offsets `wall` and `monotonic` in seconds.
    - `fileCalls`: `fsync.calls`, `fsync.seconds`, `fsync.EIO` and so on, also for `read` and `write`.
    """
