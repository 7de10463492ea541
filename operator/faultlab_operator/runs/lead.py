"""`lead.json`: what the summaries of a run quote from its diagnostics, and how they word it."""

from collections.abc import Collection
from pathlib import Path
from typing import Final, Literal, NamedTuple

import msgspec

from faultlab.contract.labels import DIAGNOSTICS
from faultlab.contract.run import VerdictDocument
from faultlab.text import format_count
from faultlab_operator.common.formatting import format_times
from faultlab_operator.runs.decoding import decode_stored
from faultlab_operator.runs.diagnostics import LEAD_FILE, ErrorResponse, Termination, WithheldReason
from faultlab_operator.runs.record import replace_file

MAX_QUOTE_LENGTH: Final = 300
MAX_RARE_COUNT: Final = 2

Timing = Literal["withFault", "inTarget", "withLoad", "persists", "beforeExit"]

_TIMINGS: Final[dict[Timing, str]] = {
    "withFault": "new since the fault",
    "inTarget": "since the fault hit this workload",
    "withLoad": "under load",
    "persists": "still after the heal",
    "beforeExit": "before it exited",
}
_WITHHELD: Final[dict[WithheldReason, str]] = {
    "disabled": "the Scenario's spec.diagnostics turns them off",
    "noConsent": f"pods that the Scenario did not create need the namespace label {DIAGNOSTICS}=enabled",
    "forbidden": "the operator may not get pods/log",
    "unavailable": "they could not be fetched",
    "limit": "the run has too many containers",
    "secretUnreadable": "they cannot be masked, because a Secret of the pod or load is unreadable or newer",
}
_SIGNALS: Final = {2: "SIGINT", 6: "SIGABRT", 7: "SIGBUS", 9: "SIGKILL", 11: "SIGSEGV", 15: "SIGTERM"}


class Frame(msgspec.Struct, frozen=True):
    """One frame of a stack trace."""

    file: str
    line: int
    function: str = ""
    code: str = ""


class LoggedError(msgspec.Struct, frozen=True, rename="camel"):
    """An error that the containers of one workload logged, with all its repetitions."""

    message: str
    frame: Frame | None
    """The innermost frame outside libraries."""
    text: str
    """One occurrence, with its stack trace."""
    pods: tuple[str, ...]
    container: str
    count: int
    first_ns: int
    last_ns: int
    timing: Timing
    log_was_cut: bool = False
    """If so, `count` is a lower bound."""
    is_new: bool = True
    """False if it also occurred before the fault, or may have, because that part of the log was cut."""

    @property
    def is_rare(self) -> bool:
        """Whether the short time before a fault cannot tell it from a periodic error, or one of a start."""
        return self.count <= MAX_RARE_COUNT and self.timing != "beforeExit"


class Lead(msgspec.Struct, frozen=True, rename="camel"):
    """Where to start looking for the cause of a failure."""

    started_at: str
    """Identifies the run, since an output folder may be reused."""
    errors: tuple[LoggedError, ...] = ()
    termination: Termination | None = None
    response: ErrorResponse | None = None
    withheld_logs: WithheldReason | None = None


class Quote(NamedTuple):
    """One part of a lead, as unescaped text."""

    label: str
    text: str
    details: tuple[str, ...] = ()


def write_lead(directory: Path, lead: Lead | None) -> None:
    """Replaces `lead.json` atomically, or removes it if there is no lead. Raises OSError."""
    if lead is None:
        (directory / LEAD_FILE).unlink(missing_ok=True)
    else:
        replace_file(directory / LEAD_FILE, msgspec.json.format(msgspec.json.encode(lead), indent=2))


def read_quotes(
    directory: Path, verdict: VerdictDocument, routine_lines: Collection[str] = ()
) -> list[Quote]:
    """Returns the quotes from the run's `lead.json`; none if the file is missing or belongs to another run.

    A damaged file yields a quote that says so. A rare error is left out if it is in one of the
    `routine_lines`, which the system logged in runs without faults.
    """
    try:
        lead = decode_stored((directory / LEAD_FILE).read_bytes(), Lead)
    except FileNotFoundError:
        return []
    except (OSError, msgspec.DecodeError) as error:
        return [Quote("Lead", f"{LEAD_FILE} is unreadable ({error}); `faultlab judge` writes it again")]
    errors = []
    for logged in lead.errors:
        is_routine = logged.is_rare and any(logged.message in line for line in routine_lines)
        if not is_routine:
            errors.append(logged)
    lead = msgspec.structs.replace(lead, errors=tuple(errors))
    return quote_lead(lead) if lead.started_at == verdict.started_at else []


def quote_lead(lead: Lead) -> list[Quote]:
    """Returns a labelled quote for each of a lead's errors, its crash, its response and its withheld logs."""
    quotes: list[Quote] = []
    for error in lead.errors:
        location = [format_frame(error.frame)] if error.frame else []
        caveat = "" if error.timing == "beforeExit" else " (a lead, not proof)"
        if error.is_rare:
            caveat = " (it may be routine)"
        quotes.append(Quote("Lead", _shorten(error.message), (*location, describe_origin(error) + caveat)))
    if termination := lead.termination:
        quotes.append(
            Quote("Ended", f"{termination.pod} ({termination.container}) {describe_termination(termination)}")
        )
    if response := lead.response:
        quotes.append(Quote("Body", _shorten(f"{response.endpoint} ({response.status}): {response.body}")))
    if lead.withheld_logs:
        quotes.append(Quote("Logs", f"not collected: {explain_withheld(lead.withheld_logs)}"))
    return quotes


def format_frame(frame: Frame) -> str:
    """Returns text such as `at shop/views.py:12 in cart: pool.get()`."""
    path = "/".join(frame.file.split("/")[-2:])
    function = f" in {frame.function}" if frame.function else ""
    code = f": {frame.code}" if frame.code else ""
    return _shorten(f"at {path}:{frame.line}{function}{code}")


def describe_origin(error: LoggedError) -> str:
    """Says which pods logged the error, how often and when."""
    pods = list(error.pods[:1])
    if len(error.pods) > 1:
        pods.append(format_count(len(error.pods) - 1, "other pod"))
    bound = "at least " if error.log_was_cut else ""
    when = "since the fault" if error.timing == "withFault" and not error.is_new else _TIMINGS[error.timing]
    return f"{bound}{format_times(error.count)} in {' and '.join(pods)}, {when}"


def describe_termination(termination: Termination) -> str:
    """Describes how a container ended, such as `ran out of memory (exit code 137, SIGKILL)`."""
    grace = "" if termination.grace_period_s is None else f" of {termination.grace_period_s} s"
    cause = {
        "exited": "stopped when its pod was removed" if termination.pod_removed else "exited",
        "oomKilled": "ran out of memory",
        "livenessProbe": "was stopped because its liveness probe failed",
        "startupProbe": "was stopped because its startup probe failed",
        "gracePeriod": f"was killed at the end of its grace period{grace}",
        "fault": "was killed by a fault",
    }[termination.cause]
    details = [] if termination.exit_code is None else [f"exit code {termination.exit_code}"]
    if termination.signal:
        details.append(_SIGNALS.get(termination.signal, f"signal {termination.signal}"))
    return f"{cause} ({', '.join(details)})" if details else cause


def explain_withheld(reason: WithheldReason) -> str:
    """Says why logs or response bodies were not collected."""
    return _WITHHELD[reason]


def _shorten(text: str) -> str:
    """Returns the text on one line, cut off with an ellipsis after MAX_QUOTE_LENGTH characters."""
    line = " ".join(text.split())
    return line if len(line) <= MAX_QUOTE_LENGTH else f"{line[:MAX_QUOTE_LENGTH]} …"
