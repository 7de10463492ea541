"""The lab's systems, a package each. A system has the same name here, in the operator, on the page, in the
tests and in the manual.

`runtime/hosted` and `sim/hosted` host the small protocols of the table HOSTED. Such a package has SYSTEM in
its `system.py`, and SIMULATION in its `simulation.py`.
"""

from importlib.util import find_spec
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


def package_of(system: str) -> str:
    """Returns the import path of a system's package, normally `faultlab.systems.NAME`.

    Returns `faultlab.NAME` if the package exists only there.
    """
    here = f"{__name__}.{system}"
    earlier = f"faultlab.{system}"
    # The guides of earlier releases had users put their system directly into `faultlab`.
    return earlier if not _is_package(here) and _is_package(earlier) else here


def _is_package(package: str) -> bool:
    """Returns whether a package exists.

    A folder without `__init__.py`, such as a leftover cache, does not.
    """
    spec = find_spec(package)
    return spec is not None and spec.origin is not None
