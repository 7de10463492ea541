"""The errors of this package. Each message is written for the user."""


class CredentialsError(Exception):
    """The credentials of a context cannot be used."""


class InputError(ValueError):
    """A YAML or JSON input is unreadable, malformed or over a limit. The message is one line."""
