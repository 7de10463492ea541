import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { findOrigins, shiftTimes } from "../node_modules/.tried/model/align.js";
import { History } from "../node_modules/.tried/model/history.js";

const file = new URL("../../tests/unit/operator/http/web-ui-example.json", import.meta.url);
const { changes } = JSON.parse(readFileSync(file, "utf8"));

test("runs meet where their first faults began", () => {
  const later = shiftTimes(changes, 86_400_000);
  const { zeros, since } = findOrigins([changes, later]);
  assert.equal(zeros[1] - zeros[0], 86_400_000);
  assert.match(since, /fault/);
  assert.deepEqual(shiftTimes(later, zeros[0] - zeros[1]), changes);
});

test("a run without faults is aligned with another by its load", () => {
  const withoutFaults = changes.filter((change) => change.type !== "fault");
  const { zeros, since } = findOrigins([changes, withoutFaults]);
  assert.equal(zeros[0], zeros[1]);
  assert.match(since, /load/);
});

test("lengths of time stay as they are", () => {
  const history = new History();
  for (const change of shiftTimes(changes, 1000)) history.record(change);
  const p99 = (list) => list.filter((change) => change.type === "tick").flatMap((change) => Object.values(change.loads ?? {}).map((slice) => slice.p99Ms));
  assert.deepEqual(p99(shiftTimes(changes, 1000)), p99(changes));
  assert.equal(history.firstMs, changes[0].atMs + 1000);
});
