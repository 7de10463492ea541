"""`faultlab find --continue` keeps what an earlier search has shown, and none of its permissions."""

import json
import tarfile
from dataclasses import replace

import msgspec
import pytest
from typer.testing import CliRunner

from faultlab_cli.main import app
from faultlab_cli.world import contexts
from faultlab_search.find import command
from faultlab_search.find.command import FindCommand
from faultlab_search.find.results import FORMAT, Results, read_results

from tests.support import ROOT
from tests.support.sentences import assert_mentions
from tests.support.stored_runs import RELEASED_HOMES
from tests.unit.search.find.fakes import PASS, SHOP, Lab, fail, has_fault, is_short
from tests.unit.search.find.test_command import serve


@pytest.fixture
def find(cluster, monkeypatch, tmp_path):
    """Calls the command on a shop that crashes under faults on its link to the database."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(contexts, "connect_existing", lambda *_, **__: cluster.kube())
    search = command.Search

    def call(*options, objects=SHOP):
        serve(cluster, "shop", objects)
        cluster.answers["/api/v1/namespaces/shop"]["metadata"]["labels"] = {"faultlab.dev/chaos": "enabled"}
        lab = Lab(tmp_path, lambda spec: fail("restarts") if has_fault(spec, "web", "database") else PASS)
        lab.claim = lab.close = lambda *_: None
        monkeypatch.setattr(command, "ClusterRunner", lambda *_, **__: lab)
        monkeypatch.setattr(
            command, "Search", lambda *args, **kwargs: search(*args, **kwargs, clock=lambda: lab.now)
        )
        return lab, CliRunner().invoke(app, ["find", "shop", "--continue", "nightly", *options])

    return call


def list_screened(lab):
    specs = [scenario["spec"] for scenario in lab.scenarios]
    return {spec["title"] for spec in specs if spec["timeline"] and is_short(spec)}


def read_files(folder):
    return {file.name: file.read_bytes() for file in folder.iterdir()}


def test_a_second_call_finishes_the_rest_with_its_own_permissions(find, tmp_path):
    first, _ = find("--budget", "2m", "--allow-data-loss")
    reproducer = (tmp_path / "nightly/found-1.yaml").read_text()
    second, result = find("--budget", "6m")
    stored = json.loads((tmp_path / "nightly/find.json").read_text())
    assert (result.exit_code, len(stored["findings"])) == (1, 1), result.output
    assert (tmp_path / "nightly/found-1.yaml").read_text() == reproducer
    assert list_screened(first).isdisjoint(list_screened(second))
    assert not any(
        result["permitted"] and result["outcome"] == "notTried" for result in stored["experiments"]
    )
    assert not any(has_fault(scenario["spec"], "cache", "kill") for scenario in second.scenarios)
    assert "found-1.yaml" in (tmp_path / "nightly/report.html").read_text()


@pytest.mark.slow
@pytest.mark.parametrize("change", ["images", "load", "0.6.0"])
def test_a_search_of_something_else_begins_anew_and_overwrites_nothing(find, tmp_path, change):
    first, _ = find("--budget", "40s")
    file, objects = tmp_path / "nightly/find.json", SHOP
    if change == "0.6.0":
        file.write_text(file.read_text().replace('"pod templates"', '"a"').replace('"format"', '"b"'))
    if change == "images":
        objects = json.loads(json.dumps(SHOP).replace("python:3.15", "python:3.14"))
    before = read_files(file.parent)
    second, result = find("--budget", "40s", *["--set=load.users=3"] * (change == "load"), objects=objects)
    (line, *_) = (line for line in result.output.splitlines() if "not continued" in line)
    assert_mentions(line, "did not record" if change[0] == "0" else change, "begins anew")
    assert (read_files(file.parent), list_screened(second)) == (before, list_screened(first))
    third, _ = find("--budget", "40s", *["--set=load.users=3"] * (change == "load"), objects=objects)
    assert list_screened(third) - list_screened(second)


@pytest.mark.parametrize(
    ("name", "content"),
    [
        *(
            ("find.json", content)
            for content in (b"{", b"\xff", b"[]", b'{"format": "2"}', b'{"fingerprints": 1}')
        ),
        ("notes.txt", b""),
    ],
)
def test_a_folder_without_a_readable_search_is_refused(find, tmp_path, name, content):
    (tmp_path / "nightly").mkdir()
    (tmp_path / "nightly" / name).write_bytes(content)
    lab, result = find()
    assert_mentions(str(result.exception), "--continue", "find.json")
    assert (lab.labels, read_files(tmp_path / "nightly")) == ([], {name: content})


@pytest.mark.slow
def test_only_the_files_that_are_sent_belong_to_the_load(find, tmp_path):
    file, options = tmp_path / "locustfile.py", ("--budget", "40s", "--locustfile", "locustfile.py")
    file.write_text((ROOT / "examples/shop/locustfile.py").read_text())
    find(*options)
    (tmp_path / "notes.txt").touch()
    assert "not continued" not in find(*options)[1].output
    file.write_text(file.read_text().replace("/orders", "/carts"))
    assert "the load changed" in find(*options)[1].output


def test_a_fault_that_was_abandoned_under_suspicion_gets_a_full_run_first(find, tmp_path):
    find("--budget", "2m")
    file = tmp_path / "nightly/find.json"
    stored = json.loads(file.read_text())
    (result,) = (
        result for result in stored["experiments"] if (result["shape"], result["target"]) == ("pause", "web")
    )
    result.update(outcome="notTried", suspicion="the system was damaged afterwards")
    file.write_text(json.dumps(stored))
    second, _ = find("--budget", "5m")
    assert not is_short(second.scenarios[second.labels.index("pause")]["spec"])


def test_a_dry_run_says_whether_it_would_continue(find):
    find("--budget", "40s")
    assert "would be continued" in find("--dry-run")[1].output
    assert "because the load changed" in find("--dry-run", "--set=load.users=3")[1].output


def test_earlier_findings_and_their_missing_files_are_named(find, tmp_path):
    find("--budget", "2m")
    (tmp_path / "nightly/found-1.yaml").unlink()
    assert_mentions(find("--budget", "40s")[1].output, "Finding 1 is from an earlier call", "is missing")


@pytest.mark.slow
def test_a_search_with_another_setup_is_not_continued(find, monkeypatch):
    execute = FindCommand.execute

    def plan(*setup: str) -> str:
        monkeypatch.setattr(FindCommand, "execute", lambda command: execute(replace(command, setup=setup)))
        return find("--dry-run")[1].output

    plan("web: migrate")
    find("--budget", "40s")
    assert "would be continued" in plan("web: migrate")
    assert "the setup changed" in plan("web: seed")
    assert "the setup changed" in plan()


@pytest.mark.parametrize("options", [(), ("--out", "other"), ("--dry-run",)])
def test_a_search_of_a_later_release_is_refused_and_nothing_is_written(find, tmp_path, options):
    content = msgspec.json.encode(Results("shop", 1, None, format=FORMAT + 1))
    (tmp_path / "nightly").mkdir()
    (tmp_path / "nightly/find.json").write_bytes(content)
    lab, result = find(*options)
    assert_mentions(str(result.exception), "later release", f"format {FORMAT + 1}", "upgrade")
    assert (lab.labels, read_files(tmp_path / "nightly")) == ([], {"find.json": content})
    assert not (tmp_path / "other").exists()


@pytest.mark.parametrize(
    ("fields", "state", "is_continued"),
    [
        ({"stopped": ""}, "finished", False),
        ({"stopped": "it was interrupted"}, "stopped", False),
        ({"state": "unfinished", "stopped": "it still runs", "fingerprints": None}, "unfinished", False),
        ({"state": "finished", "fingerprints": {"images": "1"}}, "finished", False),
        ({"state": "finished", "fingerprints": {"pod templates": "1"}}, "finished", True),
    ],
)
def test_a_search_without_a_format_is_read_in_todays_form(tmp_path, fields, state, is_continued):
    (tmp_path / "find.json").write_text(json.dumps({"name": "shop", "seed": 1, "budgetS": 60, **fields}))
    results = read_results(tmp_path)
    assert (results.format, results.state, bool(results.fingerprints)) == (FORMAT, state, is_continued)


@pytest.mark.slow
@pytest.mark.parametrize(("release", "findings"), [("425405f", 1), ("26f43bf", 0), ("12392df", 1)])
def test_the_search_of_each_release_opens_whole(tmp_path, release, findings):
    archive = RELEASED_HOMES / f"home-{release}.txz"
    if not archive.exists():
        pytest.skip(f"there is no {archive}")
    with tarfile.open(archive) as home:
        member = next(member for member in home if member.name.endswith("search/find.json"))
        content = home.extractfile(member).read()
    (tmp_path / "find.json").write_bytes(content)
    results = read_results(tmp_path)
    assert (results.state, len(results.findings)) == ("finished", findings)
    assert len(results.experiments) == len(json.loads(content)["experiments"])
