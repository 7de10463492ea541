"""Checks a client's configuration, and lays out its files and packages, before Locust starts."""

import os
from pathlib import Path

from msgspec.structs import replace

from faultlab.contract.load import LoadConfig, Locustfile
from faultlab.contract.locustfile.files import BadFiles
from faultlab.contract.locustfile.left_behind import read_left_behind
from faultlab.contract.own_client import CLIENT_WORKLOADS, SPEAKS
from faultlab.load.service import own_file
from faultlab.load.service.errors import LocustfileError
from faultlab.masking.load import SECRETS, find_placeholder_problem, mask_output

PACKAGES: list[str] = []
"""The folders with the client's requirements. Workers inherit them."""


def find_config_problem(config: LoadConfig) -> str | None:
    """Describes a setting that does not fit the user's own client; None if there is none."""
    client = config.client
    if client is None or config.speaks != SPEAKS or config.locustfile is not None:
        return f"client and speaks: {SPEAKS} need each other, and no locustfile"
    workload = CLIENT_WORKLOADS.get(client.workload)
    if workload is None:
        return f"workload: write one of {', '.join(CLIENT_WORKLOADS)}"
    weights = workload.weights if client.weights is None else client.weights
    if (
        not weights.keys() <= workload.weights.keys()
        or not any(weights.values())
        or min(weights.values()) < 0
    ):
        return f"mix: the workload {client.workload} needs weights for {', '.join(workload.weights)}"
    if not config.data_dir.startswith("/"):
        return "dataDir: write an absolute path, because a client runs in a folder of its own"
    for name, value in client.code.env.items():
        if not name or "=" in name or "\0" in name + value:
            return f"client.env: {name!r} cannot be an environment variable; write NAME: VALUE"
    if client.code.left_behind:
        try:
            read_left_behind(client.code.left_behind)
        except BadFiles as error:
            return f"client: {error}"
    return None


def prepare(code: Locustfile, data_dir: Path, field: str = "client") -> None:
    """Lays out a client's or a lock's files, installs its missing packages, changes into its folder, and
    masks all output. Raises `LocustfileError`, which names the manifest's `field`, if the code is unusable.
    """
    if problem := find_placeholder_problem(code):
        raise LocustfileError(problem.replace("locustfile", field))
    try:
        # Only the client's process gets the packages, so they cannot replace the load's own.
        own_file.prepare(replace(code, requirements=()), data_dir)
    finally:  # An error may repeat a secret too.
        root = own_file.locate_working_copy(code, data_dir).root
        SECRETS.learn_configuration(code, "", root, own_file.config_file(data_dir))
        mask_output()
    if code.requirements:
        from faultlab.load.service.packages import install_missing  # Slow to import.

        os.environ.update({name: value for name, value in code.env.items() if name.startswith("PIP_")})
        PACKAGES[:] = install_missing(code.requirements, code.index_url, data_dir / "packages", field)
