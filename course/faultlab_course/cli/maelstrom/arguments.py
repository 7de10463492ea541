"""Turns the arguments of `faultlab test` into runs, and a run back into a command."""

import difflib
import os
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import fields, replace
from typing import Any, Final, NamedTuple

from faultlab.checker.errors import CheckerError
from faultlab.checker.isolation import get_level
from faultlab.masking.masker import mask_text
from faultlab_course.maelstrom.challenges import CHALLENGES
from faultlab_course.maelstrom.errors import OptionError
from faultlab_course.maelstrom.options import (
    Options,
    numbered_nodes,
    parse_availability,
    validate,
    validate_node_names,
)
from faultlab_course.maelstrom.processes import resolve_command
from faultlab_course.maelstrom.workloads import WORKLOADS

_DASHES: Final = tuple("\u2010\u2011\u2012\u2013\u2014\u2015\u2212\ufe63\uff0d")
_OPTIONS_ALLOWED_IN_CHALLENGE: Final = ("topology", "nemesis")


class Job(NamedTuple):
    """What to test, for each seed."""

    name: str
    """The name used for result folders: the workload, or a challenge such as `challenge-3c`."""
    title: str
    runs: Sequence[Options]
    command: Sequence[str]
    """The resolved command that starts a node."""
    typed_command: Sequence[str]
    """The program and its arguments, as the user gave them."""
    option_words: Sequence[str]
    """The options that the user gave."""

    @property
    def program(self) -> str:
        """The program and its arguments as one line without secrets, for the list of past tests."""
        return mask_text(os.fsencode(shlex.join(self.typed_command)).decode(errors="replace"))

    def format_command_line(self, seed: int) -> str:
        """Returns the command that runs the job again with one seed.

        Secrets among the arguments are masked.
        """
        program, *arguments = self.typed_command
        rest = ["--", *arguments] if arguments else []
        words = ["faultlab", "test", *self.option_words, "--seed", str(seed), "--bin", program, *rest]
        return mask_text(shlex.join(words))


def build_job(
    program: str | None, arguments: Sequence[str], challenge: str | None, given_options: Mapping[str, Any]
) -> Job:
    """Builds the job from the command's arguments. Raises OptionError.

    `given_options` has the options by their names in `Options`, with None for those that were left out.
    """
    given_options = {name: value for name, value in given_options.items() if value is not None}
    for word in arguments:
        if word.startswith(_DASHES):
            option = word.lstrip("".join(_DASHES) + "-")
            raise OptionError(
                f"{word} begins with a typographic dash, as text copied from a page often does, and would be "
                f"passed to the node: type {'-' if len(option) == 1 else '--'}{option}"
            )
    changes = _parse_options(given_options)
    words: list[str] = []
    for option_name, value in given_options.items():
        words += [_to_flag(option_name), _format_value(value)]
    if challenge is None:
        options = replace(Options(), **changes)
        name = options.workload
        title = f"Workload {options.workload}"
        runs = [options]
    else:
        challenge = challenge.lower()
        runs = _build_challenge_runs(challenge, given_options, changes)
        name = f"challenge-{challenge}"
        title = f"Challenge {challenge}: {CHALLENGES[challenge].title}"
        words = ["--challenge", challenge, *words]
    for options in runs:
        validate(options)
    if not program:
        raise OptionError(
            "name the node's executable with --bin; `faultlab test --init python` writes a first one"
        )
    if os.name != "posix":
        raise OptionError("nodes need the pipes and signals of Linux or macOS: on Windows, run this in WSL")
    return Job(name, title, runs, resolve_command(program, arguments), [program, *arguments], words)


def convert_options_to_settings(options: Options) -> dict[str, Any]:
    """Returns the options of a run by their names on the command line, for verdict.json."""
    by_flag = {
        _to_flag(field.name): getattr(options, field.name)
        for field in fields(options)
        if field.name != "bounds"
    }
    return by_flag | {"bounds": options.bounds and options.bounds._asdict()}


def _parse_options(given_options: Mapping[str, Any]) -> dict[str, Any]:
    """Converts the given options from text to their values, and `node_count` to node names.

    Raises OptionError for an unknown workload or consistency model.
    """
    changes = dict(given_options)
    if "node_count" in given_options and "nodes" in given_options:
        del changes["nodes"]  # As in Maelstrom, the count overrides the names.
    for name in changes.keys() & {"nodes", "nemesis", "consistency_models"}:
        changes[name] = tuple(word.strip() for word in given_options[name].split(","))
    if "nodes" in changes:
        changes["nodes"] = validate_node_names(changes["nodes"])
    if "node_count" in changes:
        changes["nodes"] = numbered_nodes(changes.pop("node_count"))
    if "availability" in changes:
        changes["availability"] = parse_availability(changes["availability"])
    if (workload := changes.get("workload", "lin-kv")) not in WORKLOADS:
        similar = difflib.get_close_matches(workload, WORKLOADS, n=1)
        advice = f"did you mean {similar[0]}?" if similar else f"there are {', '.join(WORKLOADS)}"
        raise OptionError(f"there is no workload {workload!r}; {advice}")
    try:
        for level in changes.get("consistency_models", ()):
            get_level(level)
    except CheckerError as error:
        raise OptionError(f"--consistency-models: {error}") from None
    return changes


def _build_challenge_runs(
    name: str, given_options: Mapping[str, Any], changes: dict[str, Any]
) -> list[Options]:
    """Returns the runs of a challenge with the user's changes.

    A different `nemesis` is popped from `changes`, and gets an additional run. Raises OptionError for an
    unknown challenge, or for an option that the challenge fixes.
    """
    if name not in CHALLENGES:
        raise OptionError(f"there is no challenge {name!r}; there are {', '.join(CHALLENGES)}")
    runs = CHALLENGES[name].runs
    if fixed := [option for option in given_options if option not in _OPTIONS_ALLOWED_IN_CHALLENGE]:
        raise OptionError(
            f"challenge {name} sets {_to_flag(fixed[0])} itself: leave that out, or use "
            f"-w {runs[0].workload} in place of --challenge"
        )
    extra_faults = changes.pop("nemesis", ())
    challenge_runs = [replace(options, **changes) for options in runs]
    # Further faults get a run of their own, so that they cannot make the challenge itself easier.
    return (
        [*challenge_runs, replace(challenge_runs[-1], nemesis=extra_faults)]
        if extra_faults and extra_faults != challenge_runs[-1].nemesis
        else challenge_runs
    )


def _to_flag(name: str) -> str:
    """Returns the command-line spelling of an option, such as `--node-count` for `node_count`."""
    return "--" + name.replace("_", "-")


def _format_value(value: object) -> str:
    """Formats an option's value for a command line, with floats in their short form."""
    return f"{value:g}" if isinstance(value, float) else str(value)
