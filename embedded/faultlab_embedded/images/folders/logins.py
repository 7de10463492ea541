"""Keeps the logins of indexes and URLs out of messages, which become a pod's status and events.

pip hides a password only in a URL that it could parse, and build scripts and Git hide nothing.
"""

import os
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from urllib.parse import quote, unquote

from faultlab_embedded.images.folders.files import read_text
from faultlab_embedded.images.folders.requirements import VARIABLE
from faultlab_embedded.images.folders.stage import Install

_MASK = "***"
_AFTER_SCHEME = re.compile(r"(?<=://)\S+")
_HOST = re.compile(r"(?:\[[^\]]*\]|[^:]*)(?::\d*)?")
_SECRET_NAME = re.compile(r"TOKEN|PASS|SECRET|KEY|AUTH|CREDENTIAL", re.IGNORECASE)
_MIN_SECRET_LENGTH = 4
"""Hiding a shorter value wherever it occurs would garble a message."""


def check(install: Install) -> None:
    """Raises ValueError if pip would mistake part of a login for the host, and so print and resolve it."""
    for word in (*install.arguments, *(value for _, value in install.sources)):
        for address in _AFTER_SCHEME.findall(expand_variables(word, install)):
            if re.search(r"[/?#]", _extract_login(address)):
                raise ValueError(
                    "the login in a URL contains #, / or ?: write them as %23, %2F and %3F, or put the "
                    "login into ~/.netrc"
                )


def mask_secrets(
    message: str, installs: Sequence[Install], variables: Mapping[str, str], urls: Sequence[str]
) -> str:
    """Masks secrets in a message.

    The logins and queries of its URLs are masked, as are the passwords that `installs`, `variables` and
    `urls` contain.
    """
    message = _AFTER_SCHEME.sub(lambda address: _mask_login(address[0]), message)
    texts = [*variables.values(), *urls]
    secrets = {value for name, value in variables.items() if _SECRET_NAME.search(name)}
    for install in installs:
        texts += [expand_variables(text, install) for text in _iter_texts(install)]
    secrets.update(_iter_passwords(texts))
    spellings: set[str] = set()
    for secret in secrets:
        spellings.update((secret, unquote(secret), quote(secret, errors="replace")))
    for secret in sorted(spellings, key=len, reverse=True):
        if len(secret) >= _MIN_SECRET_LENGTH:
            message = message.replace(secret, _MASK)
    return message


def _extract_login(address: str) -> str:
    """Returns the `user:password` before a URL's host, even if it contains an unescaped `/`, `?` or `#`, or
    "" if there is none. `address` is the URL without its scheme.
    """
    authority = re.split(r"[/?#]", address)[0]
    login, _, host = authority.rpartition("@")
    # After a well-formed host, an @ belongs to the path, as in example.com/repo@v1.
    if _HOST.fullmatch(host) and (login or not address.startswith("#", len(authority))):
        return login
    return address.rpartition("@")[0]


def _mask_login(address: str) -> str:
    """Returns the address with its login and its query string masked."""
    login = _extract_login(address)
    rest = re.sub(r"\?.+", f"?{_MASK}", address.removeprefix(login))
    return _MASK + rest if login else rest


def _iter_passwords(texts: Iterable[str]) -> Iterator[str]:
    """Yields the passwords in URLs, and the pieces into which a parser may cut them."""
    for text in texts:
        for address in _AFTER_SCHEME.findall(text):
            user, _, password = _extract_login(address).partition(":")
            secret = password or user  # A token may be given as the user.
            yield secret
            yield from re.split(r"[/?#@:\[\]]", secret)


def _iter_texts(install: Install) -> Iterator[str]:
    """Yields every text of an install that may give pip a URL: arguments, index options and files."""
    yield from install.arguments
    yield from (value for _, value in install.sources)
    for path, file in install.files.items():
        if file and path.endswith((".txt", ".in", ".pip", ".lock", ".toml", ".cfg", "/setup.py")):
            with suppress(OSError, ValueError):
                yield read_text(file.source, errors="replace")


def expand_variables(text: str, install: Install) -> str:
    """Replaces each variable with its value in the install, or else in the environment, or with ""."""
    return VARIABLE.sub(lambda name: install.variables.get(name[1], os.environ.get(name[1], "")), text)
