"""The errors about a run's record and spec. They share a base class, so that callers can catch them all."""


class ScenarioError(Exception):
    """The base class for errors that can be shown to a user."""


class RecordError(ScenarioError):
    """A run's directory lacks what the judge needs. The message names the file and what was expected."""


class LaterFormatError(RecordError):
    """A later release wrote the run. This one must neither interpret nor change its files."""


class SpecError(ScenarioError):
    """A scenario's spec asks for something impossible.

    The message names the field and what to write instead.
    """
