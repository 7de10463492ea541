"""Records the runs of the lessons on real servers: `make recordings [LESSONS="NAME ..."] [FROM="DIR ..."]`.

Each lesson is run live with each of its settings. With `--from` nothing runs: each recording is made from the
last of those stored runs that fits it, and stays as it is if none does.
"""

import argparse
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

import msgspec

from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.errors import CliError
from faultlab_course import catalogue, play, recordings
from faultlab_course.cli.learn.live import run_live
from faultlab_course.errors import CourseError
from faultlab_course.lesson import Lesson
from faultlab_course.real_runs.scenarios import adapt_to_lesson, build_lesson_manifest, is_run_of
from faultlab_course.real_runs.stored import read_lesson_run
from faultlab_course.run import Run, Value
from faultlab_operator.runs.errors import RecordError
from faultlab_operator.runs.reading import read_record


def lessons(names: Sequence[str]) -> Iterator[Lesson]:
    """Yields the lessons with these names, or else all that have recordings. Raises CourseError."""
    for name in names or catalogue.list_lesson_names():
        lesson = catalogue.load(name)
        if lesson.simulated is None:
            yield lesson
        elif names:
            raise CourseError(f"{name} runs in the simulator, and has no recordings")


def stored_run(lesson: Lesson, settings: Mapping[str, Value], folders: Sequence[Path]) -> Run | None:
    """Returns the last stored run that fits, or None. Raises CourseError if that run proves nothing."""
    manifest = build_lesson_manifest(lesson.build_live_run(settings), SCENARIOS.folder)
    for folder in reversed(folders):
        if is_run_of(read_record(folder), manifest):
            return adapt_to_lesson(read_lesson_run(folder), lesson, settings)
    return None


def write(lesson: Lesson, run: Run) -> None:
    """Writes the recording, one step a line for readable diffs.

    Raises CourseError if it does not fit the lesson.
    """
    if problems := play.build_outcome(lesson, run).problems:
        raise CourseError(
            f"the run does not fit the lesson: {'; '.join(problems)}; its facts are {run.facts}"
        )
    text = msgspec.json.encode(msgspec.structs.replace(run, origin="recorded"))
    recordings.get_path(lesson, run.settings).write_bytes(text.replace(b'{"atMs"', b'\n{"atMs"') + b"\n")


def main(arguments: Sequence[str]) -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("lessons", nargs="*", metavar="LESSON")
    parser.add_argument("--from", dest="folders", nargs="+", type=Path, metavar="DIR")
    options = parser.parse_args(arguments)
    try:
        chosen = list(lessons(options.lessons))
    except CourseError as error:
        parser.error(str(error))
    failed = False
    for lesson in chosen:
        for settings in recordings.list_setting_combinations(lesson):
            name = recordings.get_path(lesson, settings).name
            try:
                live = options.folders is None
                run = run_live(lesson, settings) if live else stored_run(lesson, settings, options.folders)
                if run is not None:
                    write(lesson, run)
                print(f"{name}: {'no stored run fits' if run is None else 'recorded'}")
            except (CliError, CourseError, RecordError) as error:
                print(f"{name}: {error}", file=sys.stderr)
                failed = True
    return int(failed)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
