"""`find.json`: what a search found, and what became of each experiment. This is its only reader."""

from pathlib import Path
from typing import Any, Final, Literal

import msgspec

from faultlab_cli.errors import CliError

RESULTS_FILE: Final = "find.json"
FORMAT: Final = 2
"""The number of today's form of the file. A new one needs a step in `upgrade_search`."""
MAX_RESULTS_BYTES: Final = 32 * 2**20
PAIR_SHAPE: Final = "pair"
"""The shape of an experiment that combines two others."""
WRITTEN_SHAPE: Final = "timeline"
"""The shape of the experiment that runs the Scenario's own timeline."""

Outcome = Literal["survived", "failed", "inconclusive", "notTried"]
State = Literal["unfinished", "stopped", "finished"]
"""A search is `unfinished` while it runs, and remains so if it is killed."""
Doubt = Literal["unfinished", "stopped", "suspicion", "nothingTested", "incomplete", "droppedCheck"]


class ExperimentResult(msgspec.Struct, rename="camel"):
    """What became of one shape on one target, or of one pair."""

    shape: str
    target: str
    title: str
    outcome: Outcome = "notTried"
    reason: str = ""
    """Why it was Inconclusive, or was not tried although there was time."""
    doubts: list[str] = []
    """The names of the doubts of an Inconclusive run."""
    open_checks: list[str] = []
    """The checks that `find` added, and that stayed undecided in a run whose other checks held."""
    finding: int | None = None
    """The number of the finding that it failed with."""
    run: str | None = None
    """The folder of the run that decided it, within the search's `runs`."""
    permitted: bool = True
    """False if the search may not try it."""
    suitable: bool = True
    """False if its run showed that the fault does not suit the system or its load."""
    suspicion: str | None = None
    """A sign of a failure that no run has confirmed or ruled out."""
    shortened: bool = False
    """Whether its outcome rests on a run with shortened periods."""
    unaffected_endpoints: list[str] | None = None
    """The endpoints that worked while its link failed fast. None for other faults."""
    failed_endpoints: list[str] = []
    """The endpoints that failed meanwhile."""

    @property
    def is_pair(self) -> bool:
        return self.shape == PAIR_SHAPE

    @property
    def is_combined(self) -> bool:
        """Whether it is a pair or the Scenario's own timeline, which have no place in the grid."""
        return self.shape in (PAIR_SHAPE, WRITTEN_SHAPE)

    @property
    def is_decided(self) -> bool:
        """Whether another run would add nothing to the search's coverage."""
        is_open = bool(self.suspicion or self.open_checks)
        return not self.suitable or (self.outcome in ("survived", "failed") and not is_open)


class Link(msgspec.Struct, frozen=True):
    """The calls from one workload to another."""

    caller: str
    callee: str

    @property
    def name(self) -> str:
        """The `target` of the link's experiments."""
        return f"{self.caller} → {self.callee}"


class Finding(msgspec.Struct, rename="camel"):
    """A failure, with the Scenario that repeats it."""

    number: int
    title: str
    """What is done to the system."""
    check: str
    message: str
    checks: list[str]
    """`check`, and then the checks of data and the user's bounds that the reproducer also failed."""
    faults: int
    """The number of entries in the reproducer's timeline."""
    scenario: str
    run: str
    """The reproducer's file in the search's folder, and the folder of its first failed run within `runs`."""
    found_after_s: float
    failed: int = 1
    runs: int = 1
    """The reproducer's runs that were not Inconclusive."""
    minimal: bool = False
    """Whether runs have shown that no fault can be dropped."""
    confirmed_after_s: float | None = None
    """None until the reproducer has been shrunk and repeated."""
    other_messages: list[str] = []
    """What the other `checks` found."""
    rule: str = ""
    """Why the result counts as a failure."""
    remedy: str = ""
    lead: str | None = None
    """The error in the system's logs that most likely shows the cause."""
    exception: str | None = None
    """What the Locust file raised in the failed run, and where."""
    command: str = ""
    """The command that repeats it, in the folder in which the search was started."""
    missing_secrets: str = ""
    """Which masked values the reproducer needs before it can run, and how to supply them."""


class Results(msgspec.Struct, rename="camel"):
    """The state of a search. It is written after every run."""

    name: str
    seed: int
    budget_s: float | None
    """None if the search takes as long as its single faults need."""
    elapsed_s: float = 0.0
    runs: int = 0
    findings: list[Finding] = []
    experiments: list[ExperimentResult] = []
    notes: list[str] = []
    """What the search left out or could not see."""
    dropped_checks: dict[str, str] = {}
    """The checks that the search had to do without, each with a clause that says why."""
    stopped: str = ""
    """Why the search ended early; empty if it did not."""
    state: State = "unfinished"
    requires_complete: bool = False
    """Whether an undecided single fault, an idle workload or a dropped check is a doubt."""
    workloads: list[str] = []
    """The workload under load comes first."""
    idle_workloads: list[str] = []
    """The workloads that got no work from the load, and so no fault."""
    links: list[Link] = []
    advice: list[str] = []
    """The weaknesses that the manifests show. They are no findings."""
    exception: str | None = None
    """The first exception that the Locust file raised in any run, with its place."""
    fingerprints: dict[str, str] = {}
    """A digest of each part of the subject that `--continue` needs unchanged. Empty if not recorded."""
    run_options: list[str] = []
    """The options of `faultlab run` that a reproducer needs."""
    directory: str = ""
    """The folder in which the search was started, if those options name files."""
    format: int = FORMAT

    def add_note(self, note: str) -> None:
        """Adds a note, unless the search has it already."""
        if note not in self.notes:
            self.notes.append(note)

    def stop(self, reason: str) -> None:
        """Records that the search has ended early."""
        self.state = "stopped"
        self.stopped = reason

    @property
    def singles(self) -> list[ExperimentResult]:
        """The permitted experiments that are not pairs."""
        return [result for result in self.experiments if result.permitted and not result.is_pair]

    @property
    def is_complete(self) -> bool:
        """Whether every permitted single fault was decided."""
        return all(result.is_decided for result in self.singles)

    @property
    def doubt(self) -> Doubt | None:
        """Why the lack of a finding would prove too little; None if it would not."""
        if self.state != "finished":
            return self.state
        if any(result.suspicion for result in self.experiments):
            return "suspicion"
        if not any(result.outcome == "survived" for result in self.experiments):
            return "nothingTested"
        if self.requires_complete and (self.idle_workloads or not self.is_complete):
            return "incomplete"
        return "droppedCheck" if self.requires_complete and self.dropped_checks else None

    @property
    def exit_code(self) -> int:
        """1 if something was found, otherwise 2 if there is a doubt, and otherwise 0."""
        if self.findings:
            return 1
        return 0 if self.doubt is None else 2


def read_results(folder: Path) -> Results | None:
    """Returns the results in a search's folder; None if the folder is missing or empty. Raises CliError."""
    file = folder / RESULTS_FILE
    try:
        if not folder.exists() or not any(folder.iterdir()):
            return None
        if file.stat().st_size > MAX_RESULTS_BYTES:
            raise CliError(f"--continue: {file} is larger than {MAX_RESULTS_BYTES >> 20} MiB")
        stored = msgspec.json.decode(file.read_text("utf-8-sig"), type=dict[str, Any])
        return msgspec.convert(upgrade_search(stored, file), Results)
    except OSError as error:
        raise CliError(
            f"--continue: expected the folder of a search, but {file}: {error.strerror}"
        ) from error
    except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
        raise CliError(f"--continue: {file} is damaged: {error}") from error


def upgrade_search(stored: dict[str, Any], file: Path) -> dict[str, Any]:
    """Returns the content of a find.json in today's form. The file itself stays as it is.

    Raises CliError if a later release wrote it, and msgspec.ValidationError if it is damaged.
    """
    number = msgspec.convert(stored.get("format", 1), int)
    if number > FORMAT:
        raise CliError(
            f"--continue: a later release wrote {file}, in format {number}, and this one reads formats up to "
            f"{FORMAT}: upgrade Faultlab, or choose another folder"
        )
    if number == FORMAT:
        return stored
    # 0.4.0 recorded no state and no fingerprints. Those of 0.5.0 and 0.6.0 miss changes to the pods.
    fingerprints = msgspec.convert(stored.get("fingerprints") or {}, dict[str, str])
    return {
        "state": "stopped" if stored.get("stopped") else "finished",
        **stored,
        "fingerprints": fingerprints if "pod templates" in fingerprints else {},
        "format": FORMAT,
    }
