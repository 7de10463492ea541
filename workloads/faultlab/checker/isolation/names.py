"""The values that `--consistency` accepts, and the nearest model to suggest for other values.

Elle's names are those of its `consistency_model.clj`. Such a name is accepted only if a level here means the
same, and if it cannot be mistaken for another model's name.
"""

import re
from difflib import get_close_matches
from typing import Final

from faultlab.checker.consistency.check import CONSISTENCY_MODELS
from faultlab.checker.errors import UnknownModelError
from faultlab.checker.isolation.levels import LEVELS, SPELLINGS

ALL: Final = "all"
_WEAKER_THAN_SNAPSHOTS: Final = (
    "cursor-stability", "PL-CS", "consistent-view", "PL-2+", "forward-consistent-view", "PL-FCV",
    "monotonic-snapshot-read", "PL-MSR", "parallel-snapshot-isolation", "prefix", "ROLA",
)  # fmt: skip
_NEAREST: Final = {
    "read-atomic": "readAtomic, which also includes session order",
    "causal-cerone": "causal",
    "PRAM": "causalMemory, which is stronger",
    "session-serializable": "strongSessionSerializable",
    **dict.fromkeys(("monotonic-atomic-view", "monotonic-view", "PL-2L"), "readCommitted"),
    **dict.fromkeys(_WEAKER_THAN_SNAPSHOTS, "snapshotIsolation, which is stronger"),
    **dict.fromkeys(("update-serializable", "PL-3U", "view-serializable", "1SR"), "serializable"),
}
"""Maps each of Elle's models that is not checked here to the nearest one that is."""
_AMBIGUOUS: Final = "read-committed"
"""Elle's name for a level that is weaker than the model `readCommitted`."""
ACCEPTED: Final = tuple(
    name for name in ("linearizable", *CONSISTENCY_MODELS, *SPELLINGS, ALL) if name != _AMBIGUOUS
)


def validate_consistency_name(name: str) -> str:
    """Returns the name of a known consistency model or isolation level, without the colon of an EDN keyword.

    Raises UnknownModelError for any other name, with a suggestion if one is near.
    """
    name = name.removeprefix(":")
    if name in ACCEPTED:
        return name
    if "-".join(re.findall("read|[a-z]+", name.lower())) == _AMBIGUOUS:
        raise UnknownModelError(
            f"{name} is ambiguous: write adyaReadCommitted for Elle's level (PL-2), or readCommitted, which "
            "also forbids going back within a transaction, and includes session order"
        )
    if name in _NEAREST:
        raise UnknownModelError(f"Elle's {name} is not checked here; the nearest is {_NEAREST[name]}")
    by_lower_case = {known.lower(): known for known in ACCEPTED}
    close = get_close_matches(name.lower(), by_lower_case, n=1, cutoff=0.75)
    guess = f" (did you mean {by_lower_case[close[0]]}?)" if close else ""
    raise UnknownModelError(
        f"there is no consistency model {name!r}{guess}; there are linearizable, "
        f"{', '.join(CONSISTENCY_MODELS)}; the isolation levels {', '.join(LEVELS)}; and {ALL}"
    )
