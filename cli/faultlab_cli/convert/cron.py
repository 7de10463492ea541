"""Rewrites the schedule of a Chaos Mesh Schedule so that the lab reads the same times from it.

Chaos Mesh reads it with robfig/cron v3. The lab reads it with cronsim, which follows Debian's cron:

- In both, a day has to match only one of the two day fields, unless one of them is a star. For robfig/cron
  `*/2` is no star and `1,*` is one; for cronsim it is the other way round.
- The weekdays `1/2` end at Saturday in robfig/cron, and at Sunday (as 7) in cronsim.
- Only robfig/cron knows `?` and time zones, and it cuts the period of `@every` to whole seconds.
"""

import math
import re
from datetime import UTC, datetime, timedelta
from itertools import islice, pairwise, takewhile
from typing import Final

from cronsim import CronSim

from faultlab_cli.convert.draft import NoEquivalent, format_ms
from faultlab_cli.witness.claims import parse_seconds
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.rounds import compute_next_time

EVERY: Final = "@every "
_ZONE: Final = re.compile(r"(?:CRON_)?TZ=(\S*) +")
_UTC_NAMES: Final = ("", "UTC", "Etc/UTC", "GMT", "Etc/GMT", "Local")
_WHOLE_SECONDS: Final = re.compile(r"(\d{1,7}[hms])+")
_MAX_PERIOD_S: Final = 10**10
"""More than a Go duration can represent."""
_LEAP_YEAR: Final = datetime(2024, 1, 1, tzinfo=UTC)
_DATES_COMPARED: Final = 367
"""How many dates of a schedule are compared. So many dates cover more than a year."""


def translate(schedule: str) -> str:
    """Returns the lab's schedule for the same times as a Chaos Mesh schedule.

    Raises NoEquivalent for times outside UTC or a schedule that the lab would refuse, and CliError for a bad
    duration.
    """
    zone = _ZONE.match(schedule)
    if zone is not None:
        schedule = schedule[zone.end() :].strip()
    if schedule.startswith(EVERY):
        schedule = _truncate_to_seconds(schedule)
    elif zone is not None and zone[1] not in _UTC_NAMES:
        raise NoEquivalent(f"a fault's schedule has no time zone such as {zone[1]}: write its times in UTC")
    elif len(fields := schedule.split()) in (5, 6):
        schedule = _translate_fields(fields)
    try:
        compute_next_time(schedule, _LEAP_YEAR, _LEAP_YEAR)
    except Refusal as error:
        raise NoEquivalent(f"the lab would refuse the result: {error}") from error
    return schedule


def _truncate_to_seconds(schedule: str) -> str:
    """Cuts the period of an `@every` schedule to whole seconds, at least 1, as robfig/cron does."""
    period = schedule.removeprefix(EVERY).strip()
    exact_s = min(round(parse_seconds(period), 9), _MAX_PERIOD_S)
    if _WHOLE_SECONDS.fullmatch(period) and 1 <= exact_s < _MAX_PERIOD_S:
        return schedule
    return EVERY + format_ms(max(1, math.floor(exact_s)) * 1000)


def _translate_fields(fields: list[str]) -> str:
    """Rewrites the fields of a cron expression so that cronsim reads them as robfig/cron does."""
    *times, days, months, weekdays = map(_normalize_field, fields)
    weekdays = re.sub(r"(?<![\w-])(\w+)/", r"\1-6/", weekdays)
    if "*" not in (days, weekdays):
        days = days.replace("*", "1-31")
        weekdays = weekdays.replace("*", "0-6")
    return " ".join([*times, days, months, weekdays])


def _normalize_field(field: str) -> str:
    """Returns `*` for a field that robfig/cron takes as unrestricted, and otherwise its terms."""
    terms = [term.replace("?", "*") for term in field.split(",") if term]
    if any(re.fullmatch(r"\*(/0*1)?", term) for term in terms):
        return "*"
    return ",".join(terms) or field


def compute_interval_range_ms(schedule: str) -> tuple[float, float]:
    """Returns the shortest and the longest interval between the times of a translated schedule."""
    if schedule.startswith("@"):
        times = [compute_next_time(schedule, _LEAP_YEAR, _LEAP_YEAR)]
        for _ in range(1 if schedule.startswith(EVERY) else 13):  # Months differ in length.
            times.append(compute_next_time(schedule, times[-1], _LEAP_YEAR))
        intervals = [later - earlier for earlier, later in pairwise(times)]
    else:
        *clock, days, months, weekdays = schedule.split()
        start = _LEAP_YEAR - timedelta(seconds=1)
        daily = CronSim(" ".join([*clock, "* * *"]), start)
        times = list(takewhile(lambda time: time < _LEAP_YEAR + timedelta(days=1), daily))
        dates = islice(CronSim(f"0 0 {days} {months} {weekdays}", start), _DATES_COMPARED)
        intervals = [later - earlier for earlier, later in pairwise(times)]
        # From the last time of one date to the first time of the next.
        daily_span = times[-1] - times[0]
        intervals += [later - earlier - daily_span for earlier, later in pairwise(dates)]
    return min(intervals).total_seconds() * 1000, max(intervals).total_seconds() * 1000
