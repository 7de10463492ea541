"""`faultlab top`: prints the lab's state once, or redraws it several times a second."""

import contextlib
import os
import select
import sys
import time
from collections.abc import Callable, Iterator
from typing import Final

from rich.console import Console, Group
from rich.live import Live
from rich.text import Text

from faultlab_cli.cluster.operator_pod import OperatorPod
from faultlab_cli.watching.rendering import MAX_LANE_WIDTH, SLOT_MS, draw
from faultlab_cli.watching.state import LabState
from faultlab_cli.watching.stream import ConnectionChange, Feed, follow, read_until_now

HISTORY_S: Final = MAX_LANE_WIDTH * SLOT_MS // 1000
"""The history requested at startup to fill the lanes."""
FRAME_S: Final = 0.2
PIPE_COLUMNS: Final = 120
"""The output width without a terminal."""
UP_KEYS: Final = ("k", "\x1b[A", "\x1bOA")
DOWN_KEYS: Final = ("j", "\x1b[B", "\x1bOB")


def print_once(operator: OperatorPod, console: Console, namespace: str | None = None) -> None:
    """Fetches the lab's recent history from the operator, and prints a single frame of `faultlab top`."""
    state = LabState(namespace)
    now_ms = 0
    for change in read_until_now(Feed(follow(operator, HISTORY_S)), HISTORY_S):
        state.apply(change)
        now_ms = max(now_ms or change.at_ms + HISTORY_S * 1000, change.at_ms)
    width = console.width if console.is_terminal or os.environ.get("COLUMNS") else PIPE_COLUMNS
    for line in draw(state, now_ms, width):
        line.rstrip()
        console.print(line, soft_wrap=True)


def watch(
    operator: OperatorPod, console: Console, namespace: str | None, get_warning: Callable[[], str]
) -> None:
    """Shows the lab live on a full screen until q is pressed, and then restores the terminal.

    The keys for up and down scroll. The footer shows the result of `get_warning`, unless it is empty.
    """
    feed = Feed(follow(operator, HISTORY_S))
    state = LabState(namespace)
    clock = OperatorClock(HISTORY_S * 1000)
    stream_error = ""
    first_line = 0
    with capture_keyboard() as read_keys, Live(console=console, screen=True, auto_refresh=False) as live:
        while True:
            for key in read_keys():
                if key in ("q", "Q"):
                    return
                first_line = max(first_line + (key in DOWN_KEYS) - (key in UP_KEYS), 0)
            frame_end = time.monotonic() + FRAME_S
            while (remaining_s := frame_end - time.monotonic()) > 0:
                for update in feed.take(remaining_s):
                    if isinstance(update, ConnectionChange):
                        stream_error = update.error and f"No updates: {' '.join(update.error.split())}"
                    else:
                        state.apply(update)
                        clock.synchronize(update.at_ms)
            lines = draw(state, clock.now_ms(), console.width) if state.at_ms else [Text("Connecting ...")]
            first_line = max(min(first_line, len(lines) - console.height + 1), 0)
            warning = get_warning() or stream_error
            live.update(
                Group(*_render_page(lines, first_line, console.width, console.height, warning)), refresh=True
            )


def _render_page(lines: list[Text], first_line: int, width: int, height: int, warning: str) -> list[Text]:
    """Returns the lines from `first_line` on that fit the screen, padded, and a footer of key hints.

    A `warning` replaces the hints.
    """
    room = max(height - 1, 1)
    visible = lines[first_line : first_line + room]
    visible += [Text()] * (room - len(visible))
    hidden = len(lines) - room
    footer = Text("q quits", "dim")
    if hidden > 0:
        footer.append(f"   ↑ ↓ show {hidden} more lines")
    if warning:
        footer = Text(warning, "bold yellow")
    footer.truncate(width, overflow="ellipsis")
    return [*visible, footer]


class OperatorClock:
    """The operator's time, extrapolated from its events so that lanes advance while nothing happens.

    The first event is the lab's state `back_ms` ago.
    """

    def __init__(self, back_ms: int) -> None:
        self._back_ms = back_ms
        self._ahead_ms: float | None = None

    def synchronize(self, at_ms: int) -> None:
        """Updates the clock's offset from an event's time. The clock is never set back."""
        ahead_ms = at_ms - time.monotonic() * 1000
        self._ahead_ms = ahead_ms + self._back_ms if self._ahead_ms is None else max(self._ahead_ms, ahead_ms)

    def now_ms(self) -> int:
        """Returns the operator's estimated time: the monotonic clock plus the offset learned from events."""
        return int(time.monotonic() * 1000 + (self._ahead_ms or 0))


@contextlib.contextmanager
def capture_keyboard() -> Iterator[Callable[[], list[str]]]:
    """Yields a function that returns the keys pressed since its last call, without Enter and without echo.

    If there is no terminal to read from, that function always returns an empty list.
    """
    try:
        import termios  # Not available on Windows.
        import tty
    except ImportError:  # Windows: Ctrl-C remains
        yield list
        return
    if not sys.stdin.isatty():
        yield list
        return
    terminal = sys.stdin.fileno()
    saved_attributes = termios.tcgetattr(terminal)
    try:
        tty.setcbreak(terminal, termios.TCSADRAIN)
        attributes = termios.tcgetattr(terminal)
        # Ctrl-Z would leave the shell on this screen.
        attributes[6][termios.VSUSP] = b"\x00"
        termios.tcsetattr(terminal, termios.TCSADRAIN, attributes)
        yield lambda: _read_keys(terminal)
    finally:
        termios.tcsetattr(terminal, termios.TCSADRAIN, saved_attributes)


def _read_keys(terminal: int) -> list[str]:
    """Returns the keys typed so far, without blocking. An escape sequence counts as one key."""
    if not select.select([terminal], [], [], 0)[0]:
        return []
    text = os.read(terminal, 64).decode(errors="replace")
    return [text] if text.startswith("\x1b") else list(text)
