"""Events as a file for ShiViz, which draws a space-time diagram from vector clocks. Pure.

ShiViz wants each host's own count to start at 1 and grow by exactly 1 with each event in the file, and
every other entry to name an event in the file. The members' clocks also count messages, and the file may
begin in the middle, so each entry is replaced by the number of that host's exported events that it covers.
That keeps the order between all exported events.
"""

import json
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable
from typing import Final

from faultlab.contract.clocks import build_host_labels
from faultlab.contract.web_ui import Mark
from faultlab_cli.errors import CliError
from faultlab_cli.terminal.escaping import escape_to_one_line
from faultlab_cli.watching.marks import parse_namespace

HEADER: Final = r"(?<event>.*)\n(?<host>\S*) (?<clock>{.*})" + "\n\n"
"""The start of the file: its pattern, here ShiViz's default, and an empty delimiter of executions."""
_NOT_A_CLOCK: Final = str.maketrans("{}\u2028\u2029", "()  ")
"""Replaces characters with which the pattern could take a message for a clock, or end a line within it."""


def format_shiviz_log(marks: Iterable[Mark]) -> str:
    """Returns the text of a ShiViz log, with each event's message and vector clock in Lamport order.

    Events without clocks are left out. Raises CliError if none has any.
    """
    events = {(mark.clocks.host, mark.clocks.step): (mark, mark.clocks) for mark in marks if mark.clocks}
    if not events:
        raise CliError(
            "no event carries logical clocks: set logicalClocks: true in the system's spec, or try "
            "`faultlab run timestamps-mislead` and give its folder with --run"
        )
    steps: dict[str, list[int]] = defaultdict(list)
    for host, step in sorted(events):
        steps[host].append(step)
    labels = _label_hosts({host: parse_namespace(mark.of or "") for (host, _), (mark, _) in events.items()})
    lines = []
    for mark, stamp in sorted(events.values(), key=lambda pair: (pair[1].lamport, pair[1].host)):
        counts = {
            label: bisect_right(steps[host], stamp.vector.get(host, 0)) for host, label in labels.items()
        }
        clock = json.dumps({label: count for label, count in counts.items() if count}, separators=(",", ":"))
        lines.append(f"{escape_to_one_line(mark.message).translate(_NOT_A_CLOCK) or mark.event}\n")
        lines.append(f"{labels[stamp.host]} {clock}\n")
    return HEADER + "".join(lines)


def _label_hosts(namespaces: dict[str, str]) -> dict[str, str]:
    """Returns each host's label.

    It has the namespace if there are several, since names repeat across them.
    """
    several = len(set(namespaces.values()) - {""}) > 1
    full = {f"{namespace}_{host}" if several else host: host for host, namespace in namespaces.items()}
    return {full[name]: label for name, label in build_host_labels(full).items()}
