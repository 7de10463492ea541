"""Formats names, times and quantities, so that every view writes them alike."""

from collections.abc import Iterable, Mapping, Sequence
from math import ceil
from typing import assert_never

from faultlab.contract.summary import Unit
from faultlab.text import join_names, pluralize
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S


def join_names_with_was(subjects: Sequence[str]) -> str:
    """Joins the names and adds the matching verb: `demo-0 was`, `demo-0 and demo-1 were`."""
    return f"{join_names(subjects)} {pluralize(len(subjects), 'was', 'were')}"


def label_with_containers(pods: Iterable[str], containers: Mapping[str, str]) -> list[str]:
    """Returns `cache-0 (container redis)` for each pod in `containers`, and the plain name for the others."""
    return [f"{pod} (container {containers[pod]})" if pod in containers else pod for pod in pods]


def format_times(count: int) -> str:
    """Formats how often something happened: `once`, `3 times`."""
    return "once" if count == 1 else f"{count:,} times"


def describe_failpoint(name: str, nth: int = 1) -> str:
    """Describes a fault's trigger: `at the 20th "prepared" step`."""
    if (name, nth) == ("beforeWrite", 1):
        return "just before a write"
    suffix = "th" if nth % 100 in (11, 12, 13) else {1: "st", 2: "nd", 3: "rd"}.get(nth % 10, "th")
    return f'at the {nth}{suffix} "{name}" step' if nth > 1 else f'at the "{name}" step'


def format_history_time(time_ns: int) -> str:
    """Formats a time on the history's clock: `12.3 s`."""
    return f"{time_ns / NS_PER_S:.1f} s"


def format_duration(length_ns: int) -> str:
    """Formats a duration in milliseconds below one second, and otherwise in seconds: `250 ms`, `1.5 s`."""
    return f"{length_ns / NS_PER_MS:.0f} ms" if length_ns < NS_PER_S else f"{length_ns / NS_PER_S:.1f} s"


def format_milliseconds(length_ms: float) -> str:
    """Formats a duration always in milliseconds, for values in a column: `0.4 ms`, `96 ms`, `1,070 ms`."""
    return f"{length_ms:.1f} ms" if 0 < length_ms < 9.95 else f"{length_ms:,.0f} ms"


def format_failover(exact_ms: float | None, at_most_ms: float | None) -> str | None:
    """Formats a failover for a column: `812 ms`, or `≤813 ms` for an upper bound. None without either."""
    if exact_ms is not None:
        return format_milliseconds(exact_ms)
    return None if at_most_ms is None else f"≤{format_milliseconds(ceil(at_most_ms))}"


def format_progress(elapsed_ms: int, expected_ms: int | None) -> str:
    """Formats the elapsed time and its estimate: `12 s of about 40 s`. An exceeded estimate is not shown."""
    elapsed = f"{elapsed_ms / 1000:.0f} s"
    if not expected_ms:
        return elapsed
    if elapsed_ms > expected_ms:
        return f"{elapsed}, taking longer"
    return f"{elapsed} of about {expected_ms / 1000:.0f} s"


def format_number(value: float) -> str:
    """Formats a number without decimals and with thousands separators: `1,200`."""
    return f"{value:,.0f}"


def format_dollars(amount: float) -> str:
    """Formats an amount of money: `$1,808`, `$12.50`, `-$30`."""
    digits = f"{abs(amount):,.2f}".removesuffix(".00")
    return f"-${digits}" if amount < 0 else f"${digits}"


def format_percent(share: float) -> str:
    """Formats 0.125 as `12.5%`. A share between 0 and 1 is never rounded to `0%` or `100%`."""
    if 0 < share < 1:
        share = min(max(share, 0.001), 0.999)
    return f"{share:.1%}".replace(".0%", "%")


def format_bytes(count: float) -> str:
    """Formats a number of bytes: `512 B`, `1.5 KiB`, `120 MiB`."""
    unit = "B"
    for larger in ("KiB", "MiB", "GiB", "TiB"):
        if round(count) < 1024:
            break
        count = count / 1024
        unit = larger
    return f"{count:.1f} {unit}" if unit != "B" and count < 9.95 else f"{count:,.0f} {unit}"


def format_quantity(value: float, unit: Unit) -> str:
    """Formats the value of a `Figure` or a `Damage` in its unit: `68`, `6.1 s`, `$608`, `34%`, `7.6/s`."""
    match unit:
        case "count":
            return f"{value:,.1f}".removesuffix(".0")  # A mean of counts may be a fraction.
        case "ms":
            return format_milliseconds(value) if round(value) < 1000 else f"{value / 1000:,.1f} s"
        case "dollars":
            return format_dollars(value)
        case "share":
            return format_percent(value)
        case "perSecond":
            return f"{value:.1f}/s" if 0 < value < 99.95 else f"{value:,.0f}/s"
        case "bytes":
            return format_bytes(value)
        case _:
            assert_never(unit)


def format_term_suffix(term: int | None, prefix: str = " in ") -> str:
    """Returns ` in term 4`, or an empty string if the system has no terms."""
    return "" if term is None else f"{prefix}term {term}"


def abridge(statements: Sequence[str]) -> str:
    """Returns the first line of the first statement and how many others there are, as a condition's message.

    The result is empty without statements.
    """
    first = statements[0].partition("\n")[0].rstrip(": ") if statements else ""
    return f"{first} (and {len(statements) - 1} more)" if len(statements) > 1 else first
