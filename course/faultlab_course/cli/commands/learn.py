"""`faultlab learn`: the course."""

# Imports inside functions are deferred to keep start-up fast.

from pathlib import Path
from typing import Annotated, Final

import typer

from faultlab_cli.errors import CliError
from faultlab_cli.terminal.documents import Output, print_document
from faultlab_course.errors import CourseError

MAX_SEED: Final = 2**32 - 1
MAX_WEB_SEED: Final = 999_999_999
"""The largest seed that the player's links take."""
_SEED_NEEDS_SIMULATOR: Final = (
    "--seed applies only to a run in the simulator, and this lesson's run is recorded or live"
)


def _complete(incomplete: str) -> list[str]:
    """Returns the lesson names that begin with the typed text, for shell completion."""
    from faultlab_course import catalogue

    return [name for name in catalogue.list_lesson_names() if name.startswith(incomplete)]


def learn(
    name: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="[LESSON]",
            help="A lesson's name, a `.toml` file of your own, or a topic whose lessons to list.",
            autocompletion=_complete,
        ),
    ] = None,
    settings: Annotated[
        list[str] | None,
        typer.Option("--set", metavar="NAME=VALUE", help="Change a setting of the lesson. May be repeated."),
    ] = None,
    seed: Annotated[
        int | None, typer.Option(min=0, max=MAX_SEED, help="Seed for a simulated lesson.")
    ] = None,
    live: Annotated[bool, typer.Option("--live", help="Run it on real processes. Needs Linux.")] = False,
    web: Annotated[
        bool, typer.Option("--web", help="Open the course in a browser, and serve it until Ctrl-C.")
    ] = False,
    port: Annotated[
        int,
        typer.Option(
            min=0, max=65535, help="For --web: the port; 0 means 8087, or a free port if that is taken."
        ),
    ] = 0,
    no_open: Annotated[bool, typer.Option("--no-open", help="For --web: only print the link.")] = False,
    reset: Annotated[
        bool, typer.Option("--reset", help="Forget your progress, and the code that you wrote in a browser.")
    ] = False,
    output: Annotated[
        Output,
        typer.Option("--output", "-o", help="json or yaml prints the chapters, and what you have done."),
    ] = Output.table,
) -> None:
    """Take a lesson: predict what a fault will do, watch it, and learn why.

    Without a lesson, lists the chapters and what you have done. With a topic, such as `raft`, lists its
    lessons. From a pipe it reads two letters, one on each line: your prediction, and what happened.
    """
    lesson = " ".join(name) if name else None
    if lesson is None and (settings or seed is not None or live):
        raise CliError("--set, --seed and --live apply to one lesson: name it; `faultlab learn` lists them")
    if lesson is not None and reset:
        raise CliError("--reset forgets all progress: leave the lesson out")
    if output is not Output.table and (lesson is not None or reset):
        raise CliError("--output applies only to the list of lessons: faultlab learn -o json")
    if web and (live or reset or output is not Output.table):
        raise CliError("--live, --reset and --output apply only in the terminal: leave them or --web out")
    if not web and (port or no_open):
        raise CliError("--port and --no-open apply only to --web: add it, or leave them out")
    try:
        if web:
            fragment = _make_fragment(lesson, _parse_settings(settings or []), seed) if lesson else ""
            from faultlab_course.cli.learn import web_server

            web_server.serve(fragment, port, open_browser=not no_open)
        elif lesson is not None and _is_topic(lesson):
            _search(lesson, has_options=bool(settings or seed is not None or live))
        elif lesson is not None:
            _take_lesson(lesson, _parse_settings(settings or []), seed, live=live)
        elif reset:
            _reset()
        else:
            _list_course(output)
    except CourseError as error:
        raise CliError(str(error)) from error


def _parse_settings(settings: list[str]) -> dict[str, str]:
    """Parses the NAME=VALUE pairs of `--set`. Raises CliError for a pair without `=`."""
    pairs = {}
    for setting in settings:
        name, equals, value = setting.partition("=")
        if not equals:
            raise CliError(f"--set {setting!r} is not NAME=VALUE")
        pairs[name] = value
    return pairs


def _make_fragment(name: str, overrides: dict[str, str], seed: int | None) -> str:
    """Returns the fragment of the link to a lesson or an exercise. Raises CliError or CourseError."""
    from urllib.parse import urlencode

    from faultlab_course import catalogue
    from faultlab_course.exercises.exercise import load_definitions
    from faultlab_course.run import format_setting_value

    if name.endswith(".toml"):
        raise CliError("a lesson file of your own plays only in the terminal: leave --web out")
    if _is_topic(name) and name in load_definitions():
        if overrides or seed is not None:
            raise CliError(f"{name} is an exercise, so it takes neither --set nor --seed")
        return f"#{urlencode({'exercise': name})}"
    lesson = catalogue.load(name)
    settings = lesson.resolve(overrides)
    fields = {"lesson": name} | {setting: format_setting_value(settings[setting]) for setting in overrides}
    if seed is not None:
        if lesson.simulated is None:
            raise CliError(_SEED_NEEDS_SIMULATOR)
        if seed > MAX_WEB_SEED:
            raise CliError(f"with --web, the seed is at most {MAX_WEB_SEED}")
        fields["seed"] = str(seed)
    return f"#{urlencode(fields)}"


def _reset() -> None:
    """Forgets the student's progress, and says so."""
    from faultlab_course.cli.learn import progress

    progress.reset()
    typer.echo("No lesson, exercise or challenge is marked as done any more.")


def _list_course(output: Output) -> None:
    """Prints the chapters and exercises with the student's progress, in the chosen format."""
    from faultlab_course import play
    from faultlab_course.cli.learn import listing, progress
    from faultlab_course.exercises import list_exercises

    contents = play.build_contents()
    done = progress.read_done("lessons")
    solved = progress.read_done("exercises")
    if output is Output.table:
        listing.print_course(contents, done, list_exercises(), solved)
        return
    document = {
        "firstPath": contents.first_path,
        "chapters": contents.chapters,
        "exercises": [{"name": exercise.name, "title": exercise.title} for exercise in list_exercises()],
        "done": {"lessons": sorted(done), "exercises": sorted(solved)},
    }
    print_document(document, output)


def _is_topic(name: str) -> bool:
    """Returns whether the argument is neither a lesson's name nor a `.toml` file."""
    from faultlab_course import catalogue

    return not name.endswith(".toml") and name not in catalogue.list_lesson_names()


def _search(topic: str, *, has_options: bool) -> None:
    """Prints the lessons and exercises on a topic.

    Raises CliError if the topic is an exercise's name, and CourseError if no lesson matches or `has_options`
    is set.
    """
    from faultlab_course import catalogue, exercises, topics
    from faultlab_course.cli.learn import listing, progress

    if topic == "sandbox":
        raise CliError("the sandbox has a command of its own: faultlab sandbox")
    # The list of lessons has the exercises too.
    if topic in [exercise.name for exercise in exercises.list_exercises()]:
        raise CliError(f"{topic} is an exercise: faultlab exercise {topic}")
    matches = topics.find_matches(topic)
    if not matches.lessons or has_options:
        raise catalogue.make_unknown_lesson_error(topic)
    listing.print_matches(
        matches.lessons, progress.read_done("lessons"), matches.exercises, progress.read_done("exercises")
    )


def _check_scenario(file: str, scenario: str) -> None:
    """Raises CliError if the scenario that a lesson file's ending names is not in the library.

    The lesson's own validation cannot check this, because it also runs in a browser, without the library.
    """
    from faultlab_cli.bundled.library import SCENARIOS

    try:
        SCENARIOS.read_text(scenario)
    except CliError as error:
        raise CliError(f"{Path(file).name}: ending.scenario: {error}") from error


def _take_lesson(name: str, overrides: dict[str, str], seed: int | None, *, live: bool) -> None:
    """Takes the student through a bundled lesson or a `.toml` file.

    After a bundled lesson, marks it as done and suggests the next one.
    """
    from faultlab_course import catalogue, play
    from faultlab_course.cli.learn import lesson_flow, listing, progress, runs
    from faultlab_course.cli.learn.dialogue import Dialogue, StudentQuit

    is_file = name.endswith(".toml")
    lesson = catalogue.read(Path(name)) if is_file else catalogue.load(name)
    settings = lesson.resolve(overrides)
    if live:
        lesson.build_live_run(settings)  # refuses now, and not after the prediction
    if seed is not None and (live or lesson.simulated is None):
        raise CliError(_SEED_NEEDS_SIMULATOR)
    chosen_seed = lesson.seed if seed is None else seed

    if is_file and lesson.ending.scenario:
        _check_scenario(name, lesson.ending.scenario)
    if is_file and lesson.simulated is not None:
        # Only a run finds every wrong field, and an author should hear of them before any question.
        for run_settings in (settings, lesson.get_comparison_settings(settings)):
            runs.run_lesson(lesson, run_settings, chosen_seed)

    dialogue = Dialogue()
    try:
        lesson_flow.take_lesson(
            lesson,
            settings,
            lambda run_settings: runs.run_lesson(lesson, run_settings, chosen_seed, live=live),
            dialogue,
        )
    except StudentQuit:
        dialogue.print_paragraphs("You left before the end, so the lesson is not marked as done.")
        return
    if is_file:
        return
    progress.mark_done("lessons", name)
    lesson_flow.offer_variations(lesson, dialogue)
    if next_name := listing.find_next_lesson(
        play.build_contents(), progress.read_done("lessons"), after=name
    ):
        dialogue.suggest_command(f"Next: {catalogue.load(next_name).title}", f"faultlab learn {next_name}")
