import assert from "node:assert/strict";
import { test } from "node:test";
import { compareWithModulo, createPlacement, recordPlacement } from "../node_modules/.tried/systems/hash-ring.js";

const led = (member, group) => ({ event: "ShardLed", member, facts: { group } });
const took = (move, group, start, end) => ({ event: "Took", facts: { move, group, places: [[start, end]] } });
const THREE = [led("a", 1), led("b", 2), led("c", 3), took(0, 1, "", "2000"), took(0, 2, "2000", "3000"), took(0, 3, "3000", null)];
const JOIN = [{ event: "Started", member: "d" }, led("d", 4), took(1, 4, "1000", "2000")];

function shares(marks) {
  const placement = createPlacement();
  for (const mark of marks) recordPlacement(placement, mark);
  const found = compareWithModulo(placement);
  return found && [found.moved, Number(found.moduloWouldMove.toFixed(2))];
}

test("a fourth node moves a quarter of the ring, where hash % n moves three quarters", () => {
  assert.deepEqual(shares(THREE), [0, 0]);
  assert.deepEqual(shares([...THREE, ...JOIN]), [0.25, 0.75]);
});

test("a handover that is reported again moves nothing back", () => {
  assert.deepEqual(shares([...THREE, ...JOIN, took(0, 1, "", "2000")]), [0.25, 0.75]);
});

test("each join is counted by itself", () => {
  assert.deepEqual(shares([...THREE, ...JOIN, { event: "Started", member: "e" }, led("e", 5), took(2, 5, "", "0800")]), [0.125, 0.8]);
});

test("a reported ring is compared only with an earlier one that the page has seen", () => {
  const now = Array.from({ length: 16_384 }, (_, slot) => "adbc"[slot >> 12]);
  const placement = createPlacement();
  for (const mark of JOIN) recordPlacement(placement, mark);
  assert.equal(compareWithModulo(placement, now), undefined);
});

test("a ring with unknown parts is not shown", () => {
  assert.equal(shares(THREE.slice(0, -1)), undefined);
});
