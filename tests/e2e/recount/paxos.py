"""The value that a Paxos group chose."""

import re

from .files import Run
from .rules import Values, rule


@rule(r"^'(.*)' was chosen, as <n> members? learned")
def chosen(run: Run, _: re.Match[str]) -> Values:
    learned = run.of_type("ValueChosen")
    yield learned[0]["facts"]["value"], len({event["subject"] for event in learned})
