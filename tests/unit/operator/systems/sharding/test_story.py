"""A sharded store has a leader for each shard, and its story says what happened to each."""

import json
from pathlib import Path

from tests.support.sentences import Mentioning, assert_mentions, find_mention
from tests.unit.operator.judge.sample import MS, SPEC, S, Sample, at
from tests.unit.operator.judge.short_run import judged, recounted, short_run

TOKEN_RANGES = {1: ["", "2000"], 2: ["2000", None]}
"""The key b is in shard 1, and a in shard 2."""


def store() -> Sample:
    """Returns a run in which demo-3 is paused.

    The key b cannot be written until 1.6 s, nor a until the fault ends.
    """
    until = {"a": 3 * S, "b": 1600 * MS}
    pause = {"action": "pause", "does": "pauses demo-3", "onsets": {"demo-3": at(S)}}
    made = short_run(lambda op: S <= op.time < until[str(op.key)], **pause)
    made.change(spec={**SPEC, "systems": [{"kind": "ShardedStore", "metadata": {"name": "demo"}}]})
    return made


def assign(made: Sample, time_ns: int, shard: int, group: int, node: str) -> None:
    made.say("ShardLed", time_ns - MS, subject=node, term=1, detail=f"group {group}")
    handover = {"move": 0, "group": group, "shard": shard, "places": [TOKEN_RANGES[shard]]}
    made.say("Took", time_ns, subject=node, detail=json.dumps(handover))


def test_each_shard_has_its_own_takeover_and_outage(tmp_path: Path) -> None:
    made = store()
    assign(made, -S, 1, 1, "demo-3")
    assign(made, -S, 2, 2, "demo-3")
    made.say("ShardLed", 1500 * MS, subject="demo-1", term=2, detail="group 1")
    verdict = recounted(made, tmp_path)
    assert [sentence for sentence in verdict.story if "hard" in sentence][:3] == [
        Mentioning("demo-3", "shards 1 and 2"),
        Mentioning("Shard 1:", "demo-1", "from demo-3", "at 1.5 s", "601 ms", "1.6 s", absent="moved"),
        Mentioning("Shard 2:", "nobody", "from demo-3", "2.0 s", "3.0 s"),
    ]
    assert_mentions(verdict.headline[1], "1 shard", "demo-3", "nobody", 1)
    assert_mentions(verdict.headline[1], "new leader", "shard 2", "longest", "2.0 s")
    assert "demo-0 remained directory leader." in verdict.story
    assert verdict.leader_title == "directory leader"


def test_a_move_counts_only_if_it_leaves_a_node_that_was_hit(tmp_path: Path) -> None:
    made = store()
    assign(made, -S, 1, 1, "demo-3")
    assign(made, -S, 2, 2, "demo-4")
    assign(made, 1500 * MS, 1, 3, "demo-1")
    assign(made, 1500 * MS, 2, 4, "demo-1")
    (sentence,) = (sentence for sentence in recounted(made, tmp_path).story if sentence.startswith("Shard"))
    assert_mentions(sentence, "Shard 1:", "demo-1", "from demo-3", "1.5 s", "moved")


def test_a_store_that_is_older_than_the_run_is_described_from_samples(tmp_path: Path) -> None:
    made = store()
    for time_ns, node in ((900 * MS, "demo-3"), (1900 * MS, "demo-1")):
        sample = {"nodes": {node: 1}, "shards": {"shard 1": 1}, "led": {"shard 1": node}}
        made.say("LoadSeen", time_ns, subject="demo-0", detail=json.dumps(sample))
    find_mention(judged(made, tmp_path).story, "Shard 1:", "demo-1", "from demo-3", "by 1.9 s")
