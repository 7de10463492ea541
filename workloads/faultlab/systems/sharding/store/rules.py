"""The guards of a store's moves that a test of the lab may switch off, each alone (`break_rule`)."""

from typing import Literal, TypeAlias, get_args

Rule: TypeAlias = Literal["finishBeforeClose", "serveAnything", "reopenUnasked", "partsWithoutNumbers"]
"""Each removes one guard, and adds nothing:

- `finishBeforeClose`: the target takes the places over while their source still serves them.
- `serveAnything`: a command is applied without asking whether its keys are the shard's own.
- `reopenUnasked`: a source that does not hear from the target opens the places again.
- `partsWithoutNumbers`: the target takes in what a leader of before has sent, however late it comes.
"""

RULES: tuple[Rule, ...] = get_args(Rule)


def rule_named(name: str | None) -> Rule | None:
    """The rule of that name; raises ValueError for one that there is not."""
    if name is None:
        return None
    for rule in RULES:
        if rule == name:
            return rule
    raise ValueError(f"there is no rule {name!r} to break; there are {', '.join(RULES)}")
