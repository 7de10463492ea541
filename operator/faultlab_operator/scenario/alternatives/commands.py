"""The bounds of `spec.invocation`, and the commands that are made from it.

The command line uses them without loading the models.
"""

import shlex
from collections.abc import Sequence
from typing import Final

MAX_ARGUMENTS: Final = 64
MAX_ARGUMENT_LENGTH: Final = 4096
_FILE_OPTIONS: Final = frozenset({"--locustfile", "--client", "--compose", "--kubeconfig"})


def names_files(arguments: Sequence[str]) -> bool:
    """Returns whether these options of `faultlab run` depend on the working directory."""
    return not _FILE_OPTIONS.isdisjoint(arguments)


def format_run_command(manifest: str, arguments: Sequence[str], directory: str) -> str:
    """Returns a shell command that runs a manifest of the current folder.

    Options that name files take effect in `directory`, where they were given. Absolute paths would not do,
    because the working directory also decides which files are sent with a load, and which a copy may mount.
    """
    if not (directory and names_files(arguments)):
        return shlex.join(["faultlab", "run", manifest, *arguments])
    command = f'faultlab run "$OLDPWD"/{shlex.quote(manifest)} {shlex.join(arguments)}'
    return run_in_directory(command, directory)


def run_in_directory(command: str, directory: str) -> str:
    """Returns a shell command that runs `command` in the directory, without moving the user's shell."""
    return f"(cd {shlex.quote(directory)} && {command})"
