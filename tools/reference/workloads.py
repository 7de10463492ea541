"""The page of `faultlab test`'s workloads, services and challenges."""

import inspect
import json
from collections.abc import Iterable
from dataclasses import fields

from faultlab_course.maelstrom.challenges import CHALLENGES
from faultlab_course.maelstrom.findings import Check
from faultlab_course.maelstrom.judge.general import CHECKS
from faultlab_course.maelstrom.options import NEMESES, Options
from faultlab_course.maelstrom.protocol import CODES, INIT, Rpc
from faultlab_course.maelstrom.workloads import WORKLOADS
from reference.markdown import blocks, code, prose, table, text


def page() -> str:
    sections = ["## Every workload", _requests([INIT]), _checks(CHECKS)]
    owners: dict[str, str] = {}
    for name, workload in WORKLOADS.items():
        sections += [f"## {name}", text(inspect.getdoc(workload) or "")]
        tables = {
            "requests": _requests([*workload.setup_rpcs, *workload.rpcs]),
            "checks": _checks(workload.checks),
        }
        for subject, markdown in tables.items():
            owner = owners.setdefault(markdown, name)
            if owner == name:
                sections.append(markdown)
            else:
                sections.append(f"It has the same {subject} as [{owner}](#{owner}).")
    codes = [(str(number), error.name, "yes" if error.definite else "no") for number, error in CODES.items()]
    challenges = [
        (name, challenge.title, "; then ".join(map(_options, challenge.runs)))
        for name, challenge in CHALLENGES.items()
    ]
    return blocks(
        prose("workloads"),
        *sections,
        prose("services"),
        "## Error codes",
        table(("code", "name", "certainly did not happen"), [*codes, ("any other", "", "no")]),
        "`g-set` and the counters treat every error as unknown, as Maelstrom does.",
        "## Faults",
        table(("`--nemesis`", "what it does"), [(code(kind), text(does)) for kind, does in NEMESES.items()]),
        "## Challenges",
        table(("`--challenge`", "title", "runs"), challenges),
    )


def _requests(rpcs: Iterable[Rpc]) -> str:
    rows = [
        (
            code(json.dumps({"type": rpc.type, **rpc.example})),
            code(json.dumps(rpc.example_reply)),
            text(rpc.about),
        )
        for rpc in rpcs
    ]
    return table(("request", "reply", "meaning"), rows)


def _checks(checks: Iterable[Check]) -> str:
    return table(("check", "question"), [(code(check.name), text(check.question)) for check in checks])


def _options(options: Options) -> str:
    words = [f"-w {options.workload} --node-count {len(options.nodes)}"]
    for field in fields(options):
        value = getattr(options, field.name)
        if field.name not in ("workload", "nodes", "bounds") and value != field.default:
            shown = ",".join(value) if isinstance(value, tuple) else value
            words.append(f"--{field.name.replace('_', '-')} {shown}")
    command = code(" ".join(words).replace("--availability 1", "--availability total"))
    if not (bounds := options.bounds):
        return command
    return (
        f"{command}, under {bounds.messages_per_operation:g} messages per operation, with stable "
        f"latencies under {bounds.median_latency_ms:,} ms (median) and {bounds.max_latency_ms:,} ms (maximum)"
    )
