"""The errors of the course."""


class CourseError(ValueError):
    """A lesson does not exist or is not valid, or does not offer a setting. The message says which."""


class MissingFact(LookupError):
    """A run lacks a fact that a condition or a text asks for. The argument is its name."""
