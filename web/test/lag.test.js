import assert from "node:assert/strict";
import { test } from "node:test";
import { Lag } from "../node_modules/.tried/model/lag.js";

const system = { id: "s", leader: "a", members: [{ name: "a" }, { name: "b" }, { name: "c" }] };
const state = (a, b, c) => ({ logs: new Map([["s", { a: { last: a }, b: { last: b }, c: { applied: c } }]]) });

test("only who lacks what the leader had a second ago is behind", () => {
  const lag = new Lag();
  for (let at = 0; at <= 2000; at += 100) {
    const found = lag.behind(state(at, at - 100, 50), system, at);
    assert.deepEqual([...found], at < 1100 ? [] : [["c", at - 50]], `at ${at}`);
  }
});

test("a new leader, or a leap in time, begins anew", () => {
  const lag = new Lag();
  for (let at = 0; at <= 2000; at += 100) lag.behind(state(at, at, 0), system, at);
  assert.equal(lag.behind(state(2100, 2100, 0), { ...system, leader: "b" }, 2100).size, 0);
  for (let at = 0; at <= 2000; at += 100) lag.behind(state(at, at, 0), system, at);
  assert.equal(lag.behind(state(9000, 9000, 0), system, 9000).size, 0);
});
