"""The one exception tree of `faultlab_chaos`: catch `ChaosError` for all of it."""


class ChaosError(Exception):
    """An operation of the chaos package failed. The message says what to do instead."""


class GrudgeError(ChaosError, ValueError):
    """A grudge is invalid for the given members. It is refused before anything is cut."""


class SignatureInvalid(ChaosError):
    """A request is not signed with the agent's key, or was changed on its way. It gets a 401."""


class ChallengeStale(ChaosError):
    """A well-signed request is old or repeated. It gets a 428, and nothing is changed."""
