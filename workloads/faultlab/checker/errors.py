"""The checker's errors. A history that cannot be judged in time is no error but `unknown`."""


class CheckerError(ValueError):
    """The base class of the checker's errors.

    Example:

        from faultlab.checker import CheckerError, check

        try:
            check([], "no-such-model")
        except CheckerError as error:
            print(error)
    """


class UnknownModelError(CheckerError):
    """There is no model of that name; the message lists those that exist."""
