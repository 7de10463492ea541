"""Detects which faults this node supports, by running every injector's checks in throwaway networks."""

import os
import platform
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from pyroute2 import IPRoute
from pyroute2.netlink.exceptions import NetlinkError

from faultlab_chaos.agent.namespaces import enter_new_network
from faultlab_chaos.contract.wire import Capabilities, Capability
from faultlab_chaos.errors import ChaosError
from faultlab_chaos.injectors import INJECTORS
from faultlab_chaos.injectors.contract import CapabilityCheck, get_capability_checks
from faultlab_chaos.kernel_modules import advise_on_unbuilt, describe_unbuilt, find_unbuilt

_LOOPBACK_INDEX: Final = 1


def detect(version: str) -> Capabilities:
    """Runs all capability checks. Takes under a second on an idle machine, and leaves nothing behind."""
    checks: dict[str, CapabilityCheck] = {}
    for injector in INJECTORS.values():
        checks |= get_capability_checks(injector)
    results = [_run_check(name, check) for name, check in (checks | _UNUSED_CHECKS).items()]
    return Capabilities(version=version, kernel=platform.release(), capabilities=tuple(results))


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


def _make_qdisc_attempt(kind: str, **parameters: object) -> Callable[[], None]:
    """Returns a function that tries to add a queueing discipline of this kind to the loopback interface."""

    def attempt() -> None:
        with IPRoute() as route:
            route.tc("add", kind, _LOOPBACK_INDEX, handle="1:", **parameters)

    return attempt


_UNUSED_CHECKS: Final = {
    "netem": CapabilityCheck(
        "delay, loss and reordering of packets", _make_qdisc_attempt("netem", delay=1000)
    ),
    "tbf": CapabilityCheck(
        "a bandwidth for packets", _make_qdisc_attempt("tbf", rate="1mbit", burst=4096, latency="10ms")
    ),
}
"""Capabilities that no injector needs yet."""
