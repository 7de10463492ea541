"""Measures which members of the system under load serve again after a fault.

A member serves if it reports that it is ready, its containers stay up, and it serves the operations that the
load sends it. Readiness alone is not enough: a pod without a probe is Ready whenever its process exists.
The time before the first fault shows what is normal, such as unready standbys and followers that refuse.
"""

from collections.abc import Collection, Mapping
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Final

import msgspec

from faultlab.contract.load import LoadStatus, MemberOutcomes
from faultlab.contract.member import MemberStatus
from faultlab.contract.run import MemberView
from faultlab_operator.common.controllers import Pod
from faultlab_operator.common.pod_problems import describe_instability, was_restarted
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.runs.record import replace_file
from faultlab_operator.scenario.environment import ObservedFault

BASELINE_FILE: Final = "serving-baseline.json"
MAX_FAILING_NS: Final = NS_PER_S
"""A member whose operations have all failed for longer than this has stopped serving."""
MAX_ERROR_KINDS: Final = 32
MAX_ERROR_WORDS: Final = 12


class _Baseline(msgspec.Struct):
    """How each member behaved before the first fault."""

    was_ready: dict[str, bool] = {}
    was_reachable: dict[str, bool] = {}
    refusals: dict[str, set[str]] = {}
    """The kinds of error of each member that refused most operations."""


class ServingMonitor:
    """Follows one run. Call `observe` at every step from the warm-up on.

    The baseline is kept at `baseline_path`, because a restarted operator cannot measure it again.
    """

    def __init__(self, baseline_path: Path | None = None) -> None:
        self._views: Mapping[str, MemberView] = {}
        self._outcomes: Mapping[str, MemberOutcomes] = {}
        self._is_load_idle = False
        self._baseline = _Baseline()
        self._baseline_path = baseline_path
        self._is_baseline_saved = False
        if baseline_path is not None:
            with suppress(OSError, msgspec.DecodeError):
                self._baseline = msgspec.json.decode(baseline_path.read_bytes(), type=_Baseline)
        self._healed_faults = 0
        self._healed_at: datetime | None = None
        self._healed_ns = 0
        """The latest heal on the load's clock."""

    def observe(
        self,
        views: Mapping[str, MemberView],
        load: LoadStatus | None,
        faults: Collection[ObservedFault],
        now: datetime,
    ) -> None:
        """Keeps the members' current views and the load's outcomes, and notes when a fault has healed.

        Until the first fault exists, also updates the baseline, which is then saved to disk once.
        """
        self._views = views
        if load is not None:
            self._outcomes = load.members
            self._is_load_idle = bool(load.ended) or load.phase == "stopped" or not load.users
        if not faults:
            self._record_baseline()
        elif self._baseline_path is not None and not self._is_baseline_saved:
            with suppress(OSError):
                replace_file(self._baseline_path, msgspec.json.encode(self._baseline))
                self._is_baseline_saved = True
        healed_faults = sum(fault.over for fault in faults)
        if healed_faults != self._healed_faults:
            self._healed_faults = healed_faults
            self._healed_at = now
            self._healed_ns = 0 if load is None else load.monotonic_ns

    def find_problems(self, pods: Mapping[str, Pod], now: datetime) -> dict[str, str]:
        """Returns why each member does not serve, by name.

        The result is empty until a fault has been healed. Members that were down before the faults are left
        out, and standbys need not be ready.
        """
        if self._healed_at is None:
            return {}
        standbys = {name for name in self._views if not self._baseline.was_ready.get(name, True)}
        promotions = sum(is_member_ready(self._views[name]) for name in standbys)
        problems: dict[str, str] = {}
        for name, view in self._views.items():
            if not self._baseline.was_reachable.get(name, True):
                continue  # It was down before the faults.
            if name in pods and (instability := describe_instability(pods[name], self._healed_at, now)):
                problems[name] = instability
            elif not view.reachable:
                problems[name] = "it does not answer"
            elif is_member_ready(view):
                if failure := self._describe_failure(name):
                    problems[name] = failure
            elif name in standbys:
                continue
            elif promotions:
                promotions -= 1  # It has swapped roles with a standby.
            else:
                problems[name] = "it is not ready"
        return problems

    def may_recover(self, member: str) -> bool:
        """Returns false if the member's operations failed, and the load will send it no more."""
        return not (self._is_load_idle and self._describe_failure(member))

    def is_restarting(self, member: str, pod: Pod | None, faults_began: datetime) -> bool:
        """Returns whether the member was killed or replaced, and is not ready yet."""
        if is_member_ready(self._views[member]):
            return False
        return pod is None or was_restarted(pod, faults_began)

    def _record_baseline(self) -> None:
        """Notes which members were ready or reachable before the first fault, and their usual refusals."""
        for name, view in self._views.items():
            self._baseline.was_ready[name] = self._baseline.was_ready.get(name, False) or is_member_ready(
                view
            )
            self._baseline.was_reachable[name] = (
                self._baseline.was_reachable.get(name, False) or view.reachable
            )
        for name, outcomes in self._outcomes.items():
            if outcomes.failed <= outcomes.served:
                self._baseline.refusals.pop(name, None)
            elif len(kinds := self._baseline.refusals.setdefault(name, set())) < MAX_ERROR_KINDS:
                kinds.add(_classify_error(outcomes.error))

    def _describe_failure(self, member: str) -> str:
        """Returns why the member does not serve the load since the heal, or an empty string if it does or is
        excused.
        """
        outcomes = self._outcomes.get(member)
        if outcomes is None or not outcomes.is_addressed or self._is_serving(outcomes):
            return ""
        if self._is_load_idle and outcomes.failed_ns <= self._healed_ns + MAX_FAILING_NS:
            return ""  # The load stopped too early to tell.
        if outcomes.failed_ns <= self._healed_ns:
            return "it has completed no operation since the heal"
        # A follower may refuse, but only if there is a leader that serves.
        is_refusal = any(
            _classify_error(outcomes.error) in kinds for kinds in self._baseline.refusals.values()
        )
        if is_refusal and any(self._is_serving(other) for other in self._outcomes.values()):
            return ""
        return f"its operations fail with {outcomes.error}"

    def _is_serving(self, outcomes: MemberOutcomes) -> bool:
        """Returns whether the member served after the heal, and no failure came much later than that."""
        return outcomes.served_ns > max(self._healed_ns, outcomes.failed_ns - MAX_FAILING_NS)


def build_server_view(pod: Pod) -> MemberView:
    """Returns the view of a member that reports no status, such as a broker. Its pod's readiness counts."""
    name = pod["metadata"]["name"]
    return MemberView(name, True, MemberStatus(system="server", member=name, ready=is_pod_ready(pod)))


def is_member_ready(view: MemberView) -> bool:
    """Returns whether the member is reachable and reports itself as ready."""
    return view.reachable and view.status is not None and view.status.ready


def _classify_error(error: str) -> str:
    """Returns an error's first words, without the addresses and numbers that change with the leader."""
    words = [word for word in error.split() if word.rstrip(":,.").replace("_", "").isalpha()]
    return " ".join(words[:MAX_ERROR_WORDS])
