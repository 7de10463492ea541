"""The part of a history that was lost with the process that recorded it.

A gap is the value of an `info` of the process `nemesis` whose `f` is `GAP`. The event has the time of the
source's last collected event, and the uncertainty of that time. From then on, the source may have done
anything that it could generate. Its open operations have no completion.
"""

from typing import Final

import msgspec

GAP: Final = "gap"


class Gap(msgspec.Struct, frozen=True, rename="camel"):
    """The source whose later events are unknown."""

    pod: str
    operations: tuple[str, ...] | None = None
    """Each `f` that the source could generate; None if that is not known."""
