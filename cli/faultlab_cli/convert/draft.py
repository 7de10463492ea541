"""A fault under construction, with the notes on how it differs from its source."""

from dataclasses import dataclass, field
from typing import Final

from faultlab_cli.files.manifest_files import Document
from faultlab_cli.witness.claims import parse_seconds

_UNITS_MS: Final = {"h": 3_600_000, "m": 60_000, "s": 1000, "ms": 1}


class NoEquivalent(Exception):
    """No fault of the lab does what the manifest asks for."""


def format_ms(milliseconds: float) -> str:
    """Formats a duration, rounded to whole milliseconds, such as 1m30s."""
    remaining_ms = abs(round(milliseconds))
    text = ""
    for unit, size in _UNITS_MS.items():
        count, remaining_ms = divmod(remaining_ms, size)
        text += f"{count}{unit}" if count else ""
    return ("-" if milliseconds < 0 else "") + (text or "0s")


@dataclass
class Draft:
    """The state of one experiment's conversion: whom the fault targets, and notes for the user."""

    namespace: str = ""
    """The fault's namespace. If it is empty, the fault goes wherever it is applied."""
    selector: Document = field(default_factory=dict)
    side: Document | None = None
    """Which of the selected members are candidates; None for all."""
    mode_fields: Document = field(default_factory=dict)
    """The fault's `mode`, with its `value` and `rounding`."""
    notes: list[str] = field(default_factory=list)
    converted_paths: set[str] = field(default_factory=set)
    """The paths in the source's spec that were converted. All others are reported as dropped."""

    def convert_duration(self, text: str, *, signed: bool = False) -> str:
        """Rewrites a Go duration in whole milliseconds, and adds a note if that rounds it."""
        exact_ms = parse_seconds(text, signed=signed) * 1000
        rounded = format_ms(exact_ms)
        if round(exact_ms, 6) != round(exact_ms) or text.endswith("ns"):
            self.notes.append(f"{text} is rounded to {rounded}")
        return rounded

    def report_unused(self, source: Document, prefix: str = "") -> None:
        """Adds a note for each non-empty field of `source` that was not converted."""
        for name, value in source.items():
            path = f"{prefix}{name}"
            if path in self.converted_paths or value in (None, "", "0", 0, []):
                continue
            if isinstance(value, dict):
                self.report_unused(value, f"{path}.")
            else:
                self.notes.append(f"{path} has no equivalent here and is dropped")
