"""The figures that can be measured over a period, from the history or from the members' samples. Pure."""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from statistics import median_low
from typing import Final, NamedTuple

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.common import StatusSample
from faultlab.contract.run import RunEvent
from faultlab.history.operations import Operation, was_served
from faultlab.history.table import select_started_between
from faultlab.text import format_count
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge.steady.catalog import STEADY_CHECKS
from faultlab_operator.systems.checks import Check, Wording

SAMPLED_EVENT: Final = "StatusSampled"
"""The type of the event whose facts are a member's `MemberStatus.sample`."""


class Unmeasurable(Exception):
    """The run lacks the data for a figure."""


class Period(NamedTuple):
    """A stretch of the history's clock, with the operations and events of the whole run."""

    start_ns: int
    end_ns: int
    operations: Sequence[Operation]
    events: Sequence[RunEvent]

    def select_samples(self, field: str) -> list[tuple[RunEvent, dict[str, float]]]:
        """Returns the event and counters of each of the period's samples that have this field, oldest first.

        Raises Unmeasurable if there is none.
        """
        matching = [
            (event, sample.counters)
            for event, sample in with_facts(self.events, StatusSample)
            if self.start_ns <= (event.time_ns or 0) < self.end_ns and field in sample.counters
        ]
        if not matching:
            raise Unmeasurable(f"no member reported {field} in this period")
        return matching


class PeriodFigure(NamedTuple):
    """Decides a check by bounds on a figure of a period."""

    take: Callable[[Period], tuple[float, str]]
    """Returns the value and a clause that states it. Raises Unmeasurable."""
    sampled: bool = False
    """Whether the operator has to record the members' samples for it."""
    is_timed: bool = False
    """Whether a busy machine excuses a broken bound."""


def _measure_throughput(period: Period) -> tuple[float, str]:
    """Returns the rate per second of operations begun and served within the period, and a clause."""
    begun = select_started_between(period.operations, period.start_ns, period.end_ns)
    count = sum(was_served(op) and (op.completed or 0) < period.end_ns for op in begun)
    rate = count * NS_PER_S / (period.end_ns - period.start_ns)
    return rate, f"clients completed {rate:,.0f} operations/s"


def _measure_latency(period: Period) -> tuple[float, str]:
    """Returns the served operations' median latency in ms, from when each was due, and a clause.

    Raises Unmeasurable if none was served.
    """
    begun = select_started_between(period.operations, period.start_ns, period.end_ns)
    latencies = [(op.completed or 0) - op.due for op in begun if was_served(op)]
    if not latencies:
        raise Unmeasurable("no operation succeeded in this period")
    median_ms = median_low(latencies) / NS_PER_MS
    return median_ms, f"the median latency was {median_ms:,.1f} ms"


def _measure_error_rate(period: Period) -> tuple[float, str]:
    """Returns the share of the period's operations that were not served, and a clause about it.

    Raises Unmeasurable if none began.
    """
    served = Counter(
        map(was_served, select_started_between(period.operations, period.start_ns, period.end_ns))
    )
    if not served:
        raise Unmeasurable("no operation began in this period")
    errors = served[False]
    total = served.total()
    return (
        errors / total,
        f"clients got an error or no reply for {errors:,} of {format_count(total, 'operation')}",
    )


def _read_leader_samples(period: Period, field: str) -> list[int]:
    """Returns a field's values from the samples of the latest term, which ignores a deposed leader."""
    samples = period.select_samples(field)
    term = max(event.term or 0 for event, _ in samples)
    return [int(sample[field]) for event, sample in samples if (event.term or 0) == term]


def _measure_follower_lag(period: Period) -> tuple[float, str]:
    """Returns the slowest follower's lag in log entries at the leader's last sample, and a clause."""
    lags = _read_leader_samples(period, "lag")
    return lags[-1], f"the slowest follower's lag in log entries went from {lags[0]:,} to {lags[-1]:,}"


def _measure_voters(period: Period) -> tuple[float, str]:
    """Returns the number of voters at the leader's last sample, and a clause about its change."""
    voters = _read_leader_samples(period, "voters")
    if len(set(voters)) == 1:
        return voters[-1], f"the number of voters stayed at {voters[-1]}"
    return voters[-1], f"the number of voters went from {voters[0]} to {voters[-1]}"


def _measure_cost_per_write(period: Period, counter: str) -> tuple[float, str]:
    """Returns the sum of the members' costs per applied entry, and a phrase such as "3 members".

    A member's cost and entry count come from the same sample, so a sample's age causes no error.
    """
    by_member: dict[str | None, list[tuple[RunEvent, dict[str, float]]]] = {}
    for event, sample in period.select_samples(counter):
        by_member.setdefault(event.subject, []).append((event, sample))
    cost = 0.0
    for member, samples in by_member.items():
        (first_event, first) = samples[0]
        (last_event, last) = samples[-1]
        if first_event.incarnation != last_event.incarnation or last["applied"] <= first["applied"]:
            raise Unmeasurable(f"{member} restarted or applied no write in this period")
        cost += (last[counter] - first[counter]) / (last["applied"] - first["applied"])
    return cost, format_count(len(by_member), "member")


def _measure_bytes_per_write(period: Period) -> tuple[float, str]:
    """Returns the bytes that all members together exchanged per applied write, and a clause."""
    cost, members = _measure_cost_per_write(period, "peerBytes")
    return cost, f"{members} exchanged {cost:,.0f} bytes per write"


def _measure_cpu_per_write(period: Period) -> tuple[float, str]:
    """Returns the milliseconds of CPU that all members together used per applied write, and a clause."""
    cost, members = _measure_cost_per_write(period, "cpuMs")
    return cost, f"{members} used {cost:,.2f} ms of CPU per write"


_DECLARED: Final = (
    STEADY_CHECKS["throughput"].with_decider(PeriodFigure(_measure_throughput, is_timed=True)),
    STEADY_CHECKS["latencyMs"].with_decider(PeriodFigure(_measure_latency, is_timed=True)),
    STEADY_CHECKS["errorRate"].with_decider(PeriodFigure(_measure_error_rate)),
    Check(
        name="followerLag",
        question="How many entries did the slowest follower lack?",
        details="The bound is a number of log entries at the end of the period.",
        measures="the number of log entries that the slowest follower lacks at the end of the period",
        held="the followers' lag was within its bounds",
        violated="the followers' lag was out of bounds",
        depends_on_cpu=True,
        wording=Wording(
            "Entries that a follower lacked", "count", "the slowest follower's lag was {value} entries"
        ),
        by=PeriodFigure(_measure_follower_lag, sampled=True, is_timed=True),
    ),
    Check(
        name="voters",
        question="How many members had a vote?",
        details="The number at the end of the period counts.",
        measures="the number of voting members at the end of the period",
        held="the number of voters was within its bounds",
        violated="the number of voters was out of bounds",
        wording=Wording("Voters", "count", "the number of voters was {value}"),
        by=PeriodFigure(_measure_voters, sampled=True),
    ),
    Check(
        name="bytesPerWrite",
        question="How much traffic did a write cause?",
        details="The bound is the bytes between all members per log entry, with heartbeats and without "
        "framing or TCP.",
        measures="the number of bytes that members sent each other per log entry",
        held="traffic per write was within its bounds",
        violated="traffic per write was out of bounds",
        wording=Wording("Traffic per write", "bytes", "a write caused {value} of traffic"),
        by=PeriodFigure(_measure_bytes_per_write, sampled=True),
    ),
    Check(
        name="cpuMsPerWrite",
        question="How much CPU time did a write take?",
        details="The bound is the milliseconds of all members per log entry, with idle work and any reads.",
        measures="the members' CPU time per log entry, in milliseconds",
        held="CPU time per write was within its bounds",
        violated="CPU time per write was out of bounds",
        wording=Wording("CPU time per write", "ms", "a write took {value} of CPU time"),
        by=PeriodFigure(_measure_cpu_per_write, sampled=True),
    ),
)
FIGURES: Final[Mapping[str, Check[PeriodFigure]]] = {check.name: check for check in _DECLARED}
