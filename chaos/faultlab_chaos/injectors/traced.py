"""The base of injectors whose fault is one effect of the container's tracer."""

import time
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

import msgspec

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.agent.limits import check_count, check_pod
from faultlab_chaos.contract.wire import (
    MAX_DAMAGE,
    MAX_UNFOLLOWED,
    InjectionState,
    PodRef,
    TracedInjection,
    Trigger,
)
from faultlab_chaos.errors import ChaosError, ContainerNotFound, RequestRefused
from faultlab_chaos.tracing.attachments import Attacher, Attachment, Report, describe_stray_tracer

MAX_PODS: Final = 16
MAX_FAILPOINT_LENGTH: Final = 63
KEEP_RESULTS_S: Final = 30.0
"""How long the measurements of an injection are kept after its end."""

EffectRequest = tuple[str, Mapping[str, object]]
"""A name in `tracing.effects.table` and its settings."""


def container_only(pod: PodRef) -> PodRef:
    """Returns a reference that matches only the container, never the pod's sandbox."""
    return msgspec.structs.replace(pod, uid="")


def check_trigger(trigger: Trigger | None) -> None:
    """Raises RequestRefused if the trigger's failpoint name or count is invalid."""
    if trigger is not None and (trigger.nth < 1 or not 0 < len(trigger.moment) <= MAX_FAILPOINT_LENGTH):
        raise RequestRefused(
            f"a trigger needs a failpoint name of 1 to {MAX_FAILPOINT_LENGTH} characters "
            "and an nth of 1 or more"
        )


def get_pending_trigger(trigger: Trigger | None, pod: PodRef) -> Trigger | None:
    """Returns the trigger, or None if there is none or the pod has already reached it."""
    return None if trigger is None or pod.name in trigger.reached else trigger


@dataclass
class _Target:
    """One injection on one pod, across all restarts of its container."""

    pod: PodRef
    until: float = 0.0
    ended: bool = False
    attachment: Attachment | None = None
    container: Container | None = None
    effect: str = ""
    error: str = ""
    earlier: Report = field(default_factory=lambda: Report("its container is not running"))
    """The combined report of the attachments that have ended."""
    series: int = field(default_factory=lambda: time.time_ns() // 1_000_000)

    @property
    def total(self) -> Report:
        """The combined report of all attachments, including the current one."""
        if self.attachment is None:
            return self.earlier
        earlier = self.earlier
        current = self.attachment.report
        counters = Counter(earlier.counters)
        counters.update(current.counters)
        return Report(
            earlier.problem and current.problem,
            earlier.reached_unix_ns or current.reached_unix_ns,
            dict(counters),
            (earlier.damage + current.damage)[:MAX_DAMAGE],
            unfollowed=list(dict.fromkeys(earlier.unfollowed + current.unfollowed))[:MAX_UNFOLLOWED],
        )

    def release(self) -> None:
        """Ends the tracer's effect, if there is one, and keeps the effect's results in `earlier`."""
        if self.attachment is not None:
            self.attachment.end()
            self.earlier = self.total
            self.attachment = None


class TracedInjector[InjectionT: TracedInjection]:
    """The base of injectors that use a tracer.

    Implements `Injector`; a subclass checks its requests and chooses the effect.
    """

    def __init__(self, finder: ContainerFinder, timeout_s: float | None = None) -> None:
        """`timeout_s` replaces the short timeouts that keep other faults' leases from running out."""
        self._finder = finder
        self._attacher = Attacher(timeout_s)
        self._targets: dict[tuple[str, str, str], _Target] = {}
        """The targets by owner, injection id and pod name."""

    def effect(
        self, injection: InjectionT, pod: PodRef, container: Container, earlier: Report, /
    ) -> EffectRequest:
        """Returns the name and settings of the tracer effect for one pod. Raises ChaosError.

        `earlier` reports what the injection has done to the pod so far.
        """
        raise NotImplementedError

    def probe(self, injection: InjectionT, container: Container) -> None:
        """Optionally provokes the container into showing an effect that has not been measured yet."""

    def list_containers_with(self, effect: str) -> list[Container]:
        """Returns the containers in which this effect is active or armed."""
        return [
            target.attachment.container
            for target in self._targets.values()
            if target.attachment and target.effect == effect
        ]

    def check(self, injection: InjectionT) -> None:
        """Raises RequestRefused for too many pods, an invalid pod or an invalid trigger."""
        check_count(f"pods of {injection.id}", len(injection.pods), MAX_PODS)
        check_trigger(injection.trigger)
        for pod in injection.pods:
            check_pod(pod)

    def apply(self, owner: str, injections: Sequence[InjectionT]) -> list[InjectionState]:
        """Starts or renews the effect on each requested pod, and ends the owner's other effects and all
        expired ones. Returns a state for each pod, with the reason if it failed.
        """
        wanted: dict[tuple[str, str, str], tuple[InjectionT, PodRef]] = {}
        for injection in injections:
            for pod in injection.pods:
                wanted[owner, injection.id, pod.name] = (injection, pod)
        for key, target in self._targets.items():
            if key[0] == owner and key not in wanted:
                target.until = min(target.until, time.monotonic())
        self._release_expired()
        found = self._finder.find({container_only(pod) for _, pod in wanted.values()})
        states: list[InjectionState] = []
        for key, (injection, pod) in wanted.items():
            if key not in self._targets or self._targets[key].ended:  # The next round has the same id.
                self._targets[key] = _Target(pod)
            target = self._targets[key]
            target.pod = pod
            target.until = time.monotonic() + injection.lease_ms / 1000
            error = target.error = self._maintain(injection, target, found[container_only(pod)])
            states.append(InjectionState(injection.id, owner, pod, not error, error, injection.lease_ms))
        return states

    def active(self) -> list[InjectionState]:
        """Returns the states of unexpired injections.

        Each counts as applied once its effect has been measured.
        """
        now = time.monotonic()
        states: list[InjectionState] = []
        for key, target in self._targets.items():
            if target.until > now:
                is_tracer_lost = (
                    target.attachment is not None
                    and target.attachment.ended
                    and not target.attachment.report.ended
                )
                problem = target.error or (
                    "its tracer was killed" if is_tracer_lost else target.total.problem
                )
                states.append(_make_state(key, target, problem, int((target.until - now) * 1000)))
        return states

    def ended(self) -> list[InjectionState]:
        """Releases the targets whose leases have expired, and returns the states of all ended targets."""
        self._release_expired()
        return [
            _make_state(key, target, describe_stray_tracer(target.container) if target.container else "", 0)
            for key, target in self._targets.items()
            if target.ended
        ]

    def tidy(self) -> None:
        """Releases expired targets, forgets old results, and starts a spare worker."""
        self._release_expired()
        oldest = time.monotonic() - KEEP_RESULTS_S
        self._targets = {key: target for key, target in self._targets.items() if target.until > oldest}
        self._attacher.prestart()

    def undo(self) -> None:
        """Ends the injections of every owner."""
        for owner in {key[0] for key in self._targets}:
            self.apply(owner, [])

    def close(self) -> None:
        """Ends all injections, and closes the tracing workers."""
        self.undo()
        self._attacher.close()

    def _release_expired(self) -> None:
        """Ends the effect of each target whose lease has expired, and marks the target as ended."""
        for target in self._targets.values():
            if target.until <= time.monotonic():
                target.release()
                target.ended = True

    def _maintain(
        self, injection: InjectionT, target: _Target, container: Container | ContainerNotFound
    ) -> str:
        """Renews the effect's tracer, or attaches a new tracer if there is none or the container has changed.
        Calls `probe` while the effect is unconfirmed.

        Returns the reason for a failure, or an empty string on success. A missing container is no failure
        once the effect has been attached.
        """
        if isinstance(container, ContainerNotFound):
            # The fault itself may have crashed the container. The attachment ends once its worker has handled
            # the exit.
            return "" if target.container else str(container)
        if target.attachment is not None and (
            target.attachment.ended or target.attachment.container != container
        ):
            target.release()
        if target.attachment is None:
            trigger = (
                None if target.earlier.reached_unix_ns else get_pending_trigger(injection.trigger, target.pod)
            )
            try:
                name, settings = self.effect(injection, target.pod, container, target.earlier)
                target.attachment = self._attacher.attach(
                    container, injection.lease_ms, name, settings, trigger
                )
            except ChaosError as error:
                return str(error)
            target.container = container
            target.effect = name
        else:
            target.attachment.renew(injection.lease_ms)
        if target.total.problem:
            self.probe(injection, container)
        return ""


def _make_state(key: tuple[str, str, str], target: _Target, problem: str, lease_ms: int) -> InjectionState:
    """Builds a target's state with its totals across restarts; applied if `problem` is empty."""
    owner, injection, _ = key
    total = target.total
    return InjectionState(
        injection,
        owner,
        target.pod,
        not problem,
        problem,
        lease_ms,
        total.reached_unix_ns,
        counters=total.counters,
        series=target.series,
        damage=tuple(total.damage),
        unfollowed=tuple(total.unfollowed),
    )
