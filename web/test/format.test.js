import assert from "node:assert/strict";
import { test } from "node:test";
import { describeLeadership } from "../node_modules/.tried/model/state.js";
import { formatCount, formatTime } from "../node_modules/.tried/model/format.js";

test("a replay writes times as the run's sentences do", () => {
  assert.deepEqual([14_060, 700, 990].map((ms) => formatTime(ms, 1000, 1)), ["13.1 s", "-0.3 s", "0.0 s"]);
});

test("a system's document may word who leads", () => {
  const drawing = { titles: { led: "{leader} is the primary of view {term}" } };
  assert.equal(describeLeadership({ leader: "a", term: 2 }), "a leads in term 2");
  assert.equal(describeLeadership({ leader: "a", term: 3, members: [{ name: "a", term: 2 }] }), "a leads in term 2");
  assert.equal(describeLeadership({ leader: "a", drawing }), "a is the primary of view 0");
});

test("one of a thing is in the singular", () => {
  assert.deepEqual([1, 1200].map((value) => formatCount(value, "client")), ["1 client", "1,200 clients"]);
});
