"""Draws a proof for a terminal."""

from collections.abc import Sequence

from faultlab.checker.consistency.result import Dependency
from faultlab.checker.consistency.steps import describe_operation
from faultlab.history.operations import Operation


def draw(
    operations: Sequence[Operation], cycle: Sequence[Dependency], premises: Sequence[Dependency]
) -> list[str]:
    """Returns the lines of the cycle, followed by the other operations and the premises.

    Without a cycle, lists only the operations.
    """
    labels = {operation.index: describe_operation(operation) for operation in operations}
    if not cycle:
        return [f"  {label}" for label in labels.values()]
    lines = ["Each operation must come before the next, which is impossible:", ""]
    for step in cycle:
        lines.append(f"  {'┌─▶' if step is cycle[0] else '│  '} {labels[step.before]}")
        lines.append(f"  │    │ {step.why}")
        lines.append("  └────┘" if step is cycle[-1] else "  │    ▼")
    drawn = {step.before for step in cycle}
    notes = [label for index, label in labels.items() if index not in drawn]
    notes += [premise.why for premise in premises]
    return lines + (["", "Given that:", *(f"  {note}" for note in notes)] if notes else [])
