"""The agent's fault injectors. Each type of injection has a folder here and a line in INJECTORS.

The agent's other modules find injectors in that table, and use only the interface `contract.Injector`.
"""

from typing import Any, Final

from faultlab_chaos.contract.wire import (
    ClockInjection,
    DiskInjection,
    HttpInjection,
    Injection,
    LieInjection,
    NetworkInjection,
    NodeInjection,
    PartitionInjection,
    ProcessInjection,
    StressInjection,
)
from faultlab_chaos.injectors.clock.injector import ClockInjector
from faultlab_chaos.injectors.contract import Injector
from faultlab_chaos.injectors.disk.injector import DiskInjector
from faultlab_chaos.injectors.http.injector import HttpInjector
from faultlab_chaos.injectors.lie.injector import LieInjector
from faultlab_chaos.injectors.network.injector import NetworkInjector
from faultlab_chaos.injectors.node.injector import NodeInjector
from faultlab_chaos.injectors.observers import observe as observe
from faultlab_chaos.injectors.partition.injector import PartitionInjector
from faultlab_chaos.injectors.process.children import find_worker as find_worker
from faultlab_chaos.injectors.process.injector import ProcessInjector
from faultlab_chaos.injectors.stress.injector import StressInjector

INJECTORS: Final[dict[type[Injection], type[Injector[Any]]]] = {
    PartitionInjection: PartitionInjector,
    NetworkInjection: NetworkInjector,
    ProcessInjection: ProcessInjector,
    ClockInjection: ClockInjector,
    DiskInjection: DiskInjector,
    StressInjection: StressInjector,
    LieInjection: LieInjector,
    HttpInjection: HttpInjector,
    NodeInjection: NodeInjector,
}
"""Maps each wire type to its injector."""
