"""Installs the Python packages that a container requests, since pods cannot reach a package index.

A container whose image has an `installer` makes its request in the variable FAULTLAB_REQUIREMENTS, as JSON
with the `requirements` and pip's `variables`. The container's own `PIP_*` variables, such as a Secret's, take
precedence. The container then finds the packages' folder in FAULTLAB_INSTALLED, or the reason for a failure
in FAULTLAB_NOT_INSTALLED.
"""

import hashlib
import json
import os
import re
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from faultlab_embedded.images.build import Progress
from faultlab_embedded.images.cache import PACKAGES, Cache
from faultlab_embedded.images.errors import ImageError
from faultlab_embedded.images.folders import indexes

REQUEST = "FAULTLAB_REQUIREMENTS"
INSTALLED = "FAULTLAB_INSTALLED"
NOT_INSTALLED = "FAULTLAB_NOT_INSTALLED"
_TIMEOUT_S = 600
_MAX_REASON_LENGTH = 600


class PackageRequest(NamedTuple):
    """A container's request for packages. Equal requests share a folder."""

    installer: Sequence[str]
    """See `Image.installer`."""
    requirements: Sequence[str]
    variables: Mapping[str, str]


def parse_package_request(installer: Sequence[str], env: Mapping[str, str]) -> PackageRequest | None:
    """Returns the Python packages that a container's environment variables request, with pip's settings.

    Returns None if the request is absent, malformed or empty, or if there is no installer.
    """
    try:
        request = json.loads(env[REQUEST])
        requirements = list(map(str, request["requirements"]))
        variables = {**request["variables"], **env}
    except LookupError, ValueError, TypeError:
        return None
    pip_variables = {name: str(value) for name, value in variables.items() if name.startswith("PIP_")}
    return PackageRequest(installer, requirements, pip_variables) if installer and requirements else None


def install(cache: Cache, request: PackageRequest, progress: Progress) -> Path:
    """Installs the packages unless they are cached, and returns their folder. Raises ImageError."""

    def fill(staging: Path, _final: Path) -> None:
        progress("pip install", 0, 0)
        env = dict(os.environ)
        if "PIP_INDEX_URL" in request.variables:
            # An index in the user's own settings must not supply a private package's namesake.
            env |= {"PIP_EXTRA_INDEX_URL": " ", "PIP_FIND_LINKS": " ", "PIP_NO_INDEX": "0"}
        elif extra := indexes.find_unnamed_extra(indexes.read_machine_options({}), ()):
            raise ImageError(
                f"your pip settings have the extra index {extra}, in whose place pip may take a stranger's "
                "package of the same name: name the one index to use in the load's indexUrl"
            )
        result = subprocess.run(
            [*request.installer, str(staging), *request.requirements],
            cwd=staging.parent,
            env=env | dict(request.variables),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=_TIMEOUT_S,
        )
        if result.returncode:
            reason = re.sub(r"(?<=://)\S*@", "", " ".join(result.stderr.decode(errors="replace").split()))
            raise ImageError(reason[-_MAX_REASON_LENGTH:])

    name = hashlib.sha256(json.dumps(request, sort_keys=True).encode()).hexdigest()[:32]
    folder = cache.root / PACKAGES / name
    try:
        cache.fill(folder, fill, progress)
    except subprocess.TimeoutExpired as error:
        raise ImageError(f"pip took more than {_TIMEOUT_S // 60} minutes") from error
    except (OSError, ValueError) as error:
        raise ImageError(str(error)) from error
    return folder
