"""What `faultlab find` finds within ten minutes, and how soon. Results: docs/benchmarks.md.

    python benchmarks/find.py library --json results/benchmarks/find.json
    python benchmarks/find.py library --only kafka-acks-one --nemesis .venv/bin/faultlab
    python benchmarks/find.py shop [--context kind-faultlab]
    python benchmarks/find.py apps --only FOLDER [--fix web]
    python benchmarks/find.py compose --only FOLDER [--twin] [--first] [--optional redis]
    python benchmarks/find.py healthy
    python benchmarks/find.py files --only A.yaml B.yaml --repair env.BUG=none [--client client.py]

A search of a file is interrupted once it has the failure that its case is about. Every reproducer is then run
on the case's alternative. All cases together take hours, so the JSON file is extended case by case.

An app is a folder with k8s.yaml and locustfile.py, and is named like its namespace. `--fix NAME` repairs it
by setting FIXED=1 in that Deployment. A Compose application is a folder with compose.yaml, which FIXED=1 in
the environment repairs. Its bug counts as found if a reproducer fails again, and passes with that repair.
"""

import argparse
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, closing, contextmanager
from pathlib import Path
from typing import Any

import msgspec
import yaml

from faultlab.runtime.child_cleanup import end_descendants_with_me
from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.cluster.kube import Kube
from faultlab_cli.world.contexts import connect_existing
from faultlab_operator.judge.check_registry import find_check_for_anomaly
from faultlab_operator.judge.verdict_file import read_verdict
from faultlab_operator.resources.duration import Duration
from faultlab_operator.scenario.raw.manifests import describe_pending_rollout
from faultlab_search.find.results import RESULTS_FILE, Finding, Results

from common.arguments import file_argument

ROOT = Path(__file__).parents[1]
FAULTLAB = str(Path(sys.executable).with_name("faultlab"))
LIBRARY = (
    "etcd-serializable-reads",
    "kafka-acks-one",
    "kafka-power-failure",
    "mongodb-rollback",
    "nats-power-failure",
    "optional-dependency",
    "postgres-asynchronous-commit",
    "redis-cluster-split-brain",
    "redis-power-failure",
    "redis-sentinel-split-brain",
    "retry-charges-twice",
    "retry-storm",
    "valkey-restarts-empty",
)
HEALTHY = ("etcd-leader-partition", "raft-leader-partition", "mended-shop")
SHOP = ROOT / "examples" / "shop"
SHOP_SEARCH = ("shop", "--allow-data-loss")
NEMESIS = {"faults": ["partition", "kill", "pause", "clock"], "duration": "80s"}
"""The kinds that `find` tries too. The intervals are the default ones, and a run has about four faults."""
OVERRUN_S = 400
"""How long after its budget a search is given up."""
START_TIMEOUT_S = 300
"""How long the shop may take to start. A cluster may have to pull its images."""

Record = dict[str, Any]


class Bench:
    """Runs the cases of one call, each in a folder and an embedded world of its own."""

    def __init__(self, options: argparse.Namespace, folder: Path) -> None:
        self.options = options
        self.folder = folder
        self.cluster = ["--context", options.context] if options.context else []

    def call(self, *arguments: str | Path, program: str = FAULTLAB) -> int:
        """Runs a command of the lab, appends its output to the case's log, and returns its exit code."""
        with (self.folder / "output.log").open("a") as log:
            return subprocess.call([program, *map(str, arguments)], stdout=log, stderr=log, timeout=1800)

    def search(self, name: str, arguments: Sequence[str], is_done: Callable[[Results], bool]) -> Results:
        """Begins or continues a search in the folder `name`, and interrupts it once `is_done`."""
        out = self.folder / name
        options = self.options
        command = [FAULTLAB, "find", *arguments, *self.cluster, "--continue", str(out), "--no-open"]
        command += ["--seed", str(options.seed), "--budget", options.budget]
        deadline = time.monotonic() + Duration(options.budget).seconds + OVERRUN_S
        with (
            (self.folder / "output.log").open("a") as log,
            subprocess.Popen(command, stdout=log, stderr=log) as process,
        ):
            while process.poll() is None:
                time.sleep(0.5)
                if is_done(read_results(out)) or time.monotonic() > deadline:
                    process.send_signal(signal.SIGTERM)
                    process.wait(120)
        return read_results(out)

    def run_reproducer(self, reproducer: Path, arguments: Sequence[str], label: str = "twin") -> str:
        """Runs a reproducer, and returns its verdict. The run's folder begins with `label`."""
        out = reproducer.with_name(f"{label}-{reproducer.stem}")
        self.call("run", reproducer, *arguments, *self.cluster, "--out", out, "--no-open")
        verdict = read_verdict(out)
        return verdict.verdict if verdict else "no verdict"

    def measure_file(self, scenario: Record, wanted: Sequence[str] | None, repair: Sequence[str]) -> Record:
        """Searches a Scenario without its faults, until one of the `wanted` checks has failed.

        With None any check will do. With no checks, the search uses its whole budget. A failure of the run
        without faults does not count as found.
        """
        spec = {key: value for key, value in scenario["spec"].items() if key not in ("timeline", "nemesis")}
        if self.options.nemesis:
            return self.measure_nemesis({**scenario, "spec": spec}, wanted)
        file = self.folder / "scenario.yaml"
        file.write_text(yaml.safe_dump({**scenario, "spec": spec}))

        def select(results: Results) -> list[Finding]:
            return [found for found in results.findings if wanted is None or set(wanted) & set(found.checks)]

        def is_done(results: Results) -> bool:
            return any(found.confirmed_after_s or self.options.unconfirmed for found in select(results))

        results = self.search("find", [str(file), *self.list_load_options(), *self.list_settings()], is_done)
        record = summarize(results) | {"found": any(finding.faults for finding in select(results))}
        for finding, entry in zip(results.findings, record["findings"], strict=True):
            entry["wanted"] = finding in select(results)
            if repair and (entry["wanted"] or self.options.all_twins):
                settings = [f"--set={setting}" for setting in repair]
                entry["twin"] = self.run_reproducer(
                    self.folder / "find" / finding.scenario, [*self.list_load_options(), *settings]
                )
        return record

    def measure_nemesis(self, scenario: Record, wanted: Sequence[str] | None) -> Record:
        """Runs another release's nemesis seed after seed, until a check fails or the time is up."""
        spec = {
            key: value
            for key, value in scenario["spec"].items()
            if key not in ("alternatives", "unpreventable")
        }
        checks = [
            find_check_for_anomaly(entry["anomaly"]) for entry in spec.get("expect", ()) if "anomaly" in entry
        ]
        if checks:
            spec["expect"] = [{"check": check} for check in checks]
        file = self.folder / "scenario.yaml"
        started = time.monotonic()
        verdicts: list[str] = []
        while time.monotonic() - started < Duration(self.options.budget).seconds:
            seed = self.options.seed + len(verdicts)
            out = self.folder / f"nemesis-{len(verdicts)}"
            drawn = {"nemesis": {**NEMESIS, "seed": seed}, "timeout": "5m"}
            file.write_text(yaml.safe_dump({**scenario, "spec": spec | drawn}))
            self.call("run", file, *self.list_load_options(), "--out", out, program=self.options.nemesis)
            verdict = read_verdict(out)
            if verdict is None or not verdict.faults:
                return {"found": False, "verdicts": [*verdicts, "refused"]}
            verdicts.append(verdict.verdict)
            failed = {check.check for check in verdict.checks if check.result == "fail"}
            if verdict.verdict == "Fail" and (wanted is None or failed & set(wanted)):
                return {"found": True, "verdicts": verdicts, "foundAfterS": round(time.monotonic() - started)}
        return {"found": False, "verdicts": verdicts}

    def list_load_options(self) -> list[str]:
        """Returns the option that sends the case's client, if it has one."""
        return ["--client", str(self.options.client)] if self.options.client else []

    def list_settings(self) -> list[str]:
        """Returns the `--set` options of the search."""
        return [f"--set={setting}" for setting in self.options.set]

    @contextmanager
    def deploy(self, namespace: str, *files: Path) -> Iterator[None]:
        """Keeps the manifests of a namespace running."""
        if not self.cluster:
            self.call("up")
        try:
            self.apply(namespace, *files)
            yield
        finally:
            self.call(*(("delete", "namespace", namespace, *self.cluster) if self.cluster else ("down",)))

    def deploy_shop(self, *files: str) -> AbstractContextManager[None]:
        """Keeps the example shop running, with these further manifests applied."""
        return self.deploy("shop", *(SHOP / file for file in ("shop.yaml", "allow-faults.yaml", *files)))

    def apply(self, namespace: str, *files: Path) -> None:
        """Applies the manifests, and waits until the namespace's rollouts are over."""
        for file in files:
            self.call("apply", "-f", file, *self.cluster)
        deadline = time.monotonic() + START_TIMEOUT_S
        with closing(connect_existing(None, None, self.options.context)) as kube:
            while problem := describe_start(kube, namespace):
                if time.monotonic() > deadline:
                    raise SystemExit(f"{namespace} did not start within {START_TIMEOUT_S} s: {problem}")
                time.sleep(0.5)

    def measure_namespace(self, arguments: Sequence[str], locustfile: Path, repair: Path | None) -> Record:
        """Searches a namespace in up to `--calls` calls, and runs the reproducers after the repair."""
        load = ["--locustfile", str(locustfile)]
        calls = []

        def is_done(results: Results) -> bool:
            is_decided = bool(results.singles) and all(result.is_decided for result in results.singles)
            return self.options.unconfirmed and is_decided

        for _ in range(self.options.calls):
            results = self.search("find", [*arguments, *load], is_done)
            calls.append(summarize(results))
            if results.is_complete:
                break
        if repair and results.findings:
            self.apply(arguments[0], repair)
            for entry in calls[-1]["findings"]:
                entry["twin"] = self.run_reproducer(self.folder / "find" / entry["scenario"], load)
        return {"calls": calls}

    def measure_app(self, app: Path) -> Record:
        """Deploys and searches an app. Its last workload starts last, as it may not wait for the others."""
        manifests = list(yaml.safe_load_all((app / "k8s.yaml").read_text()))
        deployments = [manifest for manifest in manifests if manifest["kind"] == "Deployment"]
        dependencies = self.folder / "dependencies.yaml"
        repair = None
        dependencies.write_text(yaml.safe_dump_all(other for other in manifests if other != deployments[-1]))
        for deployment in deployments:
            if deployment["metadata"]["name"] == self.options.fix:
                container = deployment["spec"]["template"]["spec"]["containers"][0]
                container.setdefault("env", []).append({"name": "FIXED", "value": "1"})
                repair = self.folder / "fixed.yaml"
                repair.write_text(yaml.safe_dump(deployment))
        with self.deploy(app.name, dependencies):
            self.apply(app.name, app / "k8s.yaml")
            return self.measure_namespace([app.name, "--allow-data-loss"], app / "locustfile.py", repair)

    def measure_compose(self, app: Path) -> Record:
        """Searches a Compose application, and runs its reproducers on the bug and on the repaired twin."""
        compose_file = str(app / "compose.yaml")
        os.environ["FIXED"] = str(int(self.options.twin))

        def is_done(results: Results) -> bool:
            is_confirmed = any(result.finding and not result.shortened for result in results.experiments)
            return self.options.first and is_confirmed

        optional = [f"--optional={name}" for name in self.options.optional]
        record = summarize(self.search("find", [compose_file, "--allow-writes", *optional], is_done))
        if self.options.twin:
            return record | {"isTwin": True}
        arguments = ["--compose", compose_file, "--locustfile", str(self.folder / "find" / "locustfile.py")]
        for entry in record["findings"]:
            for label, is_fixed in (("again", "0"), ("twin", "1")):
                os.environ["FIXED"] = is_fixed
                entry[label] = self.run_reproducer(self.folder / "find" / entry["scenario"], arguments, label)
            if (entry["again"], entry["twin"]) == ("Fail", "Pass"):
                return record | {"found": True}
        return record | {"found": False}

    def measure(self, group: str, case: str) -> Record:
        """Returns the result of one case of a group."""
        if group == "compose":
            return self.measure_compose(Path(case).resolve())
        if group == "apps":
            return self.measure_app(Path(case).resolve())
        if group == "shop":
            with self.deploy_shop():
                return self.measure_namespace(SHOP_SEARCH, SHOP / "locustfile.py", SHOP / "mended.yaml")
        if case == "mended-shop":
            with self.deploy_shop("mended.yaml"):
                return self.measure_namespace(SHOP_SEARCH, SHOP / "locustfile.py", None)
        if group == "files":
            scenario = yaml.safe_load(Path(case).read_text())
            return self.measure_file(scenario, self.options.checks, self.options.repair)
        scenario = yaml.safe_load(SCENARIOS.read_text(case))
        spec = scenario["spec"]
        wanted = [find_check_for_anomaly(entry["anomaly"]) for entry in spec["expect"] if "anomaly" in entry]
        repair = next(iter(spec.get("alternatives") or ()), {}).get("set", ())
        return self.measure_file(scenario, wanted, repair if group == "library" else ())


def describe_start(kube: Kube, namespace: str) -> str:
    """Returns what the namespace still lacks, or an empty string once it can serve."""
    for kind in ("Deployment", "StatefulSet"):
        for workload in kube.list_objects(f"/apis/apps/v1/namespaces/{namespace}/{kind.lower()}s"):
            if pending := describe_pending_rollout({**workload, "kind": kind}):
                return f"{workload['metadata']['name']}: {pending}"
    pods = f"/api/v1/namespaces/{namespace}/pods"
    for pod in kube.list_objects(pods, params={"labelSelector": "app=web"}):
        name = pod["metadata"]["name"]
        if "deletionTimestamp" in pod["metadata"]:
            return f"{name} is terminating"
        # Without a readiness probe, only the log shows that the server is up.
        if namespace == "shop" and "listening on port" not in kube.request("GET", f"{pods}/{name}/log").text:
            return f"{name} does not listen"
    return ""


def read_results(folder: Path) -> Results:
    """Returns a search's results so far, which are empty before its first run has ended."""
    file = folder / RESULTS_FILE
    return msgspec.json.decode(file.read_bytes(), type=Results) if file.exists() else Results("", 0, 0)


def summarize(results: Results) -> Record:
    """Returns a search's findings, and how many experiments had each outcome."""
    outcomes = [experiment.outcome for experiment in results.experiments]
    return {
        "exitCode": results.exit_code,
        "elapsedS": results.elapsed_s,
        "stopped": results.stopped,
        "faults": len(results.singles),
        "screened": sum(result.outcome != "notTried" for result in results.singles),
        "advice": results.advice,
        "outcomes": {outcome: outcomes.count(outcome) for outcome in dict.fromkeys(outcomes)},
        "findings": msgspec.to_builtins(results.findings),
    }


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("group", choices=("library", "shop", "healthy", "files", "apps", "compose"))
    parser.add_argument(
        "--only", nargs="+", default=[], help="these cases of the group; for files, their paths"
    )
    parser.add_argument("--budget", default="10m")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument(
        "--nemesis", metavar="FAULTLAB", help="measure this program's nemesis instead of find"
    )
    parser.add_argument("--context", help="a cluster with the lab, instead of an embedded world")
    parser.add_argument("--calls", type=int, default=2, help="for a namespace: the limit with --continue")
    parser.add_argument("--fix", metavar="DEPLOYMENT", help="for apps: the alternative has FIXED=1 there")
    parser.add_argument("--twin", action="store_true", help="for compose: search the repaired twin")
    parser.add_argument("--first", action="store_true", help="for compose: stop at the first confirmation")
    parser.add_argument("--optional", nargs="+", default=[], help="for compose: services that may be away")
    parser.add_argument("--client", type=Path, help="for files: the client of the load")
    parser.add_argument("--set", action="append", default=[], help="for files: a setting of the search")
    parser.add_argument(
        "--repair", action="append", default=[], help="for files: a setting of the alternative"
    )
    parser.add_argument("--checks", nargs="*", help="for files: stop only at these; without names, never")
    parser.add_argument(
        "--unconfirmed", action="store_true", help="stop before reproducers are shrunk and repeated"
    )
    parser.add_argument("--all-twins", action="store_true", help="also run other findings on the alternative")
    parser.add_argument("--keep", type=Path, help="keep the runs in this folder")
    parser.add_argument("--json", type=file_argument, help="add the results to this file")
    options = parser.parse_args()
    if options.group in ("files", "apps", "compose") and not options.only:
        parser.error(f"{options.group} needs --only PATH")
    return options


def main() -> None:
    options = parse_options()
    cases = options.only or {"library": LIBRARY, "healthy": HEALTHY, "shop": ("shop",)}[options.group]
    commit = subprocess.check_output(["git", "-C", str(ROOT), "describe", "--always", "--dirty"], text=True)
    end_descendants_with_me()
    for case in cases:
        with tempfile.TemporaryDirectory() as scratch:
            os.environ["FAULTLAB_HOME"] = str(Path(scratch, "home"))
            parent = options.keep or Path(scratch)
            parent.mkdir(parents=True, exist_ok=True)
            folder = Path(tempfile.mkdtemp(prefix=f"{Path(case).stem}-", dir=parent))
            record = Bench(options, folder).measure(options.group, case)
        record = {
            "case": case,
            "tool": "nemesis" if options.nemesis else "find",
            "commit": commit.strip(),
            **record,
        }
        print(json.dumps(record), flush=True)
        if options.json:
            earlier = json.loads(options.json.read_text()) if options.json.exists() else []
            options.json.parent.mkdir(parents=True, exist_ok=True)
            options.json.write_text(json.dumps([*earlier, record], indent=1))


if __name__ == "__main__":
    main()
