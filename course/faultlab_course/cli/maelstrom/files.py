"""Writes a run's folder: verdict, report, diagram, history, messages and logs."""

from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from faultlab.contract.run import VerdictDocument
from faultlab.history import write_events
from faultlab.sim.diagram import Headline
from faultlab_cli.runs.artifacts import HISTORY_FILE, REPORT_FILE, VERDICT_FILE
from faultlab_course.cli.maelstrom import report
from faultlab_course.cli.maelstrom.tables import Tables
from faultlab_course.maelstrom.formatting import SECOND, excerpt, format_seconds
from faultlab_course.maelstrom.judge.scene import Scene, build_overview, render_scene
from faultlab_course.maelstrom.judge.verdict import Judgement
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.router.journal import LogLine, Message
from faultlab_operator.report.time_axis import Band
from faultlab_operator.scenario.alternatives.commands import run_in_directory

DIAGRAM_FILE: Final = "diagram.html"
MESSAGES_FILE: Final = "messages.ndjson"
LOGS_FOLDER: Final = "logs"


class JudgedRun(NamedTuple):
    """A run with its judgement, and everything that is reported about it."""

    record: Record
    judgement: Judgement
    scene: Scene
    verdict: VerdictDocument
    tables: Tables
    command: str
    """The command line that repeats the run."""

    @property
    def drawing(self) -> list[str]:
        """The lines that draw the decisive finding, or an empty list if no finding is decisive."""
        return list(self.judgement.decisive.drawing) if self.judgement.decisive else []

    @property
    def log_excerpts(self) -> list[tuple[str, list[str]]]:
        """Each node's name with lines of its log."""
        return [(log.node, list(map(_format_log_line, log.lines))) for log in self.scene.logs]


def _format_log_line(line: LogLine) -> str:
    """Returns a log line's time and shortened text, with tabs expanded."""
    # rich measures a tab as less than it draws, and would then wrap the line.
    return f"{format_seconds(line.at_ns, 3):>9}  {excerpt(line.text.rstrip(), 400).expandtabs(4)}"


def write_files(result: JudgedRun, folder: Path) -> None:
    """Writes a run's verdict, history, messages, logs, diagram and report, creating the folder."""
    record = result.record
    verdict = result.verdict
    (folder / LOGS_FOLDER).mkdir(parents=True, exist_ok=True)
    (folder / VERDICT_FILE).write_bytes(msgspec.json.format(msgspec.json.encode(verdict), indent=2) + b"\n")
    write_events(folder / HISTORY_FILE, record.history.events)
    with (folder / MESSAGES_FILE).open("wb") as out:
        out.writelines(map(_encode_message, record.journal.messages))
    for node, log in record.logs.items():
        with (folder / LOGS_FOLDER / f"{node}.log").open("wb") as out:
            out.write(b"(Earlier lines did not fit into the limit of a log.)\n" * log.truncated)
            out.writelines(log.chunks())
    (folder / DIAGRAM_FILE).write_text(_render_diagram(result), encoding="utf-8")
    page = report.render_report(
        verdict,
        proof=result.tables.proof,
        totals=result.tables.totals,
        questions={finding.check.name: finding.check.question for finding in result.judgement.findings},
        operations=record.operations,
        bands=[
            Band(fault.start_ns / SECOND, fault.end_ns / SECOND, fault.description)
            for fault in record.injections
        ],
        drawing=result.drawing,
        logs=result.log_excerpts,
        command=run_in_directory(result.command, str(Path.cwd())),  # It names the program as the user did.
    )
    (folder / REPORT_FILE).write_text(page, encoding="utf-8")


def _render_diagram(result: JudgedRun) -> str:
    """Draws the messages that show a failure, or otherwise the first messages of the load."""
    summary = result.verdict.lesson
    shows_failure = result.verdict.verdict == "Fail" and result.scene.messages
    scene = result.scene if shows_failure else build_overview(result.record)
    facts = {
        "drawn": "only the messages that show it" if shows_failure else "the first messages of the load",
        "command": result.command,
    }
    headline = Headline(summary.title, "ok" if result.verdict.verdict == "Pass" else summary.happened, facts)
    return render_scene(result.record, scene, headline)


def _encode_message(message: Message) -> bytes:
    """Returns a message and its fate as one line of JSON for the file of messages."""
    document = {
        "id": message.id,
        "sent": message.sent_ns,
        "src": message.origin,
        "dest": message.dest,
        "fate": message.fate,
        "ended": message.ended_ns or None,
        "body": msgspec.Raw(message.body.decode(errors="replace")),
    }
    if message.note:
        document["note"] = message.note
    return msgspec.json.encode(document) + b"\n"
