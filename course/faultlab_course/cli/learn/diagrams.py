"""Draws members, messages, cut links and series with characters."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import product
from typing import Final

from rich import box
from rich.columns import Columns
from rich.console import Group
from rich.panel import Panel
from rich.text import Text

from faultlab_course.run import Member, Message, Series

STYLES: Final = {"plain": "none", "main": "cyan", "good": "green", "warn": "yellow", "bad": "red"}
_BARS: Final = " ▁▂▃▄▅▆▇█"
_ASCII_BARS: Final = " .:-=+*%#"


def draw_diagram(
    members: Sequence[Member], cut: Sequence[tuple[str, str]], messages: Iterable[Message] = ()
) -> Group:
    """Draws a box for each member, and below the boxes a line for each message and for the cut links."""
    lines = [_render_member_lines(member) for member in members]
    height = max(map(len, lines), default=0)
    boxes = [
        Panel(
            Text("\n").join(member_lines + [Text()] * (height - len(member_lines))),
            box=box.HEAVY if member.tone == "main" else box.ROUNDED,
            border_style=STYLES[member.tone] if member.state == "up" else "dim",
            expand=False,
        )
        for member, member_lines in zip(members, lines, strict=True)
    ]
    cuts = (Text(f"  {line}", style="red") for line in _describe_cuts(cut))
    return Group(Columns(boxes, padding=(0, 1)), *map(_format_message, messages), *cuts)


def draw_bars(series: Series, width: int, *, top: float, ascii_only: bool) -> str:
    """Draws the series in at most `width` characters. A full bar stands for `top`, and only zero is blank."""
    levels = _ASCII_BARS if ascii_only else _BARS
    values = [value for _, value in series.points]
    width = min(width, len(values))
    characters = []
    for column in range(width):
        bucket = values[column * len(values) // width : (column + 1) * len(values) // width]
        mean = sum(bucket) / len(bucket)
        characters.append(levels[max(1, round(mean / top * (len(levels) - 1)))] if mean > 0 else levels[0])
    return "".join(characters)


def _render_member_lines(member: Member) -> list[Text]:
    """Returns the lines that show a member: its name, role and caption, and its state unless it is up."""
    lines = [Text(member.name, style="bold")]
    lines += [Text(text) for text in (member.role, member.caption) if text and text != member.name]
    if member.state != "up":
        lines.append(Text(member.state.upper(), style="bold red"))
    return lines


def _format_message(message: Message) -> Text:
    """Returns a message as an arrow from sender to receiver, crossed out and red if it was lost."""
    text = f"  {message.source} {'--x' if message.lost else '-->'} {message.target}  {message.label}".rstrip()
    return Text(f"{text} (lost)", style="red") if message.lost else Text(text)


def _describe_cuts(cut: Sequence[tuple[str, str]]) -> Iterator[str]:
    """Yields lines that describe the cut links. A partition is one line, however many links it cuts."""
    unreachable: dict[str, list[str]] = {}
    for source, target in sorted(set(cut)):
        unreachable.setdefault(source, []).append(target)
    sides: dict[tuple[str, ...], list[str]] = {}
    for source, others in unreachable.items():
        sides.setdefault(tuple(others), []).append(source)
    described: set[tuple[str, str]] = set()
    for targets, sources in sides.items():
        links = set(product(sources, targets))
        if links <= described:
            continue
        reverse_links = {(target, source) for source, target in links}
        if reverse_links <= set(cut):
            described |= reverse_links
            yield f"cut: {', '.join(sources)} <-/-> {', '.join(targets)}"
        else:
            yield f"cut one way: {', '.join(sources)} -/-> {', '.join(targets)}"
