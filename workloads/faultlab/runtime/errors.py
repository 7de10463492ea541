"""The errors of a member process; `main` prints the message and exits with the code."""

from typing import ClassVar

from faultlab.contract.member import EXIT_CONFIG


class MemberError(Exception):
    """Anything that ends a member process; the message says what to do."""

    exit_code: ClassVar[int] = 1


class ConfigError(MemberError):
    """The configuration or the command line is wrong."""

    exit_code: ClassVar[int] = EXIT_CONFIG


class ListenError(MemberError):
    """A port could not be opened."""


class ProtocolError(MemberError):
    """A connection carried bytes that its protocol does not allow.

    It is closed, and the process continues.
    """
