"""Says what to do about a service of a copy that does not start, or that answers with server errors."""

import os
import posixpath
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from faultlab.text import join_names
from faultlab_cli.terminal.escaping import escape_to_one_line
from faultlab_search.compose import symptoms
from faultlab_search.compose.names import to_label
from faultlab_search.compose.obstacles import list_applications
from faultlab_search.compose.pods import Pods
from faultlab_search.compose.setup import propose_setup
from faultlab_search.compose.translation import Translation

if TYPE_CHECKING:
    from faultlab_embedded.images.folders.stage import SkippedStep

_MISSING_SETTING: Final = re.compile(r"(?i)required|KeyError|environment|not set|ImproperlyConfigured")
_ANY_SETUP: Final = "A command such as a migration runs before the load with --setup '{}: COMMAND'."


def explain_skipped_steps(name: str, log: Sequence[str], skipped: Sequence["SkippedStep"]) -> Iterator[str]:
    """Yields a sentence on the skipped steps that may have provided what the log misses."""
    needs = set()
    if symptoms.has_symptom(log, symptoms.MISSING_PROGRAM):
        needs |= {"programs", "python_packages"}
    if symptoms.has_symptom(log, symptoms.MISSING_MODULE):
        needs.add("python_packages")
    if symptoms.has_symptom(log, symptoms.MISSING_FILE):
        needs.add("files")
    if steps := [str(step) for step in skipped if step.provides in needs]:
        yield f"The likely cause is that the embedded world built {name} without {'; '.join(steps[:5])}."


def explain_withheld_files(name: str, log: Sequence[str], translation: Translation) -> Iterator[str]:
    """Yields a sentence on a file of the service's bind mounts that was not copied, and that it misses."""
    project = translation.project
    for file in sorted(translation.volumes.files.withheld):
        path = project.root / file
        is_named = symptoms.has_symptom(log, re.compile(rf"(?<![\w.]){re.escape(path.name)}(?![\w.])"))
        is_missed = is_named or (path.name == ".env" and symptoms.has_symptom(log, _MISSING_SETTING))
        for mount in project.services[name].get("volumes", ()):
            if not (is_missed and mount["type"] == "bind" and os.path.isfile(path)):
                continue
            below = os.path.relpath(path, os.path.realpath(mount["source"]))
            if not below.startswith(".."):
                target = posixpath.normpath(posixpath.join(mount["target"], below))
                yield (
                    f"{file} was not copied, because it may have credentials or data. If {name} may have it, "
                    f"add --override FILE with:\n  secrets: {{withheld: {{file: {path}}}}}\n"
                    f"  services: {{{name}: {{secrets: [{{source: withheld, target: {target}}}]}}}}"
                )
                return


def explain_missing_tables(pods: Pods, name: str) -> str:
    """Returns a sentence on how to run the service's migrations, with the exact option if that is known."""
    options = list(map(escape_to_one_line, propose_setup(pods, name)))
    if len(options) > 1:
        return f"The migrations have several heads. To create the tables, add one of: {', '.join(options)}"
    return f"To create the tables, add {options[0]}" if options else _ANY_SETUP.format(name)


def explain_server_errors(pods: Pods, front: str, errors: Mapping[str, int], *, has_setup: bool) -> list[str]:
    """Returns sentences on requests that got a 5xx: what the services have logged, and what may help.

    `errors` has the status of each request by its name.
    """
    statuses = join_names(sorted(set(map(str, errors.values()))))
    names = escape_to_one_line(join_names([name[:100] for name in errors], limit=3))
    logged = {}
    # Behind a proxy, another service has the error. A store's log may only repeat it.
    for name in dict.fromkeys([front, *list_applications(pods.translation.project.services)]):
        for pod in pods.list_by_service(name)[:1]:
            if line := symptoms.find_error(pods.read_log(pod, to_label(name))):
                logged[name] = line
    unmigrated = [name for name, line in logged.items() if symptoms.MISSING_TABLE.search(line)]
    name = [*unmigrated, *logged, front][0]
    quote = f"logged: {pods.quote([logged[name]]).strip()}" if logged else "logged no error."
    sentences = [f"{names} got status {statuses}, and {name} {quote}"]
    if not has_setup and (unmigrated or not logged):
        sentences.append(explain_missing_tables(pods, name))
    elif not has_setup:
        sentences.append(_ANY_SETUP.format(name))
    return sentences
