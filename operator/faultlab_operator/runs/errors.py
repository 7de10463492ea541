"""The errors about a run's record and spec. One tree, so that callers may catch the whole of it."""


class ScenarioError(Exception):
    """The base class for errors that can be shown to a user."""


class RecordError(ScenarioError):
    """A run's directory does not hold what the judge needs: names the file and what was expected."""


class SpecError(ScenarioError):
    """A scenario's spec asks for what cannot be done: names the field and what to write instead."""
