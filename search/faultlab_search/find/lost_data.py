"""Says that data which a Compose copy has lost may have been outside its volumes. Pure."""

from faultlab.text import join_names
from faultlab_operator.faults.shapes import Explanation
from faultlab_operator.judge.steady.catalog import RESTARTS
from faultlab_search.discovery.harms import list_restarted
from faultlab_search.discovery.storage import list_data_mounts
from faultlab_search.discovery.workloads import Workload
from faultlab_search.find.session import Run
from faultlab_search.find.subject import Subject


def explain_lost_data(subject: Subject, failure: Run, explanation: Explanation) -> Explanation:
    """Returns the explanation of a failed check of data, with the volumes of what the run has restarted."""
    timeline = failure.trial.timeline
    restarted: list[Workload] = []
    for entry in timeline:
        restarted += list_restarted(entry["fault"], timeline, subject.members)
    if any(violation.check == RESTARTS for violation in failure.observation.violations):
        restarted += subject.members  # Any of them may have crashed.
    if not restarted:
        return explanation
    volumes = "; ".join(map(_describe_volumes, dict.fromkeys(restarted)))
    return Explanation(
        f"{explanation.rule} Data in memory or outside a volume is lost with its container: {volumes}.",
        "Keep the data on a volume: Docker keeps a container's own files in a restart, but not when it "
        f"recreates the container. {explanation.remedy}",
    )


def _describe_volumes(workload: Workload) -> str:
    paths = [mount.path for mount in list_data_mounts(workload) if mount.outlasts_pod]
    return f"{workload.name} keeps only {join_names(paths)}" if paths else f"{workload.name} has no volume"
