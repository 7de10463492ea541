import assert from "node:assert/strict";
import { test } from "node:test";
import { listRecentEvents } from "../node_modules/.tried/model/event-log.js";
import { listLabels } from "../node_modules/.tried/model/failover.js";
import { History } from "../node_modules/.tried/model/history.js";

const ID = "RaftCluster/lab/demo";
const pause = (atMs, more) => ({ type: "fault", id: "pause", kind: "ProcessFault", system: ID, members: ["demo-0"], makes: "paused", beganMs: 10, atMs, ...more });

function record(...changes) {
  const history = new History();
  for (const change of [{ type: "system", id: ID, atMs: 1 }, ...changes]) history.record(change);
  return history;
}
const listBands = (history) => history.listBands().map(({ beganMs, endedMs }) => [beganMs, endedMs]);
const listLines = (history) => listRecentEvents(history.latest, [], history.faults.values(), 100, false).map(({ atMs, message }) => `${atMs} ${message}`).reverse();

test("a lapse breaks a fault's band, and the feed says so", () => {
  const history = record(pause(50, { gaps: [{ beganMs: 20, endedMs: 30, lapsed: true }], endedMs: 50 }));
  assert.deepEqual(listBands(history), [[10, 20], [30, 50]]);
  assert.deepEqual(listLabels(history, undefined, 0, 60).map(({ fromMs, toMs }) => [fromMs, toMs]), [[10, 20], [30, 50]]);
  assert.deepEqual(listLines(history), [
    "10 Fault: demo-0 is paused", "20 The fault “demo-0 is paused” was interrupted, because its lease was not renewed",
    "30 Fault again: demo-0 is paused", "50 Healed: demo-0 is no longer paused",
  ]);
});

test("a band keeps the gaps that the status has dropped, and ends at a gap without an end", () => {
  const history = record(pause(20, { gaps: [{ beganMs: 20 }] }), pause(30, { gaps: [{ beganMs: 20, endedMs: 30 }] }), pause(40, { gaps: [{ beganMs: 40 }] }));
  assert.deepEqual(listBands(history), [[10, 20], [30, 40]]);
});

test("a fault ends with its system, unless it acts on machines", () => {
  const changes = (more) => [pause(10, more), { type: "gone", id: ID, atMs: 20 }, pause(60, { ...more, endedMs: 60 })];
  const history = record(...changes());
  assert.deepEqual(listBands(history), [[10, 20]]);
  assert.deepEqual(listLines(history), ["10 Fault: demo-0 is paused", "20 The process fault no longer acts: its system was deleted"]);
  assert.deepEqual(listBands(record(...changes({ nodes: ["a"] }))), [[10, 60]]);
});
