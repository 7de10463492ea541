import assert from "node:assert/strict";
import { test } from "node:test";
import { contradictsWallClock, pickNearest, groupBySide, formatVector } from "../node_modules/.tried/model/causality.js";

const mark = (message, host, lamport, vector, of = "s") => ({ message, of, atMs: lamport, clocks: { host, lamport, vector, wallTime: message } });
const chosen = mark("5", "a@1", 5, { "a@1": 3, "b@1": 2 });
const marks = [
  mark("9", "b@1", 1, { "b@1": 1 }), mark("1", "a@1", 2, { "a@1": 2 }), mark("2", "b@1", 3, { "b@1": 3 }), { ...chosen },
  mark("7", "b@1", 7, { "a@1": 4, "b@1": 4 }), mark("elsewhere", "c@1", 1, { "c@1": 1 }, "t"), { message: "fault", of: "s" },
  mark("an earlier system of this name", "a@0", 4, { "a@0": 2, "b@0": 2 }),
];

test("the other events of the system fall on three sides", () => {
  const found = groupBySide(chosen, marks);
  assert.deepEqual(Object.values(found).map((side) => side.map((event) => event.message)), [["9", "1"], ["2"], ["7"]]);
  assert.deepEqual(pickNearest(chosen, "before", found.before, 1), [marks[1]]);
});

test("a wall clock misleads only against a causal order", () => {
  const contradicting = Object.entries(groupBySide(chosen, marks)).flatMap(([side, events]) => events.filter((event) => contradictsWallClock(chosen.clocks, side, event.clocks)));
  assert.deepEqual(contradicting, [marks[0]]);
});

test("a vector names members, not hosts", () => {
  assert.equal(formatVector({ vector: { "m-10@1": 1, "m-2@2": 3, "m-2@1": 2 } }), "m-2: 2, m-2 (restarted): 3, m-10: 1");
});
