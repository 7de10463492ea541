import assert from "node:assert/strict";
import { test } from "node:test";
import { leadership } from "../node_modules/.tried/model/state.js";
import { moment } from "../node_modules/.tried/model/words.js";

test("a replay writes times as the run's sentences do", () => {
  assert.deepEqual([14_060, 700, 990].map((ms) => moment(ms, 1000, 1)), ["13.1 s", "-0.3 s", "0.0 s"]);
});

test("a sharded store has no single leader", () => {
  assert.equal(leadership({ kind: "RaftCluster", leader: "a", term: 2 }), "a leads in term 2");
  assert.equal(leadership({ kind: "ShardedStore", leader: "a", term: 2 }), "Each shard has its own leader; a directs moves");
});
