"""The interface between the agent's general modules and an injector: all that they know of one.

An injector makes one type of injection (a struct of `contract.wire`) on its node, and ensures that none
outlives its lease, even if the agent dies: the kernel ends it, or the end of the process that holds it does.
"""

from collections.abc import Callable, Sequence
from typing import Any, ClassVar, Final, NamedTuple, Protocol, TypeVar, runtime_checkable

from faultlab_chaos.agent.containers import ContainerFinder
from faultlab_chaos.contract.wire import Counters, Injection, InjectionState, Leftover

InjectionT = TypeVar("InjectionT", bound=Injection, contravariant=True)


class CapabilityCheck(NamedTuple):
    """Something that the node must be able to do, and how to find out whether it is."""

    purpose: str
    attempt: Callable[[], None]
    """Called in a thread and a network of its own, which end with it. Where the node cannot, it raises
    ChaosError, OSError or pyroute2's NetlinkError."""
    remedy: str = ""
    """What a node needs for it, as advice. Leave it empty if the attempt's error gives the advice."""
    modules: tuple[str, ...] = ()
    """The kernel modules that it needs. If the kernel is built without one, a failure says so instead."""


ALLOW_PTRACE: Final = (
    "let the agent trace processes: kernel.yama.ptrace_scope must be below 3, and no security module may "
    "forbid ptrace"
)
"""The remedy for all checks that trace a process."""


Trial = CapabilityCheck
"""The name in earlier releases."""


class Injector(Protocol[InjectionT]):
    """One type of injection on one node: a folder beside this module, and a line in `INJECTORS`.

    All methods block, and one thread calls them for all types: a slow one would let the leases of the others
    run out. Pods that are not here, and what the kernel refuses, are reported in an injection's state and not
    raised: the others must still be applied.
    """

    capability_checks: ClassVar[dict[str, CapabilityCheck]]
    """Checks by capability name, which a kind of fault may require (`FaultKind.needs`)."""

    def __init__(self, finder: ContainerFinder) -> None: ...

    def check(self, injection: InjectionT) -> None:
        """Raises RequestRefused for one beyond a bound: then nothing of the whole request is done."""

    def apply(self, owner: str, injections: Sequence[InjectionT]) -> list[InjectionState]:
        """Makes what this owner has here exactly `injections`: begins, renews, changes, ends. Asked each
        second for as long as the owner wants anything."""

    def active(self) -> list[InjectionState]:
        """Returns all owners' active injections as the kernel reports them, not as requested."""

    def tidy(self) -> None:
        """Called before anything else and then each second: takes up what an earlier agent left active, and
        clears away what ended by itself."""

    def undo(self) -> None:
        """Ends everything, of all owners."""

    def close(self) -> None:
        """Nothing is called afterwards. Active injections expire with their leases."""


def active_injections(injector: Injector[Any]) -> list[InjectionState]:
    """Calls `active`, or `standing` in an injector that was written for an earlier release."""
    read = getattr(injector, "standing", None) or injector.active
    return read()


def capability_checks_of(injector: type[Injector[Any]]) -> dict[str, CapabilityCheck]:
    """Returns `capability_checks`, or `trials` of an injector that was written for an earlier release."""
    earlier: dict[str, CapabilityCheck] | None = getattr(injector, "trials", None)
    return injector.capability_checks if earlier is None else earlier


@runtime_checkable
class FindsLeftovers(Protocol):
    """An optional method of an injector, for `faultlab doctor --faults`."""

    def leftovers(self) -> list[Leftover]:
        """Searches the node, not the injector's memory, for traces that belong to no active injection.
        Changes nothing."""


@runtime_checkable
class KeepsResults(Protocol):
    """An optional method of an injector whose last measurements matter."""

    def ended(self) -> list[InjectionState]:
        """See `InjectionsStatus.ended`."""


@runtime_checkable
class CountsPackets(Protocol):
    """An optional method of an injector."""

    def counters(self, injection_id: str) -> Counters | None:
        """Returns None for an injection that it does not know."""
