"""The names of the files that lie near a Locust file and were not sent, and what the load missed of them.

The command lists the names, the load's pod notes when the user's code asks for one, and the judge reports it.
"""

import shlex
from collections.abc import Sequence
from enum import StrEnum
from typing import Final, Literal

import msgspec

from faultlab.contract.locustfile.files import BadFiles, pack, unpack

MAX_NAMES: Final = 5000
MAX_PACKED_BYTES: Final = 48 * 1024
MAX_UNPACKED_BYTES: Final = 4 * 1024**2
_MAX_MISSES_IN_MESSAGE: Final = 3


class Reason(StrEnum):
    """Why a file was not sent."""

    UNNAMED = "unnamed"
    CREDENTIAL = "credential"
    SUSPECT = "suspect"
    HIDDEN = "hidden"
    ENVIRONMENT = "environment"
    EARLIER_RUN = "earlierRun"
    IGNORED = "ignored"
    GIT_FAILED = "gitFailed"
    LINK = "link"
    OUTSIDE = "outside"
    ABSOLUTE = "absolute"
    HOME_FOLDER = "homeFolder"
    TOO_LARGE = "tooLarge"
    UNREADABLE = "unreadable"
    BAD_NAME = "badName"


REASON_PHRASES: Final = {
    Reason.UNNAMED: "is not named in the code",
    Reason.CREDENTIAL: "may hold secrets",
    Reason.SUSPECT: "may hold secrets",
    Reason.HIDDEN: "is hidden",
    Reason.ENVIRONMENT: "belongs to an environment or a cache",
    Reason.EARLIER_RUN: "belongs to an earlier run",
    Reason.IGNORED: "is ignored by git",
    Reason.GIT_FAILED: "may be ignored by git, which could not be asked",
    Reason.LINK: "is behind a link out of the folder",
    Reason.OUTSIDE: "is outside the project",
    Reason.ABSOLUTE: "has an absolute path, which leads nowhere in the pod",
    Reason.HOME_FOLDER: "is a guess in your home folder",
    Reason.TOO_LARGE: "does not fit",
    Reason.UNREADABLE: "cannot be read",
    Reason.BAD_NAME: "has a name that a manifest cannot hold",
}


class LeftBehind(msgspec.Struct, frozen=True, rename="camel"):
    """The files near a Locust file that were not sent.

    All paths are relative to one folder on the user's machine.
    """

    root: str = "."
    """The folder that became the root of the load's files."""
    command_folder: str = "."
    """Where the command ran, and so where the paths of `--include` start."""
    files: dict[str, Reason] = {}
    folders: dict[str, Reason] = {}
    """The folders whose files are not all listed."""
    absolute: dict[str, str] = {}
    """The code's absolute paths and patterns that find something there, each with its relative path."""

    def packed(self) -> str:
        """Returns this object as packed JSON, which is the text of `locustfile.leftBehind`."""
        return pack(msgspec.json.encode(self))


def read_left_behind(text: str) -> LeftBehind:
    """Unpacks and decodes the text of `locustfile.leftBehind`. Raises BadFiles if it is malformed."""
    try:
        return msgspec.json.decode(unpack("leftBehind", text, MAX_UNPACKED_BYTES), type=LeftBehind)
    except (BadFiles, msgspec.DecodeError, UnicodeDecodeError) as error:
        raise BadFiles("leftBehind is not what `faultlab run --locustfile` writes: leave it out") from error


Access = Literal["open", "probe", "glob", "list", "import"]
_VERBS: Final[dict[Access, str]] = {
    "open": "opened",
    "probe": "looked for",
    "glob": "searched for",
    "list": "listed the folder",
    "import": "imported",
}


class Miss(msgspec.Struct, frozen=True, rename="camel"):
    """The user's code asked for something that it would have found on the user's machine."""

    access: Access
    asked: str
    """The path or pattern as the user would type it, or the module's name."""
    file: str
    line: int
    """The innermost line in the user's own code."""
    first: str
    """The first of the files that it missed."""
    reason: Reason
    """Why that first file was not sent."""
    count: int
    include: tuple[str, ...]
    """The values of `--include` that send them."""


def describe_miss(miss: Miss) -> str:
    """Returns a sentence that names the line, the files, and the options to add."""
    what = f"{miss.file}, line {miss.line} {_VERBS[miss.access]} {miss.asked}"
    why = REASON_PHRASES[miss.reason]
    if miss.reason is Reason.ABSOLUTE:
        missed = "which is on your machine and not in the pod"
    elif miss.count > 1:
        missed = f"and {miss.count:,} files were not sent, such as {miss.first} (it {why})"
    elif miss.first == miss.asked:
        missed = f"which was not sent (it {why})"
    else:
        missed = f"and {miss.first} was not sent (it {why})"
    options = " ".join(f"--include {shlex.quote(value)}" for value in miss.include)
    advice = (
        f"write a relative path, and add {options}" if miss.reason is Reason.ABSOLUTE else f"add {options}"
    )
    sentence = f"{what}, {missed}: {advice}, or use --exclude for what the load does not need"
    return "".join(letter if letter.isprintable() else " " for letter in sentence)


def append_misses(problem: str, misses: Sequence[Miss]) -> str:
    """Appends the first misses to the reason why a load has failed, since they may be its cause."""
    return "; ".join([problem, *map(describe_miss, misses[:_MAX_MISSES_IN_MESSAGE])])
