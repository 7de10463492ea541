"""Deliberate bugs for teaching: guards that `break_rule` can switch off, one at a time."""

from typing import Literal, get_args

from faultlab.systems.raft.rules import find_rule

Rule = Literal["finishBeforeClose", "serveAnything", "reopenUnasked", "partsWithoutNumbers", "ignoreRecall"]
"""Each removes one guard, and adds nothing:

- `finishBeforeClose`: the target takes over the ranges while their source still serves them.
- `serveAnything`: a command is applied without checking that the shard owns its keys.
- `reopenUnasked`: a source that gets no reply from the target reopens the ranges.
- `partsWithoutNumbers`: the target accepts a former leader's batch, however late it arrives.
- `ignoreRecall`: a node confirms that it has given up a lease, and keeps its cached copy.
"""

RULES: tuple[Rule, ...] = get_args(Rule)


def parse_rule(name: str | None) -> Rule | None:
    """Returns the rule with this name, or None for None; raises ValueError for an unknown name."""
    return find_rule(name, RULES)
