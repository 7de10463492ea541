"""The causes of an early end of a run's timeline that change how the run is judged."""

from collections.abc import Callable
from typing import Literal

import msgspec

type EarlyEndCause = Literal["aborted", "faultRefused", "clientMistake"]


class EarlyEnd(msgspec.Struct, frozen=True):
    """The run met one of its `abortWhen` conditions, a fault was refused, or a user's lock has a mistake."""

    cause: EarlyEndCause
    message: str
    """The entry of the run's `reasons` that says so."""
    fault: str = ""
    """The name of the fault that was refused."""

    def mask(self, mask_text: Callable[[str], str]) -> EarlyEnd:
        """Returns a copy whose message is masked, as the run's reasons are."""
        return msgspec.structs.replace(self, message=mask_text(self.message))
