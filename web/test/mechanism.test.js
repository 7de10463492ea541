import assert from "node:assert/strict";
import { test } from "node:test";
import { hasCellChanged, hasEntryChanged, hasVoteChanged } from "../node_modules/.tried/learn/mechanism/changes.js";

test("a cell is marked when its words change, unless it is a timer", () => {
  assert.equal(hasCellChanged({ text: "2" }, { text: "1" }), true);
  assert.equal(hasCellChanged({ text: "1", detail: "behind" }, { text: "1" }), true);
  assert.equal(hasCellChanged({ text: "1" }, undefined), true);
  assert.equal(hasCellChanged({ text: "1" }, { text: "1" }), false);
  assert.equal(hasCellChanged({}, undefined), false);
  assert.equal(hasCellChanged({ text: "30 ms", ticking: true }, { text: "60 ms", ticking: true }), false);
});

test("an entry is marked when it is new, replaced or committed, and not when it is only folded", () => {
  const before = { name: "a", entries: [{ first: 1, last: 1, term: 1, settled: true, text: "x=1" }, { first: 2, last: 2, term: 1, settled: true }, { first: 3, last: 3, term: 1 }] };
  assert.equal(hasEntryChanged({ first: 1, last: 2, term: 1, settled: true, text: "…" }, before), false);
  assert.equal(hasEntryChanged({ first: 3, last: 3, term: 1 }, before), false);
  assert.equal(hasEntryChanged({ first: 1, last: 3, term: 1, settled: true }, before), true);
  assert.equal(hasEntryChanged({ first: 3, last: 3, term: 2 }, before), true);
  assert.equal(hasEntryChanged({ first: 4, last: 4, term: 1 }, before), true);
  assert.equal(hasEntryChanged({ first: 1, last: 1, term: 1, settled: true, text: "x=2" }, before), true);
});

test("a vote is marked when it arrives, and silence is not", () => {
  assert.equal(hasVoteChanged({ member: "a", answer: "no" }, [{ member: "a", answer: "none" }]), true);
  assert.equal(hasVoteChanged({ member: "a", answer: "yes" }, undefined), true);
  assert.equal(hasVoteChanged({ member: "a", answer: "yes" }, [{ member: "a", answer: "yes" }]), false);
  assert.equal(hasVoteChanged({ member: "a", answer: "none" }, undefined), false);
});
