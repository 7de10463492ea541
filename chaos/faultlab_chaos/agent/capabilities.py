"""Detects which faults this node supports, by running every injector's checks in throwaway networks."""

import os
import platform
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from pyroute2 import IPRoute
from pyroute2.netlink.exceptions import NetlinkError

from faultlab_chaos.agent.namespaces import enter_new_network
from faultlab_chaos.contract.version import VERSION
from faultlab_chaos.contract.wire import Capabilities, Capability
from faultlab_chaos.errors import ChaosError
from faultlab_chaos.injectors import INJECTORS
from faultlab_chaos.injectors.contract import CapabilityCheck
from faultlab_chaos.kernel_modules import advise_on_unbuilt, describe_unbuilt, find_unbuilt

_LOOPBACK_INDEX: Final = 1


def detect() -> Capabilities:
    """Runs all capability checks. Takes under a second on an idle machine, and leaves nothing behind."""
    # No fault of the lab needs netem, but `faultlab doctor` reports it for other tools.
    checks = {"netem": CapabilityCheck("delay, loss and reordering of packets", _try_netem)}
    for injector in INJECTORS.values():
        checks |= injector.capability_checks
    results = [_run_check(name, check) for name, check in checks.items()]
    return Capabilities(version=VERSION, kernel=platform.release(), capabilities=tuple(results))


def _run_check(name: str, check: CapabilityCheck) -> Capability:
    """Runs one check in a new thread and a new network namespace, both of which end with the check.

    The result's message is the check's purpose if the check succeeds, and otherwise the reason for the
    failure.
    """

    def attempt_in_new_network() -> None:
        enter_new_network()
        check.attempt()

    try:
        with ThreadPoolExecutor(1) as thread:
            thread.submit(attempt_in_new_network).result()
    except NetlinkError as error:
        reason = f"not in this kernel ({os.strerror(error.code)})"
    except (ChaosError, OSError) as error:
        reason = str(error) or type(error).__name__
    else:
        return Capability(name, True, check.purpose)
    if module := find_unbuilt(check.modules):
        return Capability(name, False, describe_unbuilt(module), advise_on_unbuilt(module))
    return Capability(name, False, reason, check.remedy)


def _try_netem() -> None:
    """Adds the queueing discipline netem to the loopback interface."""
    with IPRoute() as route:
        route.tc("add", "netem", _LOOPBACK_INDEX, handle="1:", delay=1000)
