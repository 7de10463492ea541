"""The lab's systems, a package each. A system has the same name here, in the operator, on the page, in the
tests and in the manual.

`runtime/hosted` and `sim/hosted` host the small protocols of the table HOSTED. Such a package has SYSTEM in
its `system.py`, and SIMULATION in its `simulation.py`.
"""

from typing import Final

HOSTED: Final = {
    "paxos": "a group that agrees on one value, by single-decree Paxos",
    "leaderless": "a key-value store with read and write quorums and no leader",
    "multileader": "a key-value store in which every site takes writes",
    "byzantine": "a group that agrees on one value although members lie, after PBFT",
    "shop": "a shop of four services, with two-phase commit, sagas or no transactions",
}
"""Maps each name to the description in `faultlab-node --help`."""

SIMULATED: Final = {"raft": "raft", "shards": "sharding"} | {name: name for name in HOSTED}
"""Maps each name in `faultlab sim` to the package whose module `simulation` has its SIMULATION."""
