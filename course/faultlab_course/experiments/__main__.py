"""`python -m faultlab_course.experiments LESSON SEED [NAME=VALUE ...]` prints a simulated run as JSON.

The operator calls this, because its loop must not wait. Exits 2 with a sentence for what cannot be run.
"""

import sys

import msgspec

from faultlab_course import catalogue
from faultlab_course.experiments import run_experiment


def main() -> int:
    """Runs a lesson's experiment and prints the run as JSON. Returns 0, or 2 after printing an error."""
    try:
        name, seed, *pairs = sys.argv[1:]
        lesson = catalogue.load(name)
        settings = lesson.resolve(dict(pair.split("=", 1) for pair in pairs))
        run = run_experiment(lesson.build_experiment(settings), int(seed), settings)
    except ValueError as error:  # The errors of course and experiments, and malformed arguments.
        print(" ".join(str(error).split()), file=sys.stderr)
        return 2
    sys.stdout.buffer.write(msgspec.json.encode(run))
    return 0


if __name__ == "__main__":
    sys.exit(main())
