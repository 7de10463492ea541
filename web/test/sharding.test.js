import assert from "node:assert/strict";
import { test } from "node:test";
import { History } from "../node_modules/.tried/model/history.js";
import { describeOverload, findStretches, labelAction, listActions, listSamples } from "../node_modules/.tried/systems/sharding/model.js";

const id = "ShardedStore/lab/store";
const settings = { mitigator: { mode: "act" } };
const system = (atMs, leader) => ({ type: "system", id, atMs, leader, drawing: { settings } });
const spread = (atMs, node, fields) => ({ type: "spread", id, atMs, nodes: [{ name: "a", ...node }, { name: "b", perSecond: 5 }], ...fields });

function makeScene(changes, atMs, range = { fromMs: 1000, toMs: 11_000 }) {
  const history = new History();
  for (const change of changes) history.record(change);
  return { history, range, atMs, state: history.getStateAt(atMs), system: { id } };
}
const listStretches = (scene, getKey) => findStretches(listSamples(scene), getKey).map(({ key, fromMs, toMs }) => [key, fromMs, toMs]);

const hotKeys = [{ key: "star", share: 0.7 }];
const story = [
  system(100, "a"), spread(500, { perSecond: 10, capacity: 50 }, { mitigator: "off", hotKeys: [{ key: "even", share: 0.1 }] }),
  spread(3000, { perSecond: 50, refusedPerSecond: 30, capacity: 50 }, { mitigator: "off", hotKeys }),
  { type: "mark", atMs: 5900, of: id, event: "CureApplied", facts: { cure: "cache" } },
  spread(6000, { perSecond: 25, capacity: 50 }, { mitigator: "act", hotKeys }),
];

test("the hot key, the mode and the actions are shown up to the playback position", () => {
  const [during, after] = [makeScene(story, 4200), makeScene(story, 8000)];
  assert.deepEqual(listStretches(during, (sample) => sample.hotKey?.key), [["star", 3000, 4200]]);
  assert.deepEqual(listStretches(after, (sample) => sample.mode), [["off", 1000, 6000], ["act", 6000, 8000]]);
  assert.deepEqual([during, after].map((scene) => listActions(scene).map(labelAction)), [[], ["caches the hot key"]]);
  assert.match(describeOverload(listSamples(during).at(-1))[0], /a refuses 30 .* off/);
  assert.deepEqual(describeOverload(listSamples(after).at(-1)), []);
});

test("a load that nobody reports is a gap, and not zero or the last value", () => {
  const scene = makeScene([system(100, "a"), spread(500, {}), spread(2000, { silent: true }), spread(3000, {}), system(5000), system(7000, "b")], 9000);
  assert.deepEqual(listStretches(scene, (sample) => sample.nodes.get("a")?.name), [["a", 1000, 2000], ["a", 3000, 5000], ["a", 7000, 9000]]);
});

test("a paused node serves and refuses nothing, although its last report says so", () => {
  const pause = { type: "fault", id: "pause", atMs: 3000, system: id, makes: "paused", members: ["a"], beganMs: 3000, endedMs: 6000 };
  const changes = [system(100, "b"), spread(500, { perSecond: 50, refusedPerSecond: 9 }), pause];
  assert.deepEqual(listStretches(makeScene(changes, 8000), (sample) => sample.nodes.get("a")?.name), [["a", 1000, 3000], ["a", 6000, 8000]]);
  assert.deepEqual(describeOverload(listSamples(makeScene(changes, 3100)).at(-1)), []);
});

test("a live report's rates are drawn in the second in which they were measured", () => {
  const late = [spread(2000, {}), spread(4250, { refusedPerSecond: 9 }), spread(5250, {})].map((change) => ({ ...change, lagMs: 1250 }));
  const findOverloads = (atMs) => listStretches(makeScene([system(100, "a"), ...late], atMs), (sample) => describeOverload(sample).length ? "refuses" : undefined);
  assert.deepEqual([8000, 4100, 3200].map(findOverloads), [[["refuses", 3000, 4000]], [["refuses", 3000, 4000]], [["refuses", 3000, 3200]]]);
});

test("a report without a mode takes it from the spec", () => {
  const { mode, knowsKeys } = listSamples(makeScene([system(100, "a"), spread(500, {})], 2000)).at(-1);
  assert.deepEqual([mode, knowsKeys], ["act", false]);
});

test("an hour has a bounded number of samples", () => {
  assert.ok(listSamples(makeScene(story, 3_600_000, { fromMs: 0, toMs: 3_600_000 })).length < 250);
});
