"""Deliberate bugs for teaching: rules of Raft that can be switched off, one at a time.

Each switch removes exactly one guard and adds nothing; simulation/rule_table.py shows what then breaks. The
setting `break_rule` passes the switch to the component that owns the guard. A RaftCluster offers three of
them in its field `breakRule`.
"""

from collections.abc import Sequence
from itertools import chain
from typing import Literal, get_args

CoreRule = Literal[
    "staleReads",
    "commitWithoutMajority",
    "forgetVote",
    "commitOldTerms",
    "electStale",
    "appendAnywhere",
    "acceptOldAppends",
    "oneMajority",
    "changeWhilePending",
    "countLearners",
    "leaseForever",
    "readBeforeOwnTerm",
    "readAtOwnCommit",
    "snapshotWithoutConfiguration",
    "installKeepsLog",
]
"""The core's rules, with their sections in the paper or the thesis:

- `staleReads` (6.4): a leader answers reads without asking whether it still leads.
- `commitWithoutMajority` (5.3): a leader commits what it alone has synced.
- `forgetVote` (figure 2, RequestVote 2): a member grants every vote it is asked for.
- `commitOldTerms` (5.4.2): entries of earlier terms are committed by counting.
- `electStale` (5.4.1): a vote is granted to a log that lacks entries.
- `appendAnywhere` (5.3): the entry before an append is not compared.
- `acceptOldAppends` (figure 2, AppendEntries 1): a follower accepts appends of an earlier term.
- `oneMajority` (thesis, 4.3): in joint consensus only the new voters count.
- `changeWhilePending` (thesis, 4.1): a membership change begins before the one before is committed.
- `countLearners` (thesis, 4.2.1): learners count towards the voters' majority.
- `leaseForever` (thesis, 6.4.1): a lease does not end with its time.
- `readBeforeOwnTerm` (thesis, 6.4): a leader serves reads before it has committed an entry of its term.
- `readAtOwnCommit` (thesis, 6.4): a follower serves a read at its own commit index, without asking.
- `snapshotWithoutConfiguration` (thesis, 5.1): a snapshot does not hold the configuration at its index.
- `installKeepsLog` (thesis, 5.3): a log that contradicts an installed snapshot stays behind it.
"""

Rule = (
    CoreRule
    | Literal["ackBeforeSync", "reviveEmpty"]
    | Literal["forgetSession", "snapshotWithoutSessions", "expireByOwnClock"]
    | Literal["retryFailedSync", "ignoreDamage"]
)
"""All rules: those of the core, the node, the sessions and the storage."""

RULES: tuple[Rule, ...] = tuple(chain.from_iterable(map(get_args, get_args(Rule))))


def parse_rule(name: str | None) -> Rule | None:
    """Returns the rule with this name, or None for None; raises ValueError for an unknown name."""
    return find_rule(name, RULES)


def find_rule[AnyRule: str](name: str | None, rules: Sequence[AnyRule]) -> AnyRule | None:
    """Returns the one of `rules` with this name, or None for None; raises ValueError for an unknown name."""
    if name is None:
        return None
    for rule in rules:
        if rule == name:
            return rule
    raise ValueError(f"there is no rule {name!r} to break; there are {', '.join(rules)}")
