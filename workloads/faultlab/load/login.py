"""The credentials that clients log in with."""

from pathlib import Path
from typing import NamedTuple

from faultlab.contract.load import LoadConfig


class Login(NamedTuple):
    """A user and its password."""

    name: str
    password: str


def read_login(config: LoadConfig) -> Login | None:
    """Reads the login from `login_dir`; None if that is not set.

    Raises OSError if the files cannot be read.
    """
    if config.login_dir is None:
        return None
    folder = Path(config.login_dir)
    return Login(*((folder / file).read_text().strip() for file in ("username", "password")))
