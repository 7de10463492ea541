"""Each hosted subcommand of `faultlab-node` finds its system."""

import contextlib
import json
from importlib import import_module

import pytest

from faultlab import node

from tests.support.platforms import needs_linux


def test_the_released_subcommands_are_in_the_table():
    assert {"raft", "paxos", "guard", "shards", "lock-clients"} <= node.PROGRAMS.keys()


@needs_linux
@pytest.mark.parametrize(("command", "package"), [("paxos", "paxos"), ("guard", "locks.critical_section")])
def test_a_hosted_subcommand_runs_the_system_of_its_package(command, package, tmp_path, monkeypatch):
    config = tmp_path / "config.json"
    members = [{"name": "a", "host": "127.0.0.1", "role": "any"}]
    config.write_text(json.dumps({"cluster": "demo", "members": members, "dataDir": str(tmp_path)}))
    started = []
    monkeypatch.setattr("faultlab.runtime.hosted.member.HostedMember", lambda system, *_: system)
    monkeypatch.setattr("faultlab.runtime.process.run", lambda make: started.append(make()))
    monkeypatch.setattr("faultlab.runtime.process.log_to_stderr", lambda: None)
    with monkeypatch.context() as patch:
        patch.setattr("signal.signal", lambda *_: None)
        node.main([command, "--config", str(config), "--member", "a"])
    assert started == [import_module(f"faultlab.systems.{package}.system").SYSTEM]


@needs_linux
@pytest.mark.parametrize(("text", "limit"), [("268435456", 2**28), ("", None), ("256Mi", "refused")])
def test_a_store_takes_its_memory_limit_from_the_environment(text, limit, tmp_path, monkeypatch, caplog):
    config = tmp_path / "config.json"
    config.write_text(json.dumps({"cluster": "demo", "members": [{"name": "a", "host": "127.0.0.1"}]}))
    limits = []
    monkeypatch.setenv("FAULTLAB_MEMORY_LIMIT", text)
    monkeypatch.setattr("faultlab.systems.raft.member.RaftMember", lambda *arguments: arguments[3])
    monkeypatch.setattr("faultlab.runtime.process.run", lambda make: limits.append(make()))
    monkeypatch.setattr("faultlab.runtime.process.log_to_stderr", lambda: None)
    with monkeypatch.context() as patch, contextlib.suppress(SystemExit):
        patch.setattr("signal.signal", lambda *_: None)
        node.main(["raft", "--config", str(config), "--member", "a"])
    assert limits == ([] if limit == "refused" else [limit])
    assert ("FAULTLAB_MEMORY_LIMIT" in caplog.text) == (limit == "refused")
