"""The fixture `faultlab`, which runs each scenario with the command `faultlab run` in a separate process."""

import glob
import json
import re
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest

from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.cluster.kube import connect
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import read_documents
from faultlab_cli.runs.artifacts import read_verdict
from faultlab_cli.runs.scenario_file import load_series
from faultlab_cli.world import lab
from faultlab_kube.errors import InputError
from faultlab_kube.parsing import parse_value
from faultlab_pytest.cluster import Cluster, locate
from faultlab_pytest.errors import FaultlabError, translate_errors
from faultlab_pytest.process import Process
from faultlab_pytest.result import Result

COMMAND = (sys.executable, "-P", "-c", "from faultlab_cli.main import main; main()")
"""-P keeps the working directory off the path: an operator's project may have an `operator.py` there."""
WORLDS = ("embedded", "kubernetes", "simulation")
GRACE_S = 30.0
"""The time that an interrupted run gets to delete its scenario and stop its world."""
_ECHO_INTERVAL_S = 0.2


@dataclass(frozen=True)
class RunTarget:
    """Where a run takes place; the fields are options of `faultlab run`."""

    world: str | None = None
    context: str | None = None
    kubeconfig: Path | None = None
    namespace: str | None = None

    @property
    def is_cluster(self) -> bool:
        """Whether the target is a real cluster: by `world`, or by a context or kubeconfig alone."""
        return self.world == "kubernetes" or (self.world is None and bool(self.context or self.kubeconfig))


class Lab:
    """One test's lab.

    `scratch` is its own temporary folder and `shared` that of all xdist workers. Runs are kept in `out`.
    Relative paths are looked up in `beside` before the working directory.
    """

    def __init__(self, target: RunTarget, *, scratch: Path, shared: Path, out: Path, beside: Path) -> None:
        self._target = target
        self._scratch = scratch
        self._shared = shared
        self._out = out
        self._test_folder = beside
        self._resources = ExitStack()
        self._cluster: Cluster | None = None
        self._has_cluster_lock = False
        self.results: list[Result] = []
        """This test's runs so far."""

    def __repr__(self) -> str:
        return "faultlab"

    @translate_errors
    def run(
        self,
        scenario: str | Path | Mapping[str, Any],
        *,
        only: str | None = None,
        set: Mapping[str, Any] | Sequence[str] = (),
        locustfile: str | Path | None = None,
        client: str | Path | None = None,
        include: str | Path | Sequence[str | Path] = (),
        exclude: Sequence[str] = (),
        world: str | None = None,
        seed: int | None = None,
        context: str | None = None,
        kubeconfig: str | Path | None = None,
        namespace: str | None = None,
    ) -> Result:
        """Runs a scenario to its verdict: a file, a name from `faultlab scenarios`, or a manifest as a dict.

        The other arguments are the options of `faultlab run`. `only` picks one scenario of a file; `set` is
        `{"load.users": 50}` or `["load.users=50"]`. Any of `world`, `context` and `kubeconfig` replaces
        pytest's options for all three. Raises FaultlabError without a verdict, as for an invalid manifest.
        """
        if world not in (None, *WORLDS):
            raise FaultlabError(f"world={world!r} is not one of {', '.join(WORLDS)}")
        target = replace(self._target, namespace=namespace or self._target.namespace)
        if world or context or kubeconfig:
            target = RunTarget(world, context, locate(kubeconfig, self._test_folder), target.namespace)
        if target.is_cluster:
            self._lock_cluster()
        options = {**vars(target), "seed": seed, "locustfile": locate(locustfile, self._test_folder)}
        options["client"] = locate(client, self._test_folder)
        arguments = [f"--{name}={value}" for name, value in options.items() if value is not None]
        arguments += [f"--set={setting}" for setting in _format_settings(set)]
        arguments += [f"--include={self._locate_pattern(pattern)}" for pattern in _as_list(include)]
        arguments += [f"--exclude={pattern}" for pattern in _as_list(exclude)]
        file = self._prepare_file(scenario, only)
        source = self._build_source_arguments(scenario, only) or ["--", str(file)]
        with self._create_results_folder(file) as folder:
            code, errors = self._run_command(["run", "--no-open", f"--out={folder}", *arguments, *source])
            document = read_verdict(folder)
        if document is None:
            reason = errors.strip().removeprefix("faultlab: ")
            raise FaultlabError(reason or f"the run ended with exit code {code} and no verdict")
        self.results.append(Result(document, folder))
        return self.results[-1]

    @property
    @translate_errors
    def cluster(self) -> Cluster:
        """The Kubernetes that `run` uses by default, to deploy what a scenario needs and to inspect it.

        An embedded world starts on first use and lasts until the test ends.
        """
        if self._cluster is None:
            self._cluster = self._connect(self._target)
        return self._cluster

    def close(self) -> None:
        """Releases what the test has acquired, such as its cluster connection and embedded world."""
        self._resources.close()

    def _connect(self, target: RunTarget) -> Cluster:
        """Connects to the target's cluster after locking it, or to an embedded world for this test.

        Raises FaultlabError for a simulation.
        """
        if target.world == "simulation":
            raise FaultlabError("a simulation has no cluster: leave --faultlab-world simulation out")
        if target.is_cluster:
            self._lock_cluster()
            kube = connect(target.kubeconfig, target.context)
        elif target.context or target.kubeconfig:
            raise FaultlabError("--faultlab-world embedded excludes a context or kubeconfig")
        else:
            with pytest.MonkeyPatch.context() as patch:
                patch.setenv("FAULTLAB_HOME", str(self._scratch / "world"))
                info = self._resources.enter_context(lab.keep_running())
            kube = connect(Path(info.kubeconfig), None, origin="the embedded world")
        kube.namespace = target.namespace or kube.namespace
        return self._resources.enter_context(closing(Cluster(kube, self._test_folder)))

    def _locate_pattern(self, pattern: str) -> Path | None:
        """Returns the pattern below the test's folder if it matches there, else what `locate` finds."""
        if any(glob.iglob(pattern, root_dir=self._test_folder, recursive=True)):
            return self._test_folder / pattern
        return locate(pattern, self._test_folder)

    def _lock_cluster(self) -> None:
        """Waits for the lock that xdist workers share, and holds it until the lab is closed.

        One test's faults would otherwise disturb another test in the cluster. Does nothing on Windows.
        """
        if self._has_cluster_lock or sys.platform == "win32":
            return
        import fcntl

        lock = self._resources.enter_context((self._shared / "faultlab-cluster.lock").open("a"))
        fcntl.flock(lock, fcntl.LOCK_EX)
        self._has_cluster_lock = True

    def _build_source_arguments(
        self, scenario: str | Path | Mapping[str, Any], only: str | None
    ) -> list[str]:
        """Returns the arguments that pick a scenario from the test's own file, so that errors name its lines.

        The list is empty if `faultlab run --only` would refuse the file, for example because it has other
        kinds too.
        """
        if only is None or isinstance(scenario, Mapping):
            return []
        try:
            load_series(self._locate_scenario(scenario), only)
        except CliError:
            return []
        return [f"--only={only}", "--", str(self._locate_scenario(scenario))]

    def _locate_scenario(self, scenario: str | Path) -> Path:
        """Returns the file in the test's folder if it exists, and otherwise resolves a path or a bundled
        name.
        """
        local_file = self._test_folder / scenario
        return local_file if local_file.is_file() else SCENARIOS.resolve_file(Path(scenario))

    def _prepare_file(self, scenario: str | Path | Mapping[str, Any], only: str | None) -> Path:
        """Returns a file with only the scenario to run, and writes one if necessary.

        Raises FaultlabError if the file has several Scenarios and `only` is missing, or if `only` names none
        of them.
        """
        if isinstance(scenario, Mapping):
            document = dict(scenario)
        else:
            file = self._locate_scenario(scenario)
            documents = {_get_name(manifest): manifest for manifest in read_documents(file)}
            if only is None and len(documents) < 2:
                return file
            if only not in documents:
                raise FaultlabError(f"{file} has {', '.join(documents)}: choose one Scenario with only=NAME")
            document = documents[str(only)]
        file = self._scratch / f"{_as_file_name(_get_name(document))}.yaml"
        file.write_text(json.dumps(document, default=str), encoding="utf-8")
        return file

    @contextmanager
    def _create_results_folder(self, scenario: Path) -> Iterator[Path]:
        """Yields a new folder, even if another worker runs the same scenario.

        Removes it if it stays empty.
        """
        name = _as_file_name(scenario.stem)
        try:
            self._out.mkdir(parents=True, exist_ok=True)
            folder = Path(tempfile.mkdtemp(prefix=f"{name}-{time.strftime('%Y%m%d-%H%M%S')}-", dir=self._out))
            folder.chmod(self._out.stat().st_mode & 0o777)
        except OSError as error:
            raise FaultlabError(f"{self._out}: {error.strerror}; choose another --faultlab-out") from error
        try:
            yield folder
        finally:
            with suppress(OSError):
                folder.rmdir()

    def _run_command(self, arguments: Sequence[str]) -> tuple[int, str]:
        """Runs `faultlab`, and copies its output as it comes.

        Returns its exit code and its standard error.
        """
        log = self._scratch / "run.log"
        errors = self._scratch / "run.errors"
        env = {"FAULTLAB_HOME": str(self._scratch / "world"), "PYTHONIOENCODING": "utf-8"}
        process = Process([*COMMAND, *arguments], log, errors=errors, grace_s=GRACE_S, env=env)
        with log.open(encoding="utf-8", errors="replace") as output:
            try:
                while process.wait(_ECHO_INTERVAL_S) is None:
                    _echo(output.read())
            finally:
                code = process.stop()
                _echo(output.read())
        return code, errors.read_text(encoding="utf-8", errors="replace")


def _get_name(document: Any) -> str:
    """Returns a manifest's name, or `unnamed`. The command itself reports a missing name."""
    with suppress(LookupError, TypeError):
        return str(document["metadata"]["name"])
    return "unnamed"


def _as_file_name(name: str) -> str:
    """Replaces the characters that are unsafe in a file name with `_`, and keeps the first 100."""
    return re.sub(r"[^\w.-]", "_", name)[:100]


def _echo(text: str) -> None:
    """Writes text to stdout at once, replacing the characters that stdout cannot encode."""
    encoding = getattr(sys.stdout, "encoding", None) or "utf-8"
    print(text.encode(encoding, "replace").decode(encoding), end="", flush=True)


def _as_list(paths: str | Path | Sequence[str | Path]) -> list[str]:
    """Returns one path or several as a list of strings."""
    return [str(paths)] if isinstance(paths, str | Path) else list(map(str, paths))


def _format_settings(settings: Mapping[str, Any] | Sequence[str]) -> list[str]:
    """Returns the settings as FIELD=VALUE strings for `--set`, with a mapping's values in YAML."""
    if isinstance(settings, Mapping):
        return [f"{field}={_as_yaml(value)}" for field, value in settings.items()]
    return [settings] if isinstance(settings, str) else list(settings)


def _as_yaml(value: Any) -> str:
    """Formats a value as YAML that keeps its type.

    Strings are quoted only if needed, as verdicts repeat them.
    """
    with suppress(InputError):
        if isinstance(value, str) and parse_value(value, "set") == value:
            return value
    return json.dumps(value, ensure_ascii=False, default=str)
