"""Lists every rule that safety depends on, with a seed that shows what happens without the rule.

The seeds are in rule_seeds.json, one per rule. With the rule on, the run passes; with the rule off, it
violates the invariant that the table names. Any change in behaviour invalidates the seeds. `python -m
faultlab.systems.raft.simulation.rule_table` finds new ones, and reports the rules for which it found none.
"""

import sys
from collections.abc import Mapping
from functools import lru_cache
from importlib.resources import files
from pathlib import Path
from types import MappingProxyType

import msgspec

from faultlab.systems.raft.rules import RULES, Rule

from .run import simulate

MAX_SEEDS = 2000
_DATA = "rule_seeds.json"


class Counterexample(msgspec.Struct, frozen=True):
    """A seed and the violation that it produced."""

    seed: int
    breaks: str
    """The invariant: the text before the colon of the violation."""
    violation: str
    """The full violation message."""


class Guard(msgspec.Struct, frozen=True):
    """The reference manual's description of one value of `--break-rule`."""

    does: str
    """What the guard ensures, and where the paper or the thesis says so."""
    without: str
    """What breaks without it."""


GUARDS: Mapping[Rule, Guard] = MappingProxyType(
    {
        "staleReads": Guard(
            "a leader asks a majority before it answers a read (thesis 6.4)",
            "a cut-off leader serves stale data",
        ),
        "commitWithoutMajority": Guard(
            "an entry counts as committed only once a majority has it on disk (paper 5.3)",
            "acknowledged writes vanish with their leader",
        ),
        "forgetVote": Guard(
            "a member votes once per term, for an up-to-date log (paper, figure 2)",
            "two leaders in one term",
        ),
        "commitOldTerms": Guard(
            "entries of earlier terms are committed only with one of the leader's own (paper 5.4.2)",
            "what was committed by counting is replaced (figure 8)",
        ),
        "electStale": Guard(
            "votes are for logs that are up to date (paper 5.4.1)",
            "a leader that lacks committed entries",
        ),
        "appendAnywhere": Guard(
            "an append is taken only where the entry before it matches (paper 5.3)",
            "logs with gaps and conflicting entries",
        ),
        "acceptOldAppends": Guard(
            "an append of an earlier term is rejected (paper, figure 2)",
            "a deposed leader overwrites committed entries",
        ),
        "oneMajority": Guard(
            "in joint consensus both majorities decide (thesis 4.3)",
            "old and new voters decide differently",
        ),
        "changeWhilePending": Guard(
            "a change of voters waits for the one before it (thesis 4.1)",
            "two majorities that do not share a member",
        ),
        "countLearners": Guard(
            "learners do not count (thesis 4.2.1)",
            "an entry committed by non-voters",
        ),
        "leaseForever": Guard(
            "a lease expires (thesis 6.4.1)",
            "a paused leader serves stale data",
        ),
        "readBeforeOwnTerm": Guard(
            "a new leader first commits an entry of its term (thesis 6.4)",
            "reads that miss what its predecessor committed",
        ),
        "readAtOwnCommit": Guard(
            "a follower asks the leader for the index of a read (thesis 6.4)",
            "reads that miss what others committed",
        ),
        "snapshotWithoutConfiguration": Guard(
            "a snapshot holds the configuration (thesis 5.1)",
            "a member that does not know who votes: no progress, or a wrong majority",
        ),
        "installKeepsLog": Guard(
            "a log that contradicts a snapshot is discarded on installation (thesis 5.3)",
            "old entries live on behind the snapshot",
        ),
        "ackBeforeSync": Guard(
            "nothing is acknowledged before it is on disk (paper, figure 2)",
            "a power cut takes back votes and entries that others count on",
        ),
        "reviveEmpty": Guard(
            "a member without its data does not come back under its id (thesis 11)",
            "it forgets acknowledged entries and votes twice",
        ),
        "forgetSession": Guard(
            "a request of a session is applied once (thesis 6.3)",
            "a retried INCR or append counts twice",
        ),
        "snapshotWithoutSessions": Guard(
            "sessions are part of a snapshot (thesis 6.3)",
            "members that started from it apply retries again",
        ),
        "expireByOwnClock": Guard(
            "sessions expire by the log's time (thesis 6.3)",
            "members disagree on which sessions exist",
        ),
        "retryFailedSync": Guard(
            "a sync that failed is never tried again (storage)",
            "what the kernel dropped counts as written",
        ),
        "ignoreDamage": Guard(
            "damage before the last synced record is refused (storage)",
            "synced votes and entries are truncated",
        ),
    }
)

GUARDED_INVARIANTS: Mapping[Rule, tuple[str, ...]] = MappingProxyType(
    {
        "staleReads": ("linearizability",),
        "commitWithoutMajority": ("commitment",),
        "forgetVote": ("election safety", "leader completeness"),
        "commitOldTerms": ("commitment", "leader completeness"),
        "electStale": ("leader completeness",),
        "appendAnywhere": ("log matching",),
        "acceptOldAppends": ("no committed entry is lost",),
        "oneMajority": ("commitment", "election safety", "leader completeness"),
        "changeWhilePending": (
            "election safety",
            "leader completeness",
            "state machine safety",
            "commitment",
        ),
        "countLearners": ("commitment",),
        "leaseForever": ("linearizability",),
        "readBeforeOwnTerm": ("linearizability",),
        "readAtOwnCommit": ("linearizability",),
        "snapshotWithoutConfiguration": ("liveness", "commitment", "election safety", "member broken"),
        "installKeepsLog": ("log matching",),
        "ackBeforeSync": ("commitment", "durability"),
        "reviveEmpty": ("durability",),
        "forgetSession": ("linearizability", "session exactly-once"),
        "snapshotWithoutSessions": ("state machine safety",),
        "expireByOwnClock": ("state machine safety",),
        "retryFailedSync": ("durability",),
        "ignoreDamage": ("durability",),
    }
)
"""The invariants that each rule guards. A run that violates a different invariant does not count."""


def load_counterexamples() -> dict[Rule, Counterexample]:
    """Reads from rule_seeds.json, for each safety rule, a seed that violates an invariant when the rule is
    off.
    """
    return msgspec.json.decode(
        files(__package__).joinpath(_DATA).read_bytes(), type=dict[Rule, Counterexample]
    )


def try_seed(rule: Rule, seed: int) -> Counterexample | None:
    """Returns a counterexample if the seed violates the rule's invariant only with the rule off,
    else None."""
    outcome = simulate(seed, break_rule=rule)
    if outcome.violation is None:
        return None
    invariant = outcome.violation.partition(":")[0]
    if invariant not in GUARDED_INVARIANTS[rule] or not _passes_with_all_rules(seed):
        return None
    return Counterexample(seed, invariant, outcome.violation)


@lru_cache(maxsize=64)
def _passes_with_all_rules(seed: int) -> bool:
    """Returns whether the seed's run passes with no rule broken. Cached, because rules share seeds."""
    return simulate(seed).ok


def find_counterexample(rule: Rule, first: int = 1, seeds: int = MAX_SEEDS) -> Counterexample | None:
    """Simulates up to `seeds` seeds from `first` on, and returns the first that violates the rule's invariant
    only when the rule is off, with its violation. Returns None if no seed does.
    """
    for seed in range(first, first + seeds):
        found = try_seed(rule, seed)
        if found is not None:
            return found
    return None


def main() -> int:
    """Rewrites rule_seeds.json with a counterexample for each rule, trying the known seed first.

    Returns 1 if a rule has none, and 0 otherwise.
    """
    table: dict[str, Counterexample] = {}
    known = load_counterexamples()
    for rule in RULES:
        previous = known.get(rule)
        found = try_seed(rule, previous.seed) if previous is not None else None
        found = found or find_counterexample(rule)
        if found is None:
            sys.stderr.write(f"{rule} was not found within {MAX_SEEDS} seeds\n")
        else:
            table[rule] = found
            sys.stderr.write(f"{rule}: seed {found.seed}, {found.breaks}\n")
    document = msgspec.json.format(msgspec.json.encode(table), indent=2) + b"\n"
    Path(__file__).with_name(_DATA).write_bytes(document)
    return int(len(table) < len(RULES))


if __name__ == "__main__":
    sys.exit(main())
