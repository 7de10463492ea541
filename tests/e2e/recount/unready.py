"""Recounts the notes on containers that the faults left unready."""

import re

from .files import Run
from .rules import Values, rule


@rule(r"The pod (\S+) was not Ready again at the end: its container (\S+) had exited with code <n>")
def exit_code(run: Run, _: re.Match[str]) -> Values:
    return [(pod, container, code) for pod, container, _state, code in run.record["unready"]]


@rule(r"The run ended without waiting for (.+?\))(?:, and <n> more)?\.$")
def excused_members(run: Run, match: re.Match[str]) -> Values:
    with_note = {pod for pod, *_ in run.record["unready"]}
    members = [
        f"{pod} ({why})" for pod, why in sorted(run.record["notServing"].items()) if pod not in with_note
    ]
    return [(", ".join(member for member in members if member in match[1]), len(members[5:]) or None)]
