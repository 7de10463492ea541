"""The table on the last screen of a lock comparison, with a row for each lock."""

from collections.abc import Sequence
from typing import Final

from rich.text import Text

from faultlab.contract.run import LockResult, PartRecord
from faultlab_operator.common.formatting import format_quantity, format_times

_HEADINGS: Final = ("lock", "fencing token", "late writes", "two holders", "acquired", "longest wait")
_GAP: Final = "  "


def format_lock_table(parts: Sequence[PartRecord], width: int) -> list[Text]:
    """Returns the headings and a line for each lock, or nothing if no lock was ever acquired.

    Columns that do not fit into `width` are left out, from the right.
    """
    locks = [(part.name, part.lock) for part in parts if part.lock is not None]
    if not any(result.holds for _, result in locks):
        return []
    rows = [[Text(heading, "dim") for heading in _HEADINGS]]
    rows += [[Text(name, "bold"), *_format_cells(result)] for name, result in locks]
    lines = [Text() for _ in rows]
    for column in zip(*rows, strict=True):
        column_width = max(cell.cell_len for cell in column)
        if lines[0].cell_len + len(_GAP) + column_width > width:
            break
        for line, cell in zip(lines, column, strict=True):
            cell.align("left", column_width)
            line.append(_GAP).append_text(cell)
    for line in lines:
        line.rstrip()
    return lines


def _format_cells(result: LockResult) -> list[Text]:
    """Returns a lock's cells after its name."""
    late_writes = []
    if result.late_writes_accepted:
        late_writes.append(Text(f"✘ {result.late_writes_accepted:,} accepted", "red"))
    if result.late_writes_refused:
        late_writes.append(Text(f"✔ {result.late_writes_refused:,} refused", "green"))
    return [
        Text({True: "yes", False: "no", None: "-"}[result.has_tokens]),
        Text(", ").join(late_writes) or Text("none"),
        Text(f"✘ {format_times(result.overlaps)}", "red") if result.overlaps else Text("never"),
        Text(format_times(result.holds) if result.holds else "never"),
        Text(format_quantity(result.longest_wait_ms, "ms")),
    ]
