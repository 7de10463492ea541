import assert from "node:assert/strict";
import { test } from "node:test";
import { buildLogsPanel } from "../node_modules/.tried/topology/logs.js";

/** Each member is `[term, committed, last]`. A dashed stretch is in brackets. */
function drawn(leader, all, behind = []) {
  const members = Object.entries(all).map(([name, [term]]) => ({ name, term, reachable: true }));
  const reported = Object.fromEntries(Object.entries(all).map(([name, [, committed, last]]) => [name, { committed, last }]));
  const panel = buildLogsPanel({ system: { leader }, members, reported }, new Map(behind.map((name) => [name, 1])));
  return panel?.logs.map(({ name, entries }) =>
    `${name}: ${entries.map(({ first, last, settled }) => (settled ? `${first}-${last}` : `(${first}-${last})`)).join(" ")}`);
}

test("members that keep up do not seem to differ because they were asked at different times", () => {
  assert.deepEqual(drawn("a", { a: [1, 100, 100], b: [1, 104, 105], c: [1, 108, 108] }), ["all 3 members: 1-100"]);
});

test("a replaced leader shows the entries that it could not commit", () => {
  assert.deepEqual(drawn("b", { a: [1, 100, 120], b: [2, 110, 110], c: [2, 110, 110] }), ["a: 1-100 (101-110) (111-120)", "b, c: 1-100 101-110"]);
});

test("a member that lags, and every member without a leader, is drawn as it reported", () => {
  const all = { a: [1, 100, 100], b: [1, 40, 40] };
  assert.deepEqual(drawn("a", all, ["b"]), ["a: 1-40 41-100", "b: 1-40"]);
  assert.deepEqual(drawn(undefined, all), ["a: 1-40 41-100", "b: 1-40"]);
});

test("there is no panel if the members do not report their logs", () => {
  assert.equal(drawn("a", { a: [1] }), undefined);
});
