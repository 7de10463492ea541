"""Takes a student through the seven steps of a lesson."""

from collections.abc import Callable, Mapping, Sequence
from itertools import zip_longest
from typing import Final

from rich import box
from rich.table import Table
from rich.text import Text

from faultlab.course import play, texts
from faultlab.course.documents import LessonOutcome, Opening, SideBySide, Suggestion
from faultlab.course.lesson import Lesson
from faultlab.course.run import Run, Step, Value
from faultlab_cli.docs.showing import USUAL_PORT
from faultlab_cli.learn.dialogue import Dialogue, Left
from faultlab_cli.learn.pictures import bars, picture
from faultlab_cli.learn.stepper import step_through

RunOf = Callable[[Mapping[str, Value]], Run]
"""Makes the lesson's run with these settings."""

_TWO_COLUMNS_FROM: Final = 60
"""The terminal width needed to list the steps of two runs side by side, and not one run after the other."""


def take(lesson: Lesson, settings: Mapping[str, Value], run_of: RunOf, dialogue: Dialogue) -> None:
    """Leads the student through the lesson. Raises StudentQuit if the student leaves before the end."""
    opening = play.opening(lesson, settings)
    _situation(dialogue, opening)

    dialogue.heading("2. Your prediction")
    dialogue.say(opening.question)
    dialogue.say("It is not scored. A guess is fine.", style="dim")
    predicted = dialogue.choose(opening.answers)

    dialogue.heading("3. The run")
    run = run_of(opening.settings)
    _origin(dialogue, opening, run)
    step_through(run, dialogue)

    outcome = play.outcome(lesson, run)
    _observation(dialogue, outcome, run)

    dialogue.heading("5. Why")
    dialogue.say(*outcome.predictions[predicted].paragraphs)
    dialogue.say(*(f"Note: {problem}." for problem in outcome.problems), style="yellow")
    dialogue.wait()

    dialogue.heading("6. Change one thing")
    other_run = run_of(_other_settings(dialogue, opening))
    _both_runs(dialogue, play.side_by_side(lesson, run, other_run), run, other_run)

    dialogue.heading("7. In an interview")
    dialogue.say(" ".join(outcome.interview))
    dialogue.say("Where the usual answer is too simple", style="bold")
    dialogue.say(outcome.too_simple)

    if opening.ending:
        dialogue.heading("Where to go from here")
    for suggestion in opening.ending:
        _suggest(dialogue, suggestion)
    for suggestion in opening.ending:
        if suggestion.answer and _wants_the_answer(dialogue):
            dialogue.console.print(Text(f"The answer to “{suggestion.heading}”", style="bold"))
            dialogue.say(suggestion.answer)


def offer_variations(lesson: Lesson, dialogue: Dialogue) -> None:
    """Prints the options with which the lesson can be taken again."""
    options = Table.grid(padding=(0, 2))
    options.add_column(overflow="fold")
    options.add_column(overflow="fold")
    for control in play.opening(lesson).controls:
        values = "|".join(option.spelled for option in control.options)
        options.add_row(f"  --set {control.name}={values}", control.title)
    if lesson.simulated is not None:
        options.add_row("  --seed NUMBER", "Another run of the simulator")
    if lesson.live is not None:
        options.add_row("  --live", "On real processes; needs Linux")
    dialogue.console.print("Done. You can take this lesson again with:")
    dialogue.console.print(options)
    if lesson.live is None:
        dialogue.say(f"It runs only in the simulator. {lesson.not_live}", style="dim")
    dialogue.console.print()


def _suggest(dialogue: Dialogue, suggestion: Suggestion) -> None:
    dialogue.console.print(Text(suggestion.heading, style="bold"))
    if suggestion.kind == "sandbox":
        dialogue.offer(
            f"{suggestion.text} The sandbox runs in a browser. Serve the site with `faultlab docs --serve`, "
            "and open this address (with another port, if that command prints one):",
            f"http://127.0.0.1:{USUAL_PORT}/learn/index.html{suggestion.target}",
        )
    elif line := suggestion.command or suggestion.target:
        dialogue.offer(suggestion.text, line)
    else:
        dialogue.say(suggestion.text)


def _wants_the_answer(dialogue: Dialogue) -> bool:
    """Asks whether to show a suggestion's answer. A pipe cannot be asked, so it always gets the answer."""
    if not dialogue.paced:
        return True
    try:
        return dialogue.read("Enter: finish, a: show the answer >") == "a"
    except Left:
        return False  # The lesson is over, so leaving now still counts as finishing it.


def _situation(dialogue: Dialogue, opening: Opening) -> None:
    dialogue.console.print(Text(opening.title, style="bold"))
    dialogue.say(f"{opening.chapter}, about {opening.minutes} minutes. Type q to leave.", style="dim")
    dialogue.heading("1. The situation")
    dialogue.say(*opening.situation)
    dialogue.console.print(picture(opening.members, opening.cut))
    dialogue.console.print()
    dialogue.wait()


def _origin(dialogue: Dialogue, opening: Opening, run: Run) -> None:
    programs = f" ({', '.join(dict.fromkeys(run.programs.values()))})" if run.programs else ""
    if run.origin == "simulated":
        dialogue.say(f"The lab's own servers ran in its simulator, with seed {run.seed}.", style="dim")
    elif run.origin == "recorded":
        recording = f"This is a recording of real servers{programs}. To run them yourself, on Linux:"
        dialogue.offer(recording, opening.command)
    else:
        dialogue.say(f"This has just run on real processes{programs}.", style="dim")
        if opening.source == "simulated":
            dialogue.say(
                "Servers have other names here, and many clients play the people's parts.", style="dim"
            )


def _observation(dialogue: Dialogue, outcome: LessonOutcome, run: Run) -> None:
    dialogue.heading("4. What happened?")
    if outcome.question != "What happened?":
        dialogue.say(outcome.question)
    reply = outcome.observations[dialogue.choose([observation.text for observation in outcome.observations])]
    dialogue.say(*reply.paragraphs)
    if reply.right:
        dialogue.wait()
    elif dialogue.paced and dialogue.read("Enter: go on, r: see the run again >") == "r":
        step_through(run, dialogue)


def _other_settings(dialogue: Dialogue, opening: Opening) -> dict[str, Value]:
    control = opening.controls[0]
    current = next(option for option in control.options if option.value == opening.settings[control.name])
    others = [option for option in control.options if option is not current]
    dialogue.say(opening.invitation)
    if dialogue.paced and len(others) > 1:
        dialogue.say(f"{control.title}: it was {current.label}. What shall it be now?")
        chosen = others[dialogue.choose([option.label for option in others])]
    else:
        chosen = next(option for option in others if option.value == opening.other_settings[control.name])
        dialogue.say(f"{control.title}: {chosen.label}, instead of {current.label}.")
        dialogue.wait()
    return opening.settings | {control.name: chosen.value}


def _both_runs(dialogue: Dialogue, compared: SideBySide, run: Run, other: Run) -> None:
    runs = (other, run) if compared.swapped else (run, other)
    labels = (compared.heading.first, compared.heading.second)
    if dialogue.console.width >= _TWO_COLUMNS_FROM:
        dialogue.console.print(_steps(labels, runs))
        dialogue.console.print()
    else:
        for label, single_run in zip(labels, runs, strict=True):
            dialogue.console.print(_steps([label], [single_run]))
            dialogue.console.print()
    dialogue.wait()
    _series(dialogue, labels, runs)
    facts = _table([compared.heading.title, *labels])
    for row in compared.rows:
        facts.add_row(row.title, row.first, row.second, style="bold" if row.differs else None)
    dialogue.console.print(facts)
    dialogue.console.print()
    dialogue.say(*compared.paragraphs)
    dialogue.say(*(f"Note: {problem}." for problem in compared.problems), style="yellow")
    if dialogue.paced and dialogue.read("Enter: go on, r: step through the new run >") == "r":
        step_through(other, dialogue)


def _steps(labels: Sequence[str], runs: Sequence[Run]) -> Table:
    table = _table(labels, ratio=1)
    for steps in zip_longest(*(run.steps for run in runs)):
        table.add_row(*map(_moment, steps))
    return table


def _moment(step: Step | None) -> Text:
    return Text.assemble((f"{texts.format_duration(step.at_ms)}: ", "dim"), step.text) if step else Text()


def _series(dialogue: Dialogue, labels: Sequence[str], runs: Sequence[Run]) -> None:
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
            chart = bars(series, console.width - 4, top=top, ascii_only=console.options.ascii_only)
            console.print(f"  |{chart}|")
        console.print()


def _table(headings: Sequence[str], ratio: int | None = None) -> Table:
    table = Table(box=box.SIMPLE_HEAD, show_edge=False, pad_edge=False, expand=ratio is not None)
    for heading in headings:
        table.add_column(heading, overflow="fold", ratio=ratio)
    return table
