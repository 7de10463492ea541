"""Takes a student through the seven steps of a lesson."""

from collections.abc import Callable, Mapping, Sequence
from itertools import zip_longest
from typing import Final

from rich import box
from rich.table import Table
from rich.text import Text

from faultlab_course import play, texts
from faultlab_course.cli.learn.diagrams import draw_bars, draw_diagram
from faultlab_course.cli.learn.dialogue import Dialogue, StudentQuit
from faultlab_course.cli.learn.stepper import step_through
from faultlab_course.documents import LessonOutcome, Opening, SideBySide, Suggestion
from faultlab_course.lesson import Lesson
from faultlab_course.run import Run, Step, Value

RunFactory = Callable[[Mapping[str, Value]], Run]
"""Makes the lesson's run with these settings."""

_MIN_TWO_COLUMN_WIDTH: Final = 60
"""The terminal width needed to list the steps of two runs side by side, and not one run after the other."""


def take_lesson(
    lesson: Lesson, settings: Mapping[str, Value], make_run: RunFactory, dialogue: Dialogue
) -> None:
    """Leads the student through the lesson, from a prediction to a second run with other settings.

    Raises StudentQuit if the student leaves before the end.
    """
    opening = play.build_opening(lesson, settings)
    _show_situation(dialogue, opening)

    dialogue.print_heading("2. Your prediction")
    dialogue.print_paragraphs(opening.question)
    dialogue.print_paragraphs("It is not scored. A guess is fine.", style="dim")
    predicted = dialogue.choose(opening.answers)

    dialogue.print_heading("3. The run")
    run = make_run(opening.settings)
    _describe_origin(dialogue, opening, run)
    step_through(run, dialogue)

    outcome = play.build_outcome(lesson, run)
    _ask_what_happened(dialogue, outcome, run)

    dialogue.print_heading("5. Why")
    dialogue.print_paragraphs(*outcome.predictions[predicted].paragraphs)
    dialogue.print_paragraphs(*(f"Note: {problem}." for problem in outcome.problems), style="yellow")
    dialogue.wait()

    dialogue.print_heading("6. Change one thing")
    other_run = make_run(_choose_other_settings(dialogue, opening))
    _compare_runs(dialogue, play.build_side_by_side(lesson, run, other_run), run, other_run)

    dialogue.print_heading("7. In an interview")
    dialogue.print_paragraphs(" ".join(outcome.interview))
    dialogue.print_paragraphs("Where the usual answer is too simple", style="bold")
    dialogue.print_paragraphs(outcome.too_simple)

    if opening.ending:
        dialogue.print_heading("Where to go from here")
    for suggestion in opening.ending:
        _print_suggestion(dialogue, suggestion)
    for suggestion in opening.ending:
        if suggestion.answer and _wants_the_answer(dialogue):
            dialogue.console.print(Text(f"The answer to “{suggestion.heading}”", style="bold"))
            dialogue.print_paragraphs(suggestion.answer)


def offer_variations(lesson: Lesson, dialogue: Dialogue) -> None:
    """Prints the options with which the lesson can be taken again."""
    options = Table.grid(padding=(0, 2))
    options.add_column(overflow="fold")
    options.add_column(overflow="fold")
    for control in play.build_opening(lesson).controls:
        values = "|".join(option.spelled for option in control.options)
        options.add_row(f"  --set {control.name}={values}", control.title)
    if lesson.simulated is not None:
        options.add_row("  --seed NUMBER", "Another run of the simulator")
    if lesson.live is not None:
        options.add_row("  --live", "On real processes; needs Linux")
    dialogue.console.print("Done. You can take this lesson again with:")
    dialogue.console.print(options)
    if lesson.live is None:
        dialogue.print_paragraphs(f"It runs only in the simulator. {lesson.not_live}", style="dim")
    dialogue.console.print()


def _print_suggestion(dialogue: Dialogue, suggestion: Suggestion) -> None:
    """Prints a suggestion's heading and text, with its command or address if it has one."""
    dialogue.console.print(Text(suggestion.heading, style="bold"))
    if suggestion.kind == "sandbox":
        dialogue.suggest_command(
            f"{suggestion.text} This command opens the sandbox in a browser:",
            f'faultlab sandbox "{suggestion.target}"',
        )
    elif line := suggestion.command or suggestion.target:
        dialogue.suggest_command(suggestion.text, line)
    else:
        dialogue.print_paragraphs(suggestion.text)


def _wants_the_answer(dialogue: Dialogue) -> bool:
    """Asks whether to show a suggestion's answer, and returns the choice; quitting counts as no.

    A pipe cannot be asked, so it always gets the answer.
    """
    if not dialogue.is_interactive:
        return True
    try:
        return dialogue.read("Enter: finish, a: show the answer >") == "a"
    except StudentQuit:
        return False  # The lesson is over, so leaving now still counts as finishing it.


def _show_situation(dialogue: Dialogue, opening: Opening) -> None:
    """Prints the lesson's title, opening situation and diagram, and waits for the student."""
    dialogue.console.print(Text(opening.title, style="bold"))
    dialogue.print_paragraphs(
        f"{opening.chapter}, about {opening.minutes} minutes. Type q to leave.", style="dim"
    )
    dialogue.print_heading("1. The situation")
    dialogue.print_paragraphs(*opening.situation)
    dialogue.console.print(draw_diagram(opening.members, opening.cut))
    dialogue.console.print()
    dialogue.wait()


def _describe_origin(dialogue: Dialogue, opening: Opening, run: Run) -> None:
    """Tells the student whether the run was simulated, recorded or just run on real processes."""
    programs = f" ({', '.join(dict.fromkeys(run.programs.values()))})" if run.programs else ""
    if run.origin == "simulated":
        dialogue.print_paragraphs(
            f"The lab's own servers ran in its simulator, with seed {run.seed}.", style="dim"
        )
    elif run.origin == "recorded":
        recording = f"This is a recording of real servers{programs}. To run them yourself, on Linux:"
        dialogue.suggest_command(recording, opening.command)
    else:
        dialogue.print_paragraphs(f"This has just run on real processes{programs}.", style="dim")
        if opening.source == "simulated":
            dialogue.print_paragraphs(
                "Servers have other names here, and many clients play the people's parts.", style="dim"
            )


def _ask_what_happened(dialogue: Dialogue, outcome: LessonOutcome, run: Run) -> None:
    """Lets the student choose an observation, prints the reply, and offers a replay if it was wrong."""
    dialogue.print_heading("4. What happened?")
    if outcome.question != "What happened?":
        dialogue.print_paragraphs(outcome.question)
    reply = outcome.observations[dialogue.choose([observation.text for observation in outcome.observations])]
    dialogue.print_paragraphs(*reply.paragraphs)
    if reply.right:
        dialogue.wait()
    elif dialogue.is_interactive and dialogue.read("Enter: go on, r: see the run again >") == "r":
        step_through(run, dialogue)


def _choose_other_settings(dialogue: Dialogue, opening: Opening) -> dict[str, Value]:
    """Returns the settings for the second run, with another value for the first control.

    The student chooses the value if there are several and the session is interactive.
    """
    control = opening.controls[0]
    current = next(option for option in control.options if option.value == opening.settings[control.name])
    others = [option for option in control.options if option is not current]
    dialogue.print_paragraphs(opening.invitation)
    if dialogue.is_interactive and len(others) > 1:
        dialogue.print_paragraphs(
            f"The setting “{control.title}” was “{current.label}”. What shall it be now?"
        )
        chosen = others[dialogue.choose([option.label for option in others])]
    else:
        chosen = next(option for option in others if option.value == opening.other_settings[control.name])
        dialogue.print_paragraphs(
            f"The setting “{control.title}” changes from “{current.label}” to “{chosen.label}”."
        )
        dialogue.wait()
    return opening.settings | {control.name: chosen.value}


def _compare_runs(dialogue: Dialogue, comparison: SideBySide, run: Run, other_run: Run) -> None:
    """Shows the steps, series and facts of two runs side by side, and offers to step through the second."""
    runs = (other_run, run) if comparison.swapped else (run, other_run)
    labels = (comparison.heading.first, comparison.heading.second)
    if dialogue.console.width >= _MIN_TWO_COLUMN_WIDTH:
        dialogue.console.print(_build_steps_table(labels, runs))
        dialogue.console.print()
    else:
        for label, single_run in zip(labels, runs, strict=True):
            dialogue.console.print(_build_steps_table([label], [single_run]))
            dialogue.console.print()
    dialogue.wait()
    _print_series(dialogue, labels, runs)
    facts = _create_table([comparison.heading.title, *labels])
    for row in comparison.rows:
        facts.add_row(row.title, row.first, row.second, style="bold" if row.differs else None)
    dialogue.console.print(facts)
    dialogue.console.print()
    dialogue.print_paragraphs(*comparison.paragraphs)
    dialogue.print_paragraphs(*(f"Note: {problem}." for problem in comparison.problems), style="yellow")
    if dialogue.is_interactive and dialogue.read("Enter: go on, r: step through the new run >") == "r":
        step_through(other_run, dialogue)


def _build_steps_table(labels: Sequence[str], runs: Sequence[Run]) -> Table:
    """Returns a table of the runs side by side, with a step's time and narration in each cell."""
    table = _create_table(labels, ratio=1)
    for steps in zip_longest(*(run.steps for run in runs)):
        table.add_row(*map(_format_step, steps))
    return table


def _format_step(step: Step | None) -> Text:
    """Returns a step's time and text as a table cell, which is empty for None."""
    return Text.assemble((f"{texts.format_duration(step.at_ms)}: ", "dim"), step.text) if step else Text()


def _print_series(dialogue: Dialogue, labels: Sequence[str], runs: Sequence[Run]) -> None:
    """Draws each series that both runs have, on a common scale."""
    console = dialogue.console
    second_by_title = {series.title: series for series in runs[1].series}
    for first in runs[0].series:
        second = second_by_title.get(first.title)
        if second is None or not first.points or not second.points:
            continue
        top = max(value for _, value in (*first.points, *second.points))
        console.print(
            Text(f"{first.title} (a full bar is {texts.format_value(top, 'number')})", style="bold")
        )
        for label, series in zip(labels, (first, second), strict=True):
            console.print(
                f"  {label}, over {texts.format_duration(series.points[-1][0] - series.points[0][0])}"
            )
            chart = draw_bars(series, console.width - 4, top=top, ascii_only=console.options.ascii_only)
            console.print(f"  |{chart}|")
        console.print()


def _create_table(headings: Sequence[str], ratio: int | None = None) -> Table:
    """Returns an empty table with the headings. With `ratio`, equal columns fill the whole width."""
    table = Table(box=box.SIMPLE_HEAD, show_edge=False, pad_edge=False, expand=ratio is not None)
    for heading in headings:
        table.add_column(heading, overflow="fold", ratio=ratio)
    return table
