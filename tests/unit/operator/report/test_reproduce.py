"""A run's folder has its manifest, and its report offers only commands that work there."""

import html
import re
from pathlib import Path
from typing import Any

import msgspec
import pytest
import yaml

from faultlab.contract.summary import Remedy
from faultlab.masking.manifests import describe_placeholder_problem
from faultlab_operator.judge.summary.settings import list_settings
from faultlab_operator.report import reproduce
from faultlab_operator.report.page import render_report
from faultlab_operator.runs.manifest import build_spec
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.runs.scenario_spec import read_spec

from tests.support.markers import markers_in
from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.sample import sample
from tests.unit.operator.report.test_replayed import judged

SETTINGS = yaml.safe_load("""
invocation: {set: [env.MAGIC=Mk7Value, load.users=5, "systems.0.spec={containers: [{args: [Mk7Whole]}]}"]}
alternatives: [{title: Other, set: [systems.0.spec.template.spec.containers.0.args.0=Mk7Other]}]
systems:
  - kind: Deployment
    spec:
      template:
        spec:
          initContainers: [{name: init, command: [unlock, Mk7Command]}]
          containers:
            - name: web
              args: [Mk7Argument]
              env: [{name: MAGIC, value: Mk7Value}]
              livenessProbe: {exec: {command: [check, Mk7Probe]}}
              readinessProbe: {httpGet: {httpHeaders: [{name: X-Magic, value: Mk7Header}]}}
""")


HERE = "/home/a user"
CD = "(cd '/home/a user' && faultlab run \"$OLDPWD\"/repeat.yaml"
FILES = {"files": ["--locustfile", "load.py"], "directory": HERE}


def record(world: str = "embedded", locustfile: dict[str, Any] | None = None, **invocation: Any) -> RunRecord:
    made = sample().record
    spec = {**made.spec, "invocation": invocation, "load": {"locustfile": locustfile or {"inline": "pass"}}}
    spec["alternatives"] = [{"title": "Wait", "set": ["a=b"]}, {"title": "Other", "scenario": "other"}]
    return msgspec.structs.replace(made, scenario="demo", world=world, spec=spec)


def test_a_report_omits_secrets_that_no_pattern_finds_and_the_file_has_everything(tmp_path: Path) -> None:
    run, verdict = judged(tmp_path)
    settings = list_settings(read_spec({"invocation": SETTINGS["invocation"]}))
    assert run.record.scenario_spec  # The rest of the report is about the sample's own spec.
    run.record.spec.update(SETTINGS)
    summary = msgspec.structs.replace(verdict.lesson, settings=settings)
    page = render_report(run, msgspec.structs.replace(verdict, lesson=summary))
    assert markers_in(page, depth=0) == set()
    assert "--set load.users=5" in page
    (text,) = re.findall(r"<pre>(apiVersion.*?)</pre>", page, re.DOTALL)
    assert "env.MAGIC" in describe_placeholder_problem(yaml.safe_load(html.unescape(text))["spec"])
    assert yaml.safe_load(reproduce.format_repeat_file(run.record))["spec"]["systems"] == SETTINGS["systems"]


def test_a_repetition_does_not_create_a_system_that_was_there_before() -> None:
    assert build_spec(msgspec.structs.replace(record(), existing=("demo",)))["systems"] == []


@pytest.mark.parametrize(
    ("run", "command", "has_kubectl"),
    [
        (record("kubernetes"), "faultlab run repeat.yaml -n faultlab --world kubernetes", True),
        (
            record("kubernetes", options=["--context", "staging"]),
            "faultlab run repeat.yaml --context staging -n faultlab --world kubernetes",
            False,
        ),
        (record(**FILES), "faultlab run repeat.yaml -n faultlab", False),
        (
            record(locustfile={"files": {"users.csv": "__MASKED__ 9 bytes, CRC 1"}}, **FILES),
            f"{CD} --locustfile load.py -n faultlab)",
            False,
        ),
        (record(options=["--compose", "c.yaml"], directory=HERE), f"{CD} --compose c.yaml)", False),
        (record("kubernetes", {"secrets": [{"name": "compose-masked-values"}]}), "", False),
        (record("kubernetes", {"secrets": [{"name": "find-headers-0a1b2c3d"}]}), "", False),
    ],
)
def test_the_command_has_what_the_manifest_lacks(run: RunRecord, command: str, has_kubectl: bool) -> None:
    assert reproduce.build_run_command(run) == command
    kubectl = "kubectl replace --force -n faultlab -f repeat.yaml" if has_kubectl else ""
    assert reproduce.build_kubectl_command(run) == kubectl
    assert not reproduce.describe_missing_secrets(run)


def test_the_report_says_which_secrets_the_user_must_fill_in() -> None:
    run = record(locustfile={"env": {"TOKEN": "__MASKED__"}}, files=["--header", "X-Key: VALUE"])
    assert_mentions(reproduce.describe_missing_secrets(run), "load.locustfile.env.TOKEN", "replace VALUE")


@pytest.mark.parametrize(
    ("title", "invocation", "command"),
    [
        ("Wait", {"source": ["demo"]}, "ITS OWN"),
        ("Wait", {}, "faultlab run repeat.yaml -n faultlab --set a=b"),
        ("Wait", {"source": ["a.yaml"], "alternative": "X", "directory": "/a"}, "(cd /a && ITS OWN)"),
        ("Other", {"source": ["a.yaml"]}, "ITS OWN"),
        # Older runs did not record the directory.
        ("Wait", {"source": ["a.yaml"], "alternative": "X"}, ""),
        ("Other", {"sources": {"other": ["b.yaml"]}}, ""),
    ],
)
def test_a_remedy_is_offered_only_as_it_works_in_the_folder(
    title: str, invocation: dict, command: str
) -> None:
    assert reproduce.build_remedy_command(record(**invocation), Remedy(title, "ITS OWN")) == command
