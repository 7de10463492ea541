"""A report omits containers' commands and variables, and says how to get the whole manifest."""

import html
import re
import shutil
import subprocess
from pathlib import Path

import msgspec
import pytest
import yaml

from faultlab.masking.manifests import describe_placeholder_problem
from faultlab_operator.report import reproduce
from faultlab_operator.report.page import render_report

from tests.support.markers import markers_in
from tests.unit.operator.report.test_replayed import judged

SETTINGS = yaml.safe_load("""
invocation: {set: [env.MAGIC=Mk7Value, load.users=5]}
alternatives: [{set: [systems.0.spec.template.spec.containers.0.args.0=Mk7Other]}]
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


def test_a_report_omits_secrets_that_no_pattern_finds(tmp_path: Path) -> None:
    run, verdict = judged(tmp_path)
    page = render_report(run, msgspec.structs.replace(verdict, settings=SETTINGS))
    assert markers_in(page, depth=0) == set()
    (text,) = re.findall(r"<pre>(apiVersion.*?)</pre>", page, re.DOTALL)
    assert "load.users=5" in text
    assert "env.MAGIC" in describe_placeholder_problem(yaml.safe_load(html.unescape(text))["spec"])


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("jq") is None, reason="needs jq")
def test_the_reports_command_extracts_the_whole_manifest(tmp_path: Path) -> None:
    run, verdict = judged(tmp_path)
    verdict = msgspec.structs.replace(verdict, settings=SETTINGS)
    page = html.unescape(render_report(run, verdict))
    (tmp_path / "verdict.json").write_bytes(msgspec.json.encode(verdict))
    (command,) = re.findall(r"<pre>(jq .*?)</pre>", page)
    subprocess.run(["sh", "-c", command], cwd=tmp_path, check=True)
    (file_name,) = re.findall(r"<pre>faultlab run (\S+)", page)
    assert yaml.safe_load((tmp_path / file_name).read_text()) == reproduce.build_manifest(verdict)
