import assert from "node:assert/strict";
import { test } from "node:test";
import { applyChange, EMPTY } from "../node_modules/.tried/model/state.js";
import { byzantine } from "../node_modules/.tried/systems/byzantine.js";
import { MemoryTracker } from "../node_modules/.tried/topology/memory.js";

const decides = (atMs, member, value) => ({ type: "mark", atMs, of: "g", event: "Decided", member, message: "x", facts: { value } });
const marks = [
  { type: "mark", atMs: 1, of: "g", event: "Lies", member: "a", message: "x" },
  decides(2, "a", "x"), decides(3, "c", "y"), { ...decides(4, "d", "z"), of: "another" }, decides(5, "b", "x"),
];

test("only honest members make a fork, and only from the time of their decisions on", () => {
  const tracker = new MemoryTracker("g", byzantine.memory);
  const alarms = (atMs) => byzantine.getAlarms({ reported: {}, memory: tracker.getAt(marks, 0, atMs) }, []);
  assert.deepEqual(alarms(4), []);
  assert.match(alarms(5)[0], /^A fork: b and c/);
  assert.deepEqual(alarms(4), []);
});

test("a new group of the same name has no decisions", () => {
  const state = [{ type: "system", id: "g", atMs: 0 }, { type: "gone", id: "g", atMs: 6 }].reduce(applyChange, EMPTY);
  assert.equal(new MemoryTracker("g", byzantine.memory).getAt(marks, state.goneMs.get("g"), 9).size, 0);
});

test("the primary is drawn as the leader, although its role does not say so", () => {
  const getStatus = (name) => byzantine.getAppearance({ system: { leader: "a" }, reported: {}, memory: new Map() }, { name, reachable: true }, {}).status;
  assert.deepEqual(["a", "b"].map(getStatus), ["leader", undefined]);
});

test("a fork is shown from the members' reports, also without its events", () => {
  const reported = { a: { picture: { value: "z", lied: true } }, b: { picture: { value: "x" } }, c: { picture: { value: "y" } } };
  assert.match(byzantine.getAlarms({ reported, memory: new Map() }, [])[0], /^A fork: b and c/);
});
