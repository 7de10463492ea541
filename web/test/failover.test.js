import assert from "node:assert/strict";
import { test } from "node:test";
import { chooseRange, computeOffered, groupLoads, listLabels } from "../node_modules/.tried/model/failover.js";
import { History } from "../node_modules/.tried/model/history.js";

const raft = { id: "s", kind: "RaftCluster", members: [{ name: "a" }, { name: "b" }] };
const cut = { type: "fault", atMs: 1, id: "f", kind: "NetworkPartition", members: ["a"], beganMs: 100_000, endedMs: 110_000,
  edges: [{ source: "a", target: "b" }, { source: "b", target: "a" }] };
const mark = (atMs, event, member, facts) => ({ type: "mark", atMs, event, member, facts, message: "", of: "s" });
function record(...changes) {
  const history = new History();
  for (const change of changes) history.record(change);
  return history;
}
const getTexts = (system, ...changes) => listLabels(record(...changes), system, 50_000, 200_000).map((label) => label.text);

test("the range keeps the latest fault in view for five minutes", () => {
  const history = record(cut);
  assert.deepEqual(chooseRange(history, 1000, 120_000), [60_000, 120_000]);
  assert.deepEqual(chooseRange(history, 1000, 300_000), [90_000, 300_000]);
  assert.deepEqual(chooseRange(history, 1000, 405_000), [105_000, 405_000]);
  assert.deepEqual(chooseRange(history, 1000, 420_000), [360_000, 420_000]);
  assert.deepEqual(chooseRange(history, 95_000, 105_000), [95_000, 125_000], "a young load begins at the left edge");
});

test("a fault and the leader that follows it are labelled at their times", () => {
  const history = record(mark(40_000, "LeaderElected", "a"), cut, mark(100_500, "LeaderLost", "b"), mark(100_600, "LeaderElected", "b"), mark(150_000, "LeaderElected", "a"));
  assert.deepEqual(listLabels(history, raft, 50_000, 200_000), [
    { kind: "fault", fromMs: 100_000, toMs: 110_000, text: "Network partition for 10.0 s: a is cut off" },
    { kind: "leader", fromMs: 100_600, text: "New leader: b, 600 ms after the fault began" },
    { kind: "leader", fromMs: 150_000, text: "New leader: a" },
  ]);
  assert.deepEqual(listLabels(history, raft, 160_000, 200_000), []);
});

test("a fault's label says whether it hit the leader, or how many of each lock's servers", () => {
  const led = (atMs, leader) => ({ ...raft, type: "system", atMs, leader });
  assert.match(getTexts(raft, led(1, "a"), cut, led(101_000, "b"))[0], /a was the leader$/);
  assert.doesNotMatch(getTexts(raft, led(1, "b"), cut, led(101_000, "a"))[0], /leader/);
  const members = [["a", "redlock"], ["b", "redlock"], ["c", "etcd"]].map(([name, part]) => ({ name, part, place: "server" }));
  assert.match(getTexts({ members }, { ...cut, members: ["a", "c"] })[0], /1 of 2 redlock servers and 1 of 1 etcd servers are cut off/);
});

test("the offered rate is each second's mean, and is missing in a closed loop or while the load is stopped", () => {
  const load = (atMs, offeredPerSecond, phase = "running") => ({ type: "load", id: "load", atMs, phase, offeredPerSecond });
  const history = record(load(100, 500), load(2600, 900), load(4100, 900, "stopped"), load(5100, undefined));
  assert.deepEqual(computeOffered(history, [1000, 2000, 3000, 4000, 5000]), [500, 700, 900, null, null]);
});

test("a change of the load has a short label, and keeps its sentence", () => {
  const change = (atMs, event, facts) => ({ type: "mark", atMs, event, facts, message: "a long sentence", of: "load" });
  const history = record(change(60_000, "LoadRate", { newRate: 2000 }), change(70_000, "LoadUsers"), change(80_000, "LoadHeldUp"));
  const labels = listLabels(history, raft, 0, 200_000);
  assert.deepEqual(labels.map(({ text }) => text), ["Rate 2,000/s", "Users changed", "Load held up"]);
  assert.equal(labels[0].detail, "a long sentence");
});

test("a fault that is deleted ends then", () => {
  const gone = { type: "gone", atMs: 103_000, id: cut.id };
  const { endedMs, ...standing } = cut;
  const getEndMs = (fault) => listLabels(record(fault, gone), raft, 0, 200_000)[0].toMs;
  assert.deepEqual([getEndMs({ ...standing, endsMs: endedMs }), getEndMs({ ...cut, endedMs: 102_000 })], [103_000, 102_000]);
});

test("the elections of shards share a label, apart from that of the directory", () => {
  const changes = [mark(60_000, "ShardLed", "a", { group: 1 }), mark(60_100, "LeaderElected", "a"), mark(60_200, "ShardLed", "b", { group: 2 })];
  assert.deepEqual(getTexts({ ...raft, drawing: { titles: { leads: "leads the directory" } } }, ...changes), ["New leaders of 2 shards: a, b", "Now a leads the directory"]);
});

test("the mitigator's label names its action, and leaves the explanation out", () => {
  assert.deepEqual(getTexts(raft, mark(60_000, "CureApplied", "a", { cure: "cache" })), ["The mitigator acts: cache"]);
});

test("each lock has its own line, and its own label for a late write", () => {
  const locks = { kind: "LockComparison", members: [{ name: "guard" }, { name: "server", part: "etcd", place: "server" },
    { name: "a", part: "redlock", place: "holder" }, { name: "b", part: "etcd", place: "holder" }, { name: "c", part: "etcd", place: "clients" }] };
  assert.deepEqual([...groupLoads(locks)], [["redlock", ["load a"]], ["etcd", ["load b", "load c"]]]);
  assert.deepEqual([...groupLoads(raft)], [["", ["load"]]]);
  const writes = [mark(60_000, "StaleWrite", "guard", { lock: "redlock", accepted: true }), mark(60_001, "StaleWrite", "guard", { lock: "etcd", accepted: false })];
  assert.deepEqual(getTexts(locks, ...writes), ["redlock: late write accepted", "etcd: late write refused"]);
});

test("a lost machine is named, with or without a fault", () => {
  const members = [{ name: "a", node: "m1" }, { name: "b", node: "m2" }];
  const system = { ...raft, type: "system", atMs: 0, leader: "a", members };
  const off = { type: "fault", atMs: 1, id: "f", kind: "NodeFault", nodes: ["m1"], makes: "powered off", beganMs: 100_000 };
  assert.deepEqual(getTexts(system, system, off), ["Node fault: machine m1 is powered off; a was the leader"]);
  const losses = ["m1", "m2"].map((node) => mark(100_000, "NodeLost", undefined, { node, loss: "silent" }));
  assert.deepEqual(getTexts(system, ...losses), ["m1", "m2"].map((node) => `Machine ${node}: none of its members answers`));
});
