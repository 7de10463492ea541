"""`faultlab check FILE --model M`: the verdict and an invalid history's window, as text or JSON."""

import json
import re
import sys
from pathlib import Path
from typing import TextIO

import msgspec

from faultlab.checker.check import MODELS, check
from faultlab.checker.consistency.check import SETTLE_S, check_events, find_linearizability_cycle
from faultlab.checker.consistency.drawing import draw
from faultlab.checker.consistency.result import ConsistencyResult
from faultlab.checker.errors import CheckerError, UnknownModelError
from faultlab.checker.explain import format_operation
from faultlab.checker.isolation import command as isolation
from faultlab.checker.isolation.levels import SPELLINGS
from faultlab.checker.isolation.names import ALL, validate_consistency_name
from faultlab.checker.isolation.result import IsolationResult
from faultlab.checker.result import CheckResult
from faultlab.history.events import HistoryError
from faultlab.history.limits import MAX_EVENTS_IN_MEMORY
from faultlab.history.operations import Operation
from faultlab.history.parallel import count_usable_cores
from faultlab.history.progress import show_progress
from faultlab.history.reading import HistoryReader

_Result = CheckResult | ConsistencyResult | IsolationResult
EXIT_CODES = {"valid": 0, "invalid": 1, "unknown": 2}
_REGISTERS_AND_LISTS = ("mixed", "register", "cas-register", "append", "kv", "txn", *isolation.MODELS)
_BAR_WIDTH = 44
_MAX_ROWS = 60
_CONTROL = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]")
"""Characters that command a terminal, break a line or reverse its direction."""


def run(
    path: Path,
    model: str | None,
    time_limit_s: float | None,
    as_json: bool,
    out: TextIO,
    *,
    consistency: str | None = None,
    settle_s: float = SETTLE_S,
) -> int:
    """Checks the history at `path` (`-` for standard input), writes the result to `out`, and returns the exit
    code.

    The code is 0 for valid, 1 for invalid and 2 for unknown. It is also 2 if there is nothing to check: the
    file cannot be read or is no history, nothing was read, or the model does not exist. The reason then goes
    to standard error, or into the JSON. With neither `model` nor `consistency`, the history must consist of
    transactions.
    """
    events = HistoryReader(None if str(path) == "-" else path)
    result: _Result | None
    try:
        with show_progress(lambda text: print(f"faultlab check: {text}", file=sys.stderr)):
            consistency = None if consistency is None else validate_consistency_name(consistency)
            result = _run_checker(path, events, model, consistency, time_limit_s, settle_s)
    except ChildProcessError as error:
        return _report_failure(str(error), as_json, out)
    except OSError as error:
        return _report_failure(f"{events.name}: cannot be read: {error.strerror or error}", as_json, out)
    except HistoryError as error:
        text = str(error)
        if not text.startswith(events.name):
            text = f"{events.name}: {text}"
        if error.event is not None:
            text += f" (line {events.line_of(error.event)})"
        return _report_failure(text, as_json, out)
    except CheckerError as error:
        return _report_failure(str(error), as_json, out)
    except MemoryError:
        result = None  # The history is freed only after this block, and the message needs memory too.
    if result is None:
        return _report_failure(
            f"{events.name}: there is not enough memory to check it (the limit for --consistency is "
            f"{MAX_EVENTS_IN_MEMORY:,} events)",
            as_json,
            out,
        )
    if not result.operations or (result.result == "valid" and not events.has_success):
        problem = "no operation in it succeeded and read a `value`, which proves nothing"
        return _report_failure(f"{events.name}: {problem}", as_json, out)
    print(_format_output(result, as_json, consistency), file=out)
    return EXIT_CODES[result.result]


def _run_checker(
    path: Path,
    events: HistoryReader,
    model: str | None,
    consistency: str | None,
    time_limit_s: float | None,
    settle_s: float,
) -> _Result:
    """Picks the checker for the given model and consistency level, and returns its result; with neither,
    checks isolation. Raises UnknownModelError, or CheckerError if the two do not fit together.
    """
    limit_s = 60 if time_limit_s is None else time_limit_s
    if model is not None and model not in (*MODELS, *isolation.MODELS):
        names = ", ".join(sorted([*MODELS, *isolation.MODELS]))
        raise UnknownModelError(f"there is no model {model!r}; there are {names}")
    if (model, consistency) == (None, None) or (
        model in isolation.MODELS and consistency in (None, "linearizable")
    ):
        return isolation.check_file(path, events, model, isolation.DEFAULT, limit_s)
    model = model or "mixed"
    if consistency is None or consistency == "linearizable":
        return check(events, model, time_limit_s=time_limit_s, cores=count_usable_cores())
    if model not in _REGISTERS_AND_LISTS:
        raise CheckerError(f"{consistency} applies to registers and lists, not {model}: omit --model")
    if consistency in (*SPELLINGS, ALL):
        return isolation.check_file(path, events, model, consistency, limit_s)
    return check_events(events, consistency, time_limit_s=limit_s, settle_s=settle_s)


def _format_output(result: _Result, as_json: bool, consistency: str | None) -> str:
    """Returns what the command prints for a result: JSON, or text with a drawing of any cycle."""
    document = msgspec.to_builtins(result)
    if isinstance(result, IsolationResult):
        text = "\n".join(map(_escape_control_characters, isolation.format_result(result, consistency)))
        drawing = []
    elif isinstance(result, ConsistencyResult):
        text = _escape_control_characters(
            f"{result.result}: {result.message} ({result.consistency}, {result.elapsed_ms / 1000:.2f} s)"
        )
        drawing = draw(result.window, result.cycle, result.premises)
    else:
        text = render(result)
        drawing = []
        if consistency is not None and (proof := find_linearizability_cycle(result)):
            document |= {"cycle": proof.cycle, "premises": proof.premises}
            drawing = draw(proof.operations, proof.cycle, proof.premises)
    if as_json:
        return _escape_control_characters(msgspec.json.encode(document).decode())
    return "\n".join([text, "", *map(_escape_control_characters, drawing)]) if drawing else text


def _report_failure(reason: str, as_json: bool, out: TextIO) -> int:
    """Prints why the history could not be checked, and returns the exit code 2."""
    if as_json:
        print(json.dumps({"result": "unknown", "error": reason}, separators=(",", ":")), file=out)
    else:
        print(f"faultlab check: {_escape_control_characters(reason)}", file=sys.stderr)
    return 2


def render(result: CheckResult) -> str:
    """Formats the result as one line, followed for an invalid history by a table with a bar for each
    operation.
    """
    lines = [f"{result.result}: {result.message} (model {result.model}, {result.elapsed_ms / 1000:.2f} s)"]
    if result.window:
        lines += ["", *_format_window_table(result)]
    return "\n".join(map(_escape_control_characters, lines))


def _escape_control_characters(text: str) -> str:
    """Replaces control characters by JSON escapes, so that a history's text cannot forge a line of output."""
    return _CONTROL.sub(lambda match: json.dumps(match[0])[1:-1], text)


def _format_window_table(result: CheckResult) -> list[str]:
    """Returns the lines of a table of the window's last operations, with their order and time bars."""
    visible = result.window[-_MAX_ROWS:]  # a window ends with the operation that cannot be ordered
    first = min(operation.start for operation in visible)
    last = max(operation.start if operation.end is None else operation.end for operation in visible)
    digits = 3 if last - first >= 100_000 else 6
    positions = {index: str(position) for position, index in enumerate(result.order, start=1)}
    rows = [("order", "event", "process", "operation", "member", "from ms", "to ms", "")]
    rows.extend(
        (
            positions.get(operation.index, "-"),
            str(operation.index),
            str(operation.process),
            format_operation(operation) + (" (info)" if operation.outcome == "info" else ""),
            operation.member or "",
            f"{operation.start / 1e6:.{digits}f}",
            "?" if operation.end is None else f"{operation.end / 1e6:.{digits}f}",
            _draw_time_bar(operation, first, last),
        )
        for operation in visible
    )
    cells = [list(map(_escape_control_characters, row)) for row in rows]
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)][:7]
    lines = ["  ".join([*map(str.ljust, row[:7], widths, strict=False), row[7]]).rstrip() for row in cells]
    if len(result.window) > len(visible):
        lines.append(
            f"... and {len(result.window) - len(visible)} more before these (all of them with --json)"
        )
    lines.append("")
    if result.window_from_start:
        lines.append(
            "order: position in the longest valid order found; - means that it is not in that order."
        )
    else:
        lines.append("What went before is left out: no state at all before these operations explains them.")
    return lines


def _draw_time_bar(operation: Operation, first: int, last: int) -> str:
    """Draws the operation's time span: |---| from start to end, or |---> if it never ended."""
    span = max(1, last - first)
    start = (operation.start - first) * (_BAR_WIDTH - 1) // span
    if operation.end is None:
        return " " * start + "|" + "-" * (_BAR_WIDTH - start - 1) + ">"
    end = (operation.end - first) * (_BAR_WIDTH - 1) // span
    return " " * start + ("|" if end == start else "|" + "-" * (end - start - 1) + "|")
