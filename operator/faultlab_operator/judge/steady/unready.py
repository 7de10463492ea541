"""Judges the containers that the faults left unready, which requests do not show while others serve. Pure.

One that has crashed or is stuck rules out a Pass if the scenario expects recovery. All others get a note:
a kubelet's back-off or a slow start must not decide a verdict.
"""

from collections.abc import Sequence
from typing import Final

from faultlab_operator.common.pod_problems import UnreadyContainer
from faultlab_operator.judge import doubts
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.steady.catalog import expects_recovery
from faultlab_operator.judge.steady.evidence import MAX_ROWS
from faultlab_operator.runs.record import RunRecord

MAX_NOTES: Final = 3
_STATE_CLAUSES: Final = {
    "crashed": "had exited with code {code}",
    "restarting": "was waiting for Kubernetes to restart it",
    "starting": "was running, and may have needed more time",
    "standby": "was running, and a standby had become Ready in its place",
    "stuck": "had been running for over a minute without becoming ready",
}


def find_unready_doubts(record: RunRecord, unready: Sequence[UnreadyContainer]) -> list[Reason]:
    """Returns a reason for each of these containers that rules out a Pass."""
    deciding = [container for container in unready if _rules_out_a_pass(record, container)]
    return [doubts.POD_UNREADY.make_reason(state=_describe(container)) for container in deciding[:MAX_ROWS]]


def build_unready_notes(record: RunRecord, unready: Sequence[UnreadyContainer]) -> list[str]:
    """Returns sentences about the containers that do not affect the verdict, the broken ones first."""
    others = [container for container in unready if not _rules_out_a_pass(record, container)]
    others.sort(key=lambda container: not _is_broken(container))
    return [f"The pod {_describe(container)}." for container in others[:MAX_NOTES]]


def _is_broken(container: UnreadyContainer) -> bool:
    """Returns whether the container crashed or is stuck."""
    return container.state in ("crashed", "stuck")


def _rules_out_a_pass(record: RunRecord, container: UnreadyContainer) -> bool:
    """Returns whether the container crashed or is stuck although the scenario expects recovery.

    A pod whose data was corrupted is excused.
    """
    # A member does well to refuse to run on damaged data.
    is_excused = container.pod in record.corrupted
    return _is_broken(container) and not is_excused and expects_recovery(record.scenario_spec.expect)


def _describe(unready: UnreadyContainer) -> str:
    """Returns a clause that names the pod that was not Ready at the end, and its container's state."""
    state = _STATE_CLAUSES[unready.state].format(code=unready.exit_code)
    return f"{unready.pod} was not Ready again at the end: its container {unready.container} {state}"
