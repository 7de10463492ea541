"""The environment variables by which a load's pod gets its Secrets' values, packages, files and members."""

import json
import os
from collections.abc import Mapping, Sequence
from typing import Final

SECRET_VARIABLES: Final = "FAULTLAB_SECRET_VARIABLES"
"""Lists the names of all variables that came from a Secret, separated by commas."""
FURTHER_FILES_VARIABLE: Final = "FAULTLAB_FURTHER_LOCUSTFILES"
"""Lists the Locust files that run beside the first, by their paths from its folder, one on each line."""
LOGIN_VARIABLES: Final = {"username": "FAULTLAB_USERNAME", "password": "FAULTLAB_PASSWORD"}
"""The variable for each key of a login's Secret."""
MEMBERS_VARIABLE: Final = "FAULTLAB_MEMBERS"
"""Lists the members of the lab's store as HOST:PORT, separated by commas. It is not set for other systems."""
INDEX_VARIABLE: Final = "PIP_INDEX_URL"
"""pip's own variable for the package index, whose URL may contain a login."""
REQUIREMENTS_VARIABLE: Final = "FAULTLAB_REQUIREMENTS"
"""Asks a node whose pods reach no index to install packages beforehand; other nodes ignore it. It has JSON:
the `requirements`, and pip's `variables` other than those from Secrets."""
INSTALLED_VARIABLE: Final = "FAULTLAB_INSTALLED"
"""The folder into which such a node has installed the packages."""
NOT_INSTALLED_VARIABLE: Final = "FAULTLAB_NOT_INSTALLED"
"""The reason why such a node could not install the packages."""


def encode_requirements_request(
    requirements: Sequence[str], index_url: str | None, env: Mapping[str, str]
) -> str:
    """Returns the value of REQUIREMENTS_VARIABLE for a load with this index and these variables."""
    variables = {name: value for name, value in env.items() if name.startswith("PIP_")}
    if index_url:
        variables[INDEX_VARIABLE] = index_url
    return json.dumps({"requirements": list(requirements), "variables": variables}, sort_keys=True)


def list_secret_variables() -> list[str]:
    """Returns the names of this process's variables that came from a Secret."""
    return [name for name in os.environ.get(SECRET_VARIABLES, "").split(",") if name]
