"""All effects, by the name that injectors use."""

from collections.abc import Callable

from faultlab_chaos.tracing.effects.base import Effect
from faultlab_chaos.tracing.effects.bit_flips import FlipBits
from faultlab_chaos.tracing.effects.calls import FileCalls, NoDescriptors, WatchCalls
from faultlab_chaos.tracing.effects.hogs import CpuHogs, MemoryHog
from faultlab_chaos.tracing.effects.process import Kill, Pause, PauseAtStart, Throttle
from faultlab_chaos.tracing.effects.unsynced import LoseUnsynced

EFFECTS: dict[str, Callable[..., Effect]] = {
    "pause": Pause,
    "pauseAtStart": PauseAtStart,
    "kill": Kill,
    "throttle": Throttle,
    "fileCalls": FileCalls,
    "watchCalls": WatchCalls,
    "noDescriptors": NoDescriptors,
    "loseUnsynced": LoseUnsynced,
    "flipBits": FlipBits,
    "cpuHogs": CpuHogs,
    "memoryHog": MemoryHog,
}
