"""The interface through which the agent's general modules use an injector.

An injector applies one type of injection (a struct of `contract.wire`) on its node. It ensures that no
injection outlives its lease, even if the agent dies: either the kernel ends the injection, or it ends with
the process that maintains it.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import ClassVar, Final, NamedTuple, Protocol, runtime_checkable

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.agent.namespaces import NetworkNamespace
from faultlab_chaos.contract.wire import Counters, Injection, InjectionState, Leftover, SearchFailure
from faultlab_chaos.errors import ChaosError


class CapabilityCheck(NamedTuple):
    """A capability that a node needs, with a test for it."""

    purpose: str
    attempt: Callable[[], None]
    """The test, which runs in a throwaway thread and network.

    If the node lacks the capability, it raises ChaosError, OSError or pyroute2's NetlinkError.
    """
    remedy: str = ""
    """Advice on how to give a node the capability. Leave it empty if the attempt's error gives the advice."""
    modules: tuple[str, ...] = ()
    """The kernel modules that the capability needs.

    If the kernel was built without one, a failure reports that instead.
    """


ALLOW_PTRACE: Final = (
    "let the agent trace processes: kernel.yama.ptrace_scope must be below 3, and no security module may "
    "forbid ptrace"
)
"""The remedy for all checks that trace a process."""


class Injector[InjectionT: Injection](Protocol):
    """Applies one type of injection on one node. Each has a folder beside this module, and a line in
    `INJECTORS`.

    All methods block, and one thread calls them for all types, so a slow injector would let the leases of the
    others run out. A missing pod or a refusal by the kernel is reported in the injection's state and not
    raised, because the other injections must still be applied.
    """

    capability_checks: ClassVar[dict[str, CapabilityCheck]]
    """Checks by capability name, which a kind of fault may require (`FaultKind.needs`)."""

    def __init__(self, finder: ContainerFinder) -> None: ...

    def check(self, injection: InjectionT) -> None:
        """Raises RequestRefused if the injection exceeds a limit. It is then left out of `apply`."""

    def apply(self, owner: str, injections: Sequence[InjectionT]) -> list[InjectionState]:
        """Starts, renews, changes and ends this owner's injections so that they match `injections`.

        Returns the state of each injection on each pod. Called each second for as long as the owner wants any
        injection.
        """

    def active(self) -> list[InjectionState]:
        """Returns all owners' active injections as the kernel reports them, not as requested."""

    def tidy(self) -> None:
        """Adopts what an earlier agent left active, and cleans up injections that have expired.

        Called before any other method, and then each second.
        """

    def undo(self) -> None:
        """Ends all injections of all owners."""

    def close(self) -> None:
        """Releases the injector's resources; no method is called afterwards.

        Active injections expire with their leases.
        """


@runtime_checkable
class FindsLeftovers(Protocol):
    """An optional method of an injector, for `faultlab doctor --faults`."""

    def leftovers(self) -> Sequence[Leftover | SearchFailure]:
        """Searches the node itself for traces of faults that belong to no active injection.

        Changes nothing.
        """


def search_containers(
    finder: ContainerFinder, search: Callable[[Container], Iterable[str]]
) -> Iterator[Leftover | SearchFailure]:
    """Yields the leftovers that `search` describes in each running container, or why it failed there."""
    for container in finder.iter_running():
        try:
            yield from (Leftover(container.container_id, text) for text in search(container))
        except (ChaosError, OSError) as error:
            yield SearchFailure(container.container_id, str(error))


def search_networks(
    finder: ContainerFinder, host_inodes: Iterable[int], search: Callable[[NetworkNamespace], Iterable[str]]
) -> Iterator[Leftover | SearchFailure]:
    """Like `search_containers`, but searches each pod's network once, and never the node's own."""
    searched = set(host_inodes)

    def search_network(container: Container) -> Iterator[str]:
        with finder.open(container) as namespace:
            if namespace.inode not in searched:
                searched.add(namespace.inode)
                yield from search(namespace)

    return search_containers(finder, search_network)


@runtime_checkable
class KeepsResults(Protocol):
    """An optional method of an injector whose last measurements matter."""

    def ended(self) -> list[InjectionState]:
        """Returns the final states of injections that ended recently; see `InjectionsStatus.ended`."""


@runtime_checkable
class CountsPackets(Protocol):
    """An optional method of an injector that counts the packets it affects."""

    def counters(self, injection_id: str) -> Counters | None:
        """Returns the injection's packet counters, or None if this injector does not know the injection."""
