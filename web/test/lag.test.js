import assert from "node:assert/strict";
import { test } from "node:test";
import { LagTracker } from "../node_modules/.tried/model/lag.js";

const system = { id: "s", leader: "a", members: [{ name: "a" }, { name: "b" }, { name: "c" }] };
const state = (a, b, c) => ({ logs: new Map([["s", { a: { last: a }, b: { last: b }, c: { applied: c } }]]) });

test("only a member that lacks what the leader had a second ago is behind", () => {
  const lag = new LagTracker();
  for (let at = 0; at <= 2000; at += 100) {
    const found = lag.measure(state(at, at - 100, 50), system, at);
    assert.deepEqual([...found], at < 1100 ? [] : [["c", at - 50]], `at ${at}`);
  }
});

test("a new leader, or a jump in time, discards the samples", () => {
  const lag = new LagTracker();
  for (let at = 0; at <= 2000; at += 100) lag.measure(state(at, at, 0), system, at);
  assert.equal(lag.measure(state(2100, 2100, 0), { ...system, leader: "b" }, 2100).size, 0);
  for (let at = 0; at <= 2000; at += 100) lag.measure(state(at, at, 0), system, at);
  assert.equal(lag.measure(state(9000, 9000, 0), system, 9000).size, 0);
});
