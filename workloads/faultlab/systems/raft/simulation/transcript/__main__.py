"""Checks Raft transcripts against the core, or fills in their output."""

import argparse
import difflib
import sys
from pathlib import Path

from .interpreter import run_page


def main(argv: list[str] | None = None) -> int:
    """Runs the transcripts of the given pages and prints the differences, or rewrites the pages with
    `--rewrite`. Returns 0 if all pages match or were rewritten, 1 if one differs, and 2 if one cannot be run.
    """
    parser = argparse.ArgumentParser(
        prog="python -m faultlab.systems.raft.simulation.transcript", description=__doc__
    )
    parser.add_argument("pages", nargs="+", type=Path, help="Markdown files with `transcript` blocks")
    parser.add_argument("--rewrite", action="store_true", help="write the actual output into the files")
    args = parser.parse_args(argv)
    code = 0
    for path in args.pages:
        try:
            recorded = path.read_text(encoding="utf-8")
            actual = run_page(recorded)
            if args.rewrite:
                path.write_text(actual, encoding="utf-8")
                continue
        except (OSError, ValueError) as error:
            sys.stderr.write(f"{path}: {error}\n")
            return 2
        if actual != recorded:
            before, after = recorded.splitlines(keepends=True), actual.splitlines(keepends=True)
            sys.stdout.writelines(difflib.unified_diff(before, after, str(path), "actual"))
            code = 1
    return code


if __name__ == "__main__":
    sys.exit(main())
