"""Runs a lesson on real processes."""

import io
import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path

from rich.console import Console

from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.cluster.kube import Kube
from faultlab_cli.cluster.operator_pod import OperatorPod
from faultlab_cli.errors import CliError
from faultlab_cli.runs.run import RunningScenario
from faultlab_cli.terminal.console import PipedConsole
from faultlab_cli.world import contexts
from faultlab_cli.world.images import prefetch
from faultlab_course.lesson import Lesson
from faultlab_course.real_runs.scenarios import adapt_to_lesson, build_lesson_manifest
from faultlab_course.real_runs.stored import read_lesson_run
from faultlab_course.run import Run, Value


def run_live(lesson: Lesson, settings: Mapping[str, Value]) -> Run:
    """Runs the lesson in the embedded world, which is started if necessary, after fetching its images.

    Raises CliError or CourseError, for example on a system other than Linux.
    """
    if sys.platform != "linux":
        raise CliError("real processes need Linux: leave --live out")
    console = PipedConsole()
    prefetch(build_lesson_manifest(lesson.build_live_run(settings), SCENARIOS.folder), console)
    with contexts.use_cluster(None, None, None, console) as kube:
        console.print(
            "The lab starts the servers, loads them and injects the fault. That takes a minute or two."
        )
        with console.status("Running"):
            return run_in_cluster(kube, kube.namespace, lesson, settings)


def run_in_cluster(kube: Kube, namespace: str, lesson: Lesson, settings: Mapping[str, Value]) -> Run:
    """Runs the lesson's scenario in the cluster, and returns the run in the form that the lesson shows.

    Prints nothing, because the title and the verdict would give the answer away. Ctrl-C abandons the
    scenario.
    """
    manifest = build_lesson_manifest(lesson.build_live_run(settings), SCENARIOS.folder)
    running = RunningScenario(kube, OperatorPod(kube), manifest, namespace, Console(file=io.StringIO()))
    with tempfile.TemporaryDirectory(prefix="faultlab-lesson-") as folder:
        try:
            running.start()
            running.fetch(running.watch(), Path(folder))
        except KeyboardInterrupt:
            running.abandon()
            raise
        return adapt_to_lesson(read_lesson_run(Path(folder)), lesson, settings)
