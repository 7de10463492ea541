"""Keeps a load's secrets from all that leaves its process: history, status, log and Locust's page.

Locust's own statistics keep the real names, since the locustfile may look them up. They are masked when a
page is served.
"""

import csv
import io
import json
import os
import sys
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import lru_cache, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, BinaryIO, Final

from faultlab.contract.load import Locustfile
from faultlab.contract.locustfile.settings import BadSettings, read_settings
from faultlab.contract.locustfile.variables import list_secret_variables
from faultlab.masking.locust_pages import mask_json, mask_page, mask_table
from faultlab.masking.locustfile import (
    ENDPOINTS,
    SYSTEM_SECRETS,
    describe_placeholders,
    find_secret_options,
    find_variable_for,
    mask_file,
)
from faultlab.masking.masker import PLACEHOLDER, Masker, SecretFinder, split_secret
from faultlab.masking.numbering import SharedNumbering
from faultlab.masking.printed import mask_printed

if TYPE_CHECKING:  # Importing Locust patches the process, which must wait until the load starts.
    from flask import Flask, Response

_MAX_CACHED_LENGTH: Final = 1024


class LoadSecrets:
    """What this process knows to be secret. It learns more as the load starts; workers inherit it."""

    def __init__(self) -> None:
        self.declared: tuple[str, ...] = ()
        """The options that were declared with `is_secret=True`, and their variables."""
        self._values: list[str] = []
        self._names: set[str] = set()
        self._public = ""
        self._endpoints: list[str] = []
        self._numbering = SharedNumbering()
        self._rebuild_masker(SecretFinder())

    def mask(self, text: str) -> str:
        """Returns the text without secrets. Quick for one that repeats, such as a request's name."""
        return self._cached_mask(text) if len(text) <= _MAX_CACHED_LENGTH else mask_printed(self.masker, text)

    def _mask_name(self, name: str) -> str:
        """Replaces each secret in a request's name with a numbered placeholder."""
        return self.masker.mask(name, placeholders=self._numbering.placeholder)

    def mask_name(self, name: str) -> str:
        """Like `mask`, but names that differ stay distinct, since the judge counts requests by name."""
        if len(name) <= _MAX_CACHED_LENGTH:
            return self._cached_mask_name(name)
        return self._mask_name(name)

    def learn_configuration(self, locustfile: Locustfile, host: str, root: Path, config: Path) -> None:
        """Learns secret names and values from the variables, the files in `root`, and the settings that were
        merged into `config`, and rebuilds the masker.
        """
        files = {str(path): path.read_bytes() for path in sorted(root.rglob("*")) if path.is_file()}
        settings = dict(locustfile.settings)
        with suppress(OSError, BadSettings):
            settings |= read_settings(config.name, config.read_bytes())
        sources = [
            content.decode(errors="replace") for path, content in files.items() if path.endswith(".py")
        ]
        self._names |= find_secret_options(sources) or set()
        from_secrets = SecretFinder(self._names)
        for name in list_secret_variables():
            whole = os.environ.get(name, "")
            for value in split_secret(whole):
                # The manifest shows the code, so its words are public, as is the user `orders` in `/orders`.
                if not (value.isalpha() and any(value in source for source in sources)):
                    from_secrets.hide(value)
        finder = SecretFinder(self._names)
        variables = dict(locustfile.env)
        for value in _parse_json_list(variables.pop(SYSTEM_SECRETS, "")):
            finder.note(value)
        self._endpoints = _parse_json_list(variables.pop(ENDPOINTS, ""))
        for endpoint in self._endpoints:
            finder.mask(endpoint)
        for name, value in (*variables.items(), *settings.items()):
            finder.mask_value(name, value)
        finder.mask(" ".join([locustfile.index_url or "", *locustfile.requirements]))
        for path, content in files.items():
            mask_file(finder, path, content)
        # The operator knows no value from a Secret, so the stored manifest shows one that is in an endpoint.
        as_the_operator = Masker(finder.values if self._endpoints else (), self._names, host)
        self._public = " ".join([host, *map(as_the_operator.mask, self._endpoints)])
        self._values += from_secrets.values
        self._rebuild_masker(finder)

    def learn_options(self, actions: Iterable[Any], options: Mapping[str, Any]) -> None:
        """Learns which options Locust's parser declares secret, and the secrets among the options and the
        environment, and rebuilds the masker. The environment includes variables that the file has set, as
        `load_dotenv` does.
        """
        declared: list[str] = []
        for action in actions:
            if getattr(action, "is_secret", False):
                declared += filter(None, (*action.option_strings, action.dest, action.env_var))
        self.declared = tuple(declared)
        self._names.update(declared)
        finder = SecretFinder(self._names)
        for name, value in (*options.items(), *os.environ.items()):
            for element in value if isinstance(value, list) else [value]:
                if isinstance(element, str | int):
                    finder.mask_value(name, str(element))
        self._rebuild_masker(finder)
        for endpoint in self._endpoints:  # These get the first numbers, as in the stored manifest.
            self.mask_name(endpoint)

    def _rebuild_masker(self, finder: SecretFinder) -> None:
        """Adds the finder's secrets to the known values, and replaces the masker and its caches."""
        self._values += finder.values
        self.masker = Masker(self._values, self._names, self._public)
        self._cached_mask = lru_cache(maxsize=4096)(partial(mask_printed, self.masker))
        self._cached_mask_name = lru_cache(maxsize=4096)(self._mask_name)


def _parse_json_list(variable: str) -> list[str]:
    """Returns the elements of a JSON list as strings, or an empty list if the text cannot be read."""
    with suppress(ValueError, TypeError):
        return [str(element) for element in json.loads(variable)]
    return []


SECRETS: Final = LoadSecrets()


def find_placeholder_problem(locustfile: Locustfile) -> str:
    """Returns why the load cannot run with these variables and settings; empty if no masked value is left."""
    from_secrets = list_secret_variables()
    values = {f"env.{name}": value for name, value in locustfile.env.items() if name != ENDPOINTS}
    for name, value in locustfile.settings.items():
        if find_variable_for(f"load.locustfile.settings.{name}") not in from_secrets:
            values[f"settings.{name}"] = value
    values["indexUrl"] = locustfile.index_url or ""
    return describe_placeholders(
        [f"load.locustfile.{name}" for name in values if PLACEHOLDER in values[name]]
    )


class _MaskedOutput(io.BufferedIOBase):
    def __init__(self, target: BinaryIO) -> None:
        self._target = target

    def writable(self) -> bool:
        return True

    def fileno(self) -> int:
        return self._target.fileno()

    def write(self, data: Any) -> int:
        """Writes the bytes to the target with secrets masked, and flushes. Returns the unmasked length."""
        text = bytes(data).decode(errors="surrogateescape")
        self._target.write(SECRETS.masker.mask(text).encode(errors="surrogateescape"))
        self._target.flush()
        return len(data)


def mask_output() -> None:
    """Replaces `sys.stdout` and `sys.stderr`, to mask what this process prints or logs from now on, a line at
    a time.
    """
    for name in ("stdout", "stderr"):
        masked: Any = _MaskedOutput(getattr(sys, name).buffer)
        setattr(sys, name, io.TextIOWrapper(masked, "utf-8", "backslashreplace", line_buffering=True))


def mask_pages(app: Flask) -> None:
    """Adds a hook that masks the app's JSON, CSV and HTML responses: Locust's page, its report and its
    tables. What the lab's own routes serve is masked already.
    """
    from flask import request

    @app.after_request
    def mask(response: Response) -> Response:
        maskers = {"application/json": mask_json, "text/csv": mask_table, "text/html": _mask_page}
        masker = maskers.get(response.mimetype or "")
        if masker and not response.direct_passthrough and not request.path.startswith("/faultlab/"):
            with suppress(ValueError, csv.Error):  # A route of the locustfile's own may serve anything.
                response.set_data(masker(response.get_data(as_text=True), SECRETS.mask))
        return response


def _mask_page(page: str, mask: Callable[[str], str]) -> str:
    return mask_page(page, mask, SECRETS.masker.is_secret)
