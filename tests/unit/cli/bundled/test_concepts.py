"""`faultlab scenarios TERM` knows the words of a course on distributed systems."""

import json
import re
import tomllib
from pathlib import Path

import pytest
from typer.testing import CliRunner

from faultlab_cli.bundled import concepts
from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.main import app

from tests.support import ROOT

SHOWN_BY = {
    "raft-leader-partition": "distributed systems, partial failures, shared memory, Raft, leader, follower, "
    "candidate, leader election, RequestVote, majority quorum, random timeouts, split votes, term, "
    "log replication, AppendEntries, log entries, committed entries, safety, network partition",
    "node-joins": "scalability, hash partitioning, rehashing, rebalancing",
    "directory-fails-over": "reliability, single point of failure, SPOF, directory-based partitioning, "
    "lookup service",
    "zone-goes-dark": "high availability, multi-AZ, data centers",
    "fallacy-reliable": "reliable, packet loss",
    "fallacy-latency": "latency, round trips, throughput",
    "fallacy-bandwidth": "bandwidth",
    "fallacy-secure": "secure",
    "fallacy-topology": "topology",
    "fallacy-one-administrator": "administrator",
    "fallacy-transport-cost": "transport cost",
    "fallacy-homogeneous": "homogeneous",
    "etcd-serializable-reads": "strong consistency, linearizability, sequential consistency, stale reads",
    "multi-leader-causal": "causal consistency, concurrent",
    "quorum-clients-roam": "read-your-writes, read your writes, monotonic reads, session consistency, "
    "time travel",
    "quorum-no-repair": "eventual consistency, convergence",
    "quorum-merkle": "anti-entropy, anti-entropy protocols, Merkle trees",
    "quorum-read-repair": "read repair",
    "quorum-sloppy": "sloppy quorum, hinted handoff",
    "majority-lost": "consensus, consensus protocols, replicated log, state machine, 2f+1, majority",
    "paxos-duelling-proposers": "Paxos, proposers, acceptors, learners, prepare, promise, accept, FLP, "
    "FLP impossibility, asynchronous system, deterministic, randomization",
    "sequential-ids": "partitioning, sharding, shard, shard key, range partitioning, range queries",
    "celebrity-reads": "hot spots, hotspots, celebrity problem, caching, read replicas",
    "consistent-hashing": "consistent hashing, hash ring, virtual nodes",
    "celebrity-writes": "random suffix",
    "zipf": "sub-sharding",
    "postgres-replica-lags": "replication, single-leader, primary-replica, streaming replication, PostgreSQL",
    "postgres-async-failover": "async replication, failover, replica",
    "postgres-sync-stalls": "synchronous replication, sync replication",
    "multi-leader-last-writer-wins": "multi-leader, conflict resolution, last-writer-wins, custom merge, "
    "multi-datacenter",
    "quorum-stale-reads": "leaderless, quorum, W + R > N, Cassandra, DynamoDB, Riak",
    "no-transactions": "distributed transactions, microservices, atomicity",
    "two-phase-commit-blocks": "two-phase commit, 2PC, 2pc, coordinator, participants, vote, commit, abort, "
    "blocking",
    "saga-compensates": "saga, saga pattern, local transactions, compensating actions",
    "saga-orchestrator-killed": "orchestration, orchestrator",
    "choreography": "choreography, event-driven architecture, RabbitMQ, exchanges, routing",
    "replay": "event sourcing, event store, append-only log, audit trail, replay",
    "read-model-lags": "CQRS, Command Query Responsibility Segregation, read model, write model, "
    "materialized views, denormalized",
    "timestamps-mislead": "physical clocks, NTP, timestamps, ordering, logical clocks, Lamport clocks, "
    "happened-before",
    "raft-clock-lease": "clock drift",
    "quorum-vector-clocks": "vector clocks, conflict detection",
    "rolling-kills": "crash failure, crash-only",
    "raft-lossy-network": "omission, omission failure, send omission, receive omission",
    "raft-leader-paused": "timing, timing failure, heartbeats, timeouts, suspect",
    "byzantine-one-liar": "Byzantine failure, BFT, BFT protocols, pbft, 3f+1",
    "postgres-split-brain": "split brain, data divergence",
    "postgres-fenced": "STONITH, stonith, Shoot The Other Node In The Head",
    "lock-holder-pauses": "fencing tokens, distributed lock, Redis, SETNX, TTL, deadlock, ZooKeeper, etcd, "
    "consensus-based locks",
    "redlock-forgets": "Redlock",
    "queue-or-log": "message queue, work queues, job queue, SQS, consumers, distributed log, Kafka, kafka, "
    "Kinesis, offsets, event streaming",
    "delivery-at-most-once": "at-most-once",
    "delivery": "at-least-once, retry, acknowledgment, exactly once, exactly-once delivery, idempotent, "
    "deduplication",
    "dual-write-loses-events": "transactional outbox, transactional outbox pattern, poller",
    "cap": "CAP, CAP theorem, consistency, availability, partition tolerance, AP",
    "cap-raft": "CP",
    "pacelc": "PACELC, PACELC theorem",
}
"""The terms of the course, by a scenario that each must find."""
EXPLAINED_UNDER = {
    "The eight fallacies": "fallacies, distributed computing",
    "Consistency": "consistency models, consistency hierarchy",
    "Partitioning": "cross-shard queries, joins, aggregations",
    "Failure modes": "failure modes",
}
"""The other terms, by their section of the manual's page."""


def search(*words: str) -> list[str]:
    result = CliRunner().invoke(app, ["scenarios", *words, "-o", "json"])
    assert result.exit_code == 0, result.exception
    return [concept["name"] for concept in json.loads(result.stdout)]


def test_the_manual_explains_every_term_and_names_a_scenario_that_shows_it() -> None:
    known = concepts.read_concepts()
    missing = [
        term
        for scenario, terms in SHOWN_BY.items()
        for term in terms.split(", ")
        if not any(concept.explains(term) and scenario in concept.scenarios for concept in known)
    ]
    assert not missing


@pytest.mark.slow
@pytest.mark.parametrize("scenario", SHOWN_BY)
def test_the_command_finds_the_scenario_by_its_term(scenario: str) -> None:
    *_, term = SHOWN_BY[scenario].split(", ")
    assert scenario in search(term)


@pytest.mark.slow
@pytest.mark.parametrize("section", EXPLAINED_UNDER)
def test_a_term_without_a_scenario_finds_its_paragraph(section: str) -> None:
    for term in EXPLAINED_UNDER[section].split(", "):
        result = CliRunner().invoke(app, ["scenarios", *term.split()])
        assert result.exit_code == 0, term
        assert f'More under "{section}" in {ROOT / "docs" / "concepts.md"}' in result.stdout, term


def test_the_page_names_only_scenarios_that_exist() -> None:
    named = {name for concept in concepts.read_concepts() for name in concept.scenarios}
    assert named <= set(SCENARIOS.list_names())


def test_the_pages_links_lead_to_headings_that_exist() -> None:
    for file, anchor in re.findall(r"\]\(([^)#]+)#([^)]+)\)", concepts.get_concepts_page_path().read_text()):
        headings = re.findall(r"(?m)^#+ (.*)", (concepts.get_concepts_page_path().parent / file).read_text())
        assert anchor in [re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-") for heading in headings]


@pytest.mark.parametrize("word", ["CAP", "cap"])
def test_a_term_does_not_match_longer_words(word: str) -> None:
    assert search(word) == ["cap", "cap-raft", "multi-leader-site-cut-off"]


def test_a_term_may_be_one_argument_several_or_begun() -> None:
    assert search("split brain") == search("Split", "Brain") == search("split-brain")
    assert search("hinted", "hand") == ["quorum-sloppy"]


def test_a_wheel_has_the_page_where_it_is_searched_for(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    wheel = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["hatch"]["build"]["targets"]["wheel"]
    assert "docs" in wheel["only-include"]
    installed = tmp_path / wheel["sources"]["docs"]
    installed.mkdir(parents=True)
    (installed / "concepts.md").write_text("# Concepts\n\n## Here\n\n- A **gadget** breaks (`cap`).\n")
    monkeypatch.setattr("faultlab_operator.manual.pages.IMPORT_ROOT", tmp_path)
    assert search("gadgets") == ["cap"]
