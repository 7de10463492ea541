"""The one exception tree of `faultlab_chaos`: catch `ChaosError` for all of it."""


class ChaosError(Exception):
    """An operation of the chaos package failed. The message says what to do instead."""


class GrudgeError(ChaosError, ValueError):
    """A grudge is invalid for the given members. It is refused before anything is cut."""
