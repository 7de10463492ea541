"""Shows a run step by step."""

from collections.abc import Sequence
from typing import Final

from rich.console import Console
from rich.text import Text

from faultlab_course.cli.learn.diagrams import draw_diagram
from faultlab_course.cli.learn.dialogue import Dialogue, create_reading_console
from faultlab_course.cli.learn.mechanism import CHANGE_MARKER, is_same_state, render_state
from faultlab_course.run import Run, Step
from faultlab_course.texts import format_duration

AUTOPLAY_STEP_S: Final = 2.5
"""How long each step is shown while the run plays by itself."""
_KEYS: Final = "Enter: next, b: back, p: play, NUMBER: that step, e: end, q: leave >"
_KEYS_AT_THE_END: Final = "That was the last step. Enter: go on, b: back, NUMBER: that step >"


def print_steps(run: Run, console: Console | None = None) -> None:
    """Prints all steps without prompting, the folded ones in short form.

    A table is printed again only when it has changed.
    """
    console = console or create_reading_console()
    folded = find_folded_steps(run.steps)
    last_shown: int | None = None
    for index in range(len(run.steps)):
        if index in folded:
            _print_folded(console, run, index)
        else:
            _print_step(console, run, index, last_shown, only_changed=True)
            last_shown = index


def step_through(run: Run, dialogue: Dialogue | None = None) -> None:
    """Lets the student step through the run, or prints all steps if the input is a pipe.

    Raises StudentQuit.
    """
    dialogue = dialogue or Dialogue()
    if not dialogue.is_interactive:
        print_steps(run, dialogue.console)
        return
    folded = find_folded_steps(run.steps)
    stops = [index for index in range(len(run.steps)) if index not in folded]
    index = 0
    playing = False
    last = len(run.steps) - 1
    while index <= last:
        _print_step(dialogue.console, run, index, _stop_before(stops, index))
        playing = playing and index < last and not dialogue.is_interrupted_within(AUTOPLAY_STEP_S)
        target: int | None = None
        if not playing:
            target, playing = _ask_where_to(dialogue, index, stops)
        if target is not None:
            index = target
            continue
        index += 1
        while index in folded:
            _print_folded(dialogue.console, run, index)
            index += 1


def find_folded_steps(steps: Sequence[Step]) -> set[int]:
    """Returns the indexes of the steps that get one line and no diagram.

    These are the routine steps, and those that would show nothing new.
    """
    folded = set()
    for index in range(1, len(steps) - 1):
        step = steps[index]
        before = steps[index - 1]
        is_repeated = not step.messages or any(step.messages == earlier.messages for earlier in steps[:index])
        looks_the_same = (step.members, step.cut) == (before.members, before.cut)
        if step.routine or (is_repeated and looks_the_same and is_same_state(step.state, before.state)):
            folded.add(index)
    return folded


def _stop_before(stops: Sequence[int], index: int) -> int | None:
    """Returns the last stop that comes before the step `index`, or None if there is none."""
    return max((stop for stop in stops if stop < index), default=None)


def _ask_where_to(dialogue: Dialogue, index: int, stops: Sequence[int]) -> tuple[int | None, bool]:
    """Asks the student where to go next.

    Returns the index of the step to show (None for the next one), and whether to play on from there.
    """
    last = stops[-1]
    numbers = [str(step_index + 1) for step_index in range(last + 1)]
    while True:
        match dialogue.read(_KEYS_AT_THE_END if index == last else _KEYS):
            case "" | "n" | "next":
                return None, False
            case "b" | "back":
                return _stop_before(stops, index) or 0, False
            case "e" | "end":
                return last, False
            case "p" | "play":
                dialogue.print_paragraphs("Playing. Press Enter to pause.", style="dim")
                return 0 if index == last else None, True
            case typed if typed in numbers:
                return numbers.index(typed), False
        dialogue.print_paragraphs(
            f"Type one of these letters, or a number from 1 to {last + 1}, and press Enter."
        )


def _format_position(run: Run, index: int) -> str:
    """Returns a step's prefix: its number, the number of steps, and its time if the run has times."""
    time = (
        f" at {format_duration(run.steps[index].at_ms)}" if run.steps[-1].at_ms else ""
    )  # an exercise has none
    return f"[{index + 1}/{len(run.steps)}]{time}  "


def _print_folded(console: Console, run: Run, index: int) -> None:
    """Prints only a step's position and text, without its diagram."""
    console.print(Text.assemble((_format_position(run, index), "dim"), run.steps[index].text))


def _print_step(
    console: Console, run: Run, index: int, before: int | None, *, only_changed: bool = False
) -> None:
    """Prints a step with its diagram and state, and marks what differs from step number `before`."""
    step = run.steps[index]
    console.print(Text.assemble((_format_position(run, index), "dim"), (step.text, "bold")))
    console.print(draw_diagram(step.members, step.cut, step.messages))
    earlier = () if before is None else run.steps[before].state
    console.print(render_state(step.state, earlier, only_changed=only_changed))
    if step.state and before is None:
        console.print(Text(f"  From here on, {CHANGE_MARKER} marks what has just changed.", style="dim"))
    console.print()
