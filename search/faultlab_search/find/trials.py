"""Turns an experiment into a Scenario: its faults, and what is expected under them. Pure.

What only `find` needs is imported on first use, so that `try` starts quickly.

A screening run has one shape. Several under one load would save the start of each run, but a fixed timeline
cannot wait for a slow recovery, and lasting damage would spoil the rest of it. Recovery has one generous
bound and ends the wait early, so a circuit breaker may stay open for a while, and no verdict is overruled.
"""

import copy
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from faultlab.text import format_count
from faultlab_cli.cluster.kube import Document
from faultlab_operator.faults import FAULT_CHECKS, list_kinds_for_check
from faultlab_operator.judge.leaks.declaration import NO_LEAKS
from faultlab_operator.judge.steady.catalog import (
    AFTERMATH_CHECKS,
    OBSERVATION_S,
    RECOVERED,
    RESTARTS,
    WORK_RESUMES,
)
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.aftermath import DEFAULT_WAIT_S, MIN_STEADY_RATE
from faultlab_operator.runs.resource_usage import Resource
from faultlab_operator.systems.checks import Check
from faultlab_search.find.experiments import CLOCK_SKEW, NO_ERRORS, WRITTEN, Experiment, ShortPeriods
from faultlab_search.find.observations import Growth, Observation, Violation
from faultlab_search.find.results import Link
from faultlab_search.find.subject import Subject
from faultlab_search.find.timelines import START_S, Entry, get_length_s, select_entries

RECOVERY_S: Final = 35
"""The bound on recovery. Circuit breakers often stay open for 30 s."""
PROMPT_RECOVERY_S: Final = 10
"""The bound for a service that has recovered from the fault at once, or whose user expects it to."""
SHORT_FAULT_S: Final = 4
FULL_PERIODS_S: Final = 10
"""The default warm-up and settling of a Scenario together."""
IDLE_PERIOD_S: Final = 2
SPIKE_FACTOR: Final = 3
WANTED_REQUESTS_PER_S: Final = 20
MAX_CHOSEN_USERS: Final = 50
MAX_CPU_SHARE: Final = 0.4
"""A system that takes more of its machine without any fault lacks the room to work off a backlog."""
LEAK_ROUNDS: Final = 3
MAX_EXPECTATIONS: Final = 16
"""The limit of a Scenario's `expect`."""
MAX_OWN_EXPECTATIONS: Final = 8
"""The number of the user's expectations that leaves room for the default expectations."""
TIMEOUT_SLACK_S: Final = 60
POD_REPLACEMENT_S: Final = 10
"""What a replacement of pods usually takes. Its fault's duration is only the longest wait."""
_RECONNECT_EVERY: Final = "2s"
"""Several times within a fault, so that old connections hide no outage."""


@dataclass(frozen=True)
class Trial:
    """The part of a Scenario that `find` chooses for one run."""

    title: str
    timeline: Sequence[Entry]
    expect: Sequence[Document]
    """All expectations but the bound on recovery."""
    seed: int
    recovery_s: float | None = None
    reconnects: bool = False
    wait_s: float = 0
    """The longest time that the run may have to wait for pods to be replaced."""
    blocks_all_clients: bool = False
    own_bounds: frozenset[tuple[str, str | None]] = frozenset()
    """The check of each of the user's expectations, with its endpoint or component."""
    users: int | None = None
    """The number of users, if `find` has chosen it."""
    has_spike: bool = False
    short_periods: ShortPeriods | None = None
    """None for an ordinary Scenario with full periods."""
    audit_timeout_s: int = 0
    """How long the audits may wait for unfinished work, if `find` has chosen that."""
    settle_s: int = 0
    """The least settling, which makes a run without faults as long as one with them."""

    @property
    def puts_off_jobs(self) -> bool:
        """Whether a clock jumps by more than a skew, whose few seconds an audit simply waits out."""
        return any(entry["fault"]["spec"].get("jump", CLOCK_SKEW) != CLOCK_SKEW for entry in self.timeline)

    def is_own(self, violation: Violation) -> bool:
        """Returns whether the violation is of an expectation that the user wrote."""
        return (violation.check, violation.part) in self.own_bounds

    def may_stay_open(self, check: str, part: str | None) -> bool:
        """Returns whether `find` added the check by itself, and a load that hangs can starve it."""
        if (check, part) in self.own_bounds:
            return False
        entries = [entry for entry in self.expect if (entry["check"], _get_part(entry)) == (check, part)]
        return check in FAULT_CHECKS or any(entry.get("during") == "fault" for entry in entries)

    def estimate_s(self, control_s: float) -> float:
        """Returns how long the run is likely to take, if one without faults takes `control_s`."""
        timed = [entry for entry in self.timeline if entry["fault"]["kind"] != "PodFault"]
        faults_s = get_length_s(timed) + POD_REPLACEMENT_S * (len(self.timeline) - len(timed))
        if self.short_periods:
            warm_up_s, settle_s, skips_idle_period = self.short_periods
            overhead_s = control_s - FULL_PERIODS_S - (IDLE_PERIOD_S if skips_idle_period else 0)
            return max(overhead_s, 0) + warm_up_s + settle_s + faults_s
        return control_s + faults_s + (self.recovery_s or 0) + self.audit_timeout_s + self.settle_s

    def write_into(self, scenario: Document, name: str, control_s: float | None) -> Document:
        """Returns a copy of the Scenario with this name and with the trial's fields.

        `control_s` is the length of a run without faults. The timeout follows from it, because a run waits
        that long for a member that never comes back.
        """
        document = copy.deepcopy(scenario)
        document["metadata"]["name"] = name
        expect = [dict(entry) for entry in self.expect if _has_needed_fault(entry, self.timeline)]
        longest_s = self.recovery_s or 0
        for entry in expect:
            if entry["check"] in AFTERMATH_CHECKS:
                # The time that a recovery gets for a pod's start or back-off is added here too.
                wait_s = DEFAULT_WAIT_S + max(0, (self.recovery_s or 0) - RECOVERY_S)
                longest_s = max(longest_s, Duration(entry.setdefault("drainTimeout", f"{wait_s:g}s")).seconds)
        if self.recovery_s is not None:
            expect.append({"check": RECOVERED, "atMost": f"{self.recovery_s:g}s"})
        chosen = {
            "title": self.title[:200],
            "timeline": list(self.timeline),
            "expect": expect,
            "seed": self.seed,
        }
        # The chosen fields come first, so that a reader of the file sees them.
        spec = document["spec"] = {**chosen, **document["spec"], **chosen, "cleanup": "always"}
        if self.blocks_all_clients:
            from faultlab_operator.scenario.resource import MIN_OPERATIONS_PER_FAULT

            spec.setdefault("minimumOperationsPerFault", MIN_OPERATIONS_PER_FAULT)
        if self.audit_timeout_s:
            spec.setdefault("auditTimeout", f"{self.audit_timeout_s}s")
        if self.reconnects:
            spec["load"].setdefault("reconnectEvery", _RECONNECT_EVERY)
        if self.users is not None:
            spec["load"]["users"] = self.users
        if self.has_spike:
            spike = {"times": SPIKE_FACTOR, "duration": self.timeline[0]["fault"]["spec"]["duration"]}
            spec["load"]["shape"] = {
                "steps": [{"times": 1, "duration": f"{START_S:g}s"}, spike, {"times": 1}]
            }
        if self.short_periods:
            spec.setdefault("warmUp", {}).setdefault("duration", f"{self.short_periods.warm_up_s}s")
            if self.short_periods.skips_idle_period:
                spec["warmUp"].setdefault("skipIdlePeriod", True)
            spec.setdefault("endWhenRecovered", True)
        if settle_s := (self.short_periods.settle_s if self.short_periods else self.settle_s):
            spec["settle"] = f"{max(settle_s, Duration(spec.get('settle', '0s')).seconds):g}s"
        if control_s is not None:
            planned_s = get_length_s(self.timeline) + self.wait_s + longest_s + self.settle_s + OBSERVATION_S
            spec["timeout"] = f"{math.ceil(1.5 * control_s + planned_s + TIMEOUT_SLACK_S)}s"
        return document

    def update_link_rates(self, rates: Mapping[Link, float]) -> Trial:
        """Returns the trial with these rates in the baseline of `workResumes`, less the links that are idle.

        A cache that warms up needs its link a little less in each run, whereas work stops from one run to
        the next.
        """
        expect = copy.deepcopy(list(self.expect))
        for entry in expect:
            for link in list(entry.get("baseline", ())):
                if (rate := rates.get(Link(link["caller"], link["callee"]))) is None:
                    continue
                link["messagesPerSecond"] = rate
                if rate < MIN_STEADY_RATE:
                    entry["baseline"].remove(link)
        return replace(self, expect=expect)

    def select_faults(self, kept: Sequence[int]) -> Trial:
        """Returns the trial with only these entries of its timeline, and without the bounds on the others."""
        expect = []
        for entry in self.expect:
            named = _find_bounded_faults(entry)
            if all(index in kept for index in named.values()):
                expect.append(
                    entry | {field: f"timeline.{kept.index(index)}" for field, index in named.items()}
                )
        timeline = select_entries(self.timeline, kept)
        kinds = " and ".join(dict.fromkeys(entry["fault"]["kind"] for entry in timeline))
        title = f"{self.title}, reduced to {format_count(len(kept), 'fault')} ({kinds})"
        return replace(self, title=title, timeline=timeline, expect=expect)

    def keep_only(self, violation: Violation, violations: Sequence[Violation]) -> Trial:
        """Returns the trial without the other default bounds that its run broke, or that a load can starve.

        The reproducer then passes once its own cause is repaired, and the user's bounds hold.
        """
        others = {(other.check, other.part) for other in violations if not other.is_proof}
        bounds = [(entry["check"], _get_part(entry)) for entry in self.expect]
        others.update(bound for bound in bounds if self.may_stay_open(*bound))
        others -= self.own_bounds
        others.discard((violation.check, violation.part))
        if violation.is_unsettled or violation.check in AFTERMATH_CHECKS:  # These are signs of one cause.
            others = {bound for bound in others if bound[0] not in AFTERMATH_CHECKS}
        expect = [entry for entry in self.expect if (entry["check"], _get_part(entry)) not in others]
        return replace(
            self, expect=expect, recovery_s=None if (RECOVERED, None) in others else self.recovery_s
        )


def _get_part(entry: Document) -> str | None:
    """Returns the endpoint or component to which an expectation is limited, if any."""
    return entry.get("endpoint") or entry.get("of")


def _has_needed_fault(entry: Document, timeline: Sequence[Entry]) -> bool:
    """Returns False if the expectation's check needs a kind of fault that the timeline lacks."""
    if entry["check"] not in FAULT_CHECKS:
        return True
    return any(planned["fault"]["kind"] in list_kinds_for_check(entry["check"]) for planned in timeline)


class TrialBuilder:
    """Combines the user's expectations with those that hold for any system."""

    def __init__(self, subject: Subject) -> None:
        self._subject = subject
        spec = subject.source.spec
        self.users: int | None = None
        """The number of users, if the search has chosen it."""
        self.failover_s: float | None = None
        """The longest time that the store was seen to need for replacing a leader that was cut off."""
        self._own: list[Document] = []
        self._of_own_timeline: list[Document] = []
        """The user's bounds on single faults of the Scenario's timeline."""
        self.notes: list[str] = []
        """A sentence for each kind of expectation that is left out."""
        self.dropped_checks: dict[str, str] = {}
        """See `Results.dropped_checks`."""
        self.own_recovery_s: float | None = None
        self.control: Observation | None = None
        """The run without faults, once it has passed."""
        self._own_bounds = frozenset((entry["check"], _get_part(entry)) for entry in spec.get("expect") or ())
        for entry in spec.get("expect") or ():
            if not _get_check(entry).suits_any_fault:
                self.notes.append(f"{entry['check']} is not checked, because it depends on the fault.")
            elif _find_bounded_faults(entry):
                self._of_own_timeline.append(entry)
            elif entry["check"] == RECOVERED and "endpoint" not in entry:
                self.own_recovery_s = Duration(entry["atMost"]).seconds
            else:
                self._own.append(entry)
        if self._of_own_timeline:
            self.notes.append("The bounds on single faults apply only to the scenario's own timeline.")
        if not any(_is_safety_check(entry["check"]) for entry in self._own):
            self._own = [*({"check": check} for check in subject.list_data_checks()), *self._own]
        if len(self._own) + len(self._of_own_timeline) > MAX_OWN_EXPECTATIONS:
            self.dropped_checks["some expectations"] = (
                f"a Scenario has at most {MAX_EXPECTATIONS}: write at most {MAX_OWN_EXPECTATIONS} of your own"
            )

    def build_control(self, title: str, seed: int) -> Trial:
        """Returns the trial without faults."""
        own = [entry for entry in self._own if not _needs_faults(entry)]
        defaults = [*self._bound_restarts(0), *self._subject.expect_without_faults(self.control)]
        return Trial(title, [], _merge(own, defaults), seed, own_bounds=self._own_bounds, users=self.users)

    def build_baseline(self, full: Trial, failed: Observation) -> Trial:
        """Returns a trial without faults that lasts as long as the full one, and as its failed run."""
        control = self.build_control("Watch the system for longer, without faults", full.seed)
        lasting = [entry for entry in full.expect if _get_check(entry).compares_with_start]
        length_s = max(failed.load_s, full.estimate_s(OBSERVATION_S) - full.audit_timeout_s)
        return replace(
            control,
            expect=_merge(lasting, control.expect),
            reconnects=full.reconnects,
            audit_timeout_s=full.audit_timeout_s,
            settle_s=math.ceil(length_s),
        )

    def _bound_restarts(self, allowed: int | None) -> list[Document]:
        """Returns the bound on restarts, unless any number is allowed or no load could watch them."""
        if allowed is None or not self._subject.has_load:
            return []
        return [{"check": RESTARTS, "atMost": str(allowed)}]

    def build(self, experiment: Experiment, seed: int, independent_endpoints: Sequence[str] = ()) -> Trial:
        """Returns the trial of an experiment, under which the `independent_endpoints` must go on working."""
        subject = self._subject
        if experiment.shape is WRITTEN:
            own = [*self._own, *self._of_own_timeline]
        else:
            own = [entry for entry in self._own if entry["check"] != "failover" or experiment.deposes_leader]
        defaults = [
            *self._bound_restarts(experiment.restarts),
            *experiment.bounds,
            *subject.expect_under(experiment, self.control, independent_endpoints),
        ]
        recovery_s = self.own_recovery_s
        return Trial(
            experiment.title,
            experiment.timeline,
            _merge(own, defaults),
            seed,
            recovery_s=subject.bound_recovery_s(experiment, own) if recovery_s is None else recovery_s,
            reconnects=subject.needs_reconnects(experiment),
            wait_s=experiment.wait_s,
            blocks_all_clients=subject.blocks_all_clients(experiment, self.control),
            own_bounds=self._own_bounds,
            users=self.users,
            has_spike=experiment.shape.has_spike,
        )

    def shorten(self, trial: Trial, experiment: Experiment, control: Observation | None) -> Trial:
        """Returns the trial for screening, whose periods are only as long as their evidence needs."""
        screening = self._subject.plan_screening(experiment, trial.expect, control, self.failover_s)
        if screening is None or experiment.shape is WRITTEN:
            return trial
        fault_s, periods = screening
        # A bound of the user's on the time of the fault would mean something else for a shorter fault.
        has_own_bound = any(entry.get("during") == "fault" for entry in self._own)
        # To show that no request fails takes more requests than a short fault may meet.
        if experiment.build_shorter and not (has_own_bound or NO_ERRORS in trial.expect):
            trial = replace(trial, timeline=experiment.build_shorter(max(SHORT_FAULT_S, round(fault_s, 1))))
        return replace(trial, short_periods=periods)

    def choose_users(self, control: Observation) -> int | None:
        """Returns a number of users that suits the run without faults better, or None.

        It is larger if the run had too few requests, and smaller if a generated load was needlessly heavy.
        """
        is_too_light = 0 < control.per_second < 0.8 * WANTED_REQUESTS_PER_S
        is_too_heavy = (
            self._subject.has_generated_load
            and control.cpu_share > MAX_CPU_SHARE
            and control.per_second > 1.5 * WANTED_REQUESTS_PER_S
        )
        if self.users or control.is_shaped or not (is_too_light or is_too_heavy):
            return None
        users = self.count_users() * WANTED_REQUESTS_PER_S / control.per_second
        return min(MAX_CHOSEN_USERS, math.ceil(users))

    def count_users(self) -> int:
        """Returns the number of users in the trials that are built now."""
        from faultlab_operator.loads.resource import LoadTestSpec

        return self.users or int(self._subject.load.get("users", LoadTestSpec.model_fields["users"].default))


def build_leak_trial(trial: Trial, growths: Sequence[Growth]) -> Trial:
    """Returns a trial that repeats the fault, and allows twice what grew under one.

    A pool that has grown to its size passes. A leak that grows each time does not.
    """
    (entry,) = copy.deepcopy(list(trial.timeline))
    entry["fault"]["spec"]["repeat"] = {"times": LEAK_ROUNDS, "gap": "3s"}
    tolerances: dict[str, Document] = {}
    for growth in sorted(growths, key=lambda growth: growth.amount):
        allowed = (LEAK_ROUNDS - 1) * growth.amount
        value = f"{math.ceil(allowed / 2**20)}Mi" if growth.resource is Resource.MEMORY else allowed
        tolerances.setdefault(growth.workload, {})[growth.resource.value] = value
    expect = [
        {"check": NO_LEAKS.name, "of": workload[:63], "tolerance": tolerance}
        for workload, tolerance in tolerances.items()
    ]
    title = f"{trial.title}, {LEAK_ROUNDS} times"
    return replace(
        trial,
        title=title,
        timeline=[entry],
        expect=expect[:MAX_EXPECTATIONS],
        recovery_s=None,
        short_periods=None,
    )


def _get_check(entry: Document) -> Check[Any]:
    """Returns the declaration of an expectation's check."""
    from faultlab_operator.judge.check_registry import get_declaration

    return get_declaration(entry["check"])


def _is_safety_check(name: str) -> bool:
    """Returns whether the check is about the data, rather than about time or errors."""
    from faultlab_operator.judge.checks.general import CHECKS
    from faultlab_operator.judge.invariants import INVARIANTS

    return name in INVARIANTS or (name in CHECKS and CHECKS[name].by.safety)


def _find_bounded_faults(entry: Document) -> dict[str, int]:
    """Returns the index of each single fault that an expectation names, by the field that names it."""
    periods = {field: entry.get(field, "") for field in ("during", "relativeTo")}
    return {
        field: int(period.removeprefix("timeline."))
        for field, period in periods.items()
        if period.startswith("timeline.")
    }


def _needs_faults(entry: Document) -> bool:
    """Returns whether an expectation cannot be decided in a run without faults."""
    periods = {entry.get("during"), entry.get("relativeTo")}
    return bool(periods & {"fault", "after"}) or _get_check(entry).needs_faults


def _merge(own: Sequence[Document], defaults: Sequence[Document]) -> list[Document]:
    """Returns the user's expectations and the defaults that these do not replace, with room for one more."""
    replaced = [(entry["check"], entry.get("during"), _get_part(entry)) for entry in own]
    kept = [
        entry for entry in defaults if (entry["check"], entry.get("during"), _get_part(entry)) not in replaced
    ]
    # The user's `workResumes` changes the wait, and still needs the baseline.
    work = next((entry for entry in defaults if entry["check"] == WORK_RESUMES.name), {})
    own = [work | entry if entry["check"] == WORK_RESUMES.name else entry for entry in own]
    return [*own, *kept][: MAX_EXPECTATIONS - 1]
