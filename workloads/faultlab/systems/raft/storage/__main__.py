"""`python -m faultlab.systems.raft.storage DATA_DIR` does the same as `faultlab wal verify`.

It exists because the members' image has no `faultlab` command. It exits with 0 whenever there is a log, so
that an inspection pod counts as successful.
"""

import sys
from pathlib import Path

from faultlab.runtime.files import RealFiles

from .inspection import LogKeepsChanging, NoLogFound, find_member_directories, inspect_directory


def main(arguments: list[str]) -> None:
    """Prints the verdict on the log of each member id in the data directory; exits with a message if the
    arguments are wrong or the directory cannot be read.
    """
    if len(arguments) != 1 or arguments[0].startswith("-"):
        sys.exit("usage: python -m faultlab.systems.raft.storage DATA_DIR")
    files = RealFiles()
    try:
        for directory in find_member_directories(files, Path(arguments[0])):
            print(f"{directory}: {''.join(inspect_directory(files, directory).format_verdict())}")
    except (NoLogFound, LogKeepsChanging, OSError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main(sys.argv[1:])
