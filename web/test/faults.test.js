import assert from "node:assert/strict";
import { test } from "node:test";
import { affectsMember, describeFault, describeHeal } from "../node_modules/.tried/model/faults.js";

const edges = (...pairs) => pairs.map(([source, target]) => ({ source, target }));
const system = { members: ["a", "b", "c"].map((name) => ({ name })) };

test("a fault is described in plain English", () => {
  assert.equal(describeFault({ makes: "paused", members: ["a"], does: "stops a" }), "a is paused");
  assert.equal(describeFault({ makes: "clock shifted", members: ["a"], does: "shifts the clocks of a" }), "shifts the clocks of a");
  assert.equal(describeFault({ members: ["a", "b"], edges: edges(["a", "c"], ["c", "a"], ["b", "c"], ["c", "b"]), does: "cuts a,b | c" }, system), "a and b are cut off");
});

test("a member that is still reachable in one direction, or by another member, is not cut off", () => {
  assert.equal(describeFault({ members: ["a"], edges: edges(["a", "b"]), does: "cuts a → b" }), "cuts a → b");
  assert.equal(describeFault({ members: ["a"], edges: edges(["a", "b"], ["b", "a"], ["c", "b"], ["b", "c"]), does: "cuts some" }), "cuts some");
  assert.equal(describeFault({ kind: "NetworkPartition" }), "network partition");
});

test("a long list is made short", () => {
  const members = ["a", "b", "c", "d", "e"];
  assert.equal(describeFault({ members, edges: edges(["a", "x"]), does: `cuts ${"y".repeat(200)}` }), "Links of a, b, c and 2 more are cut");
  assert.match(describeFault({ members, edges: [{ source: "a", target: "x", state: "slow" }], does: "y".repeat(200) }), /are degraded$/);
});

test("a bridge is named", () => {
  const fault = { members: ["a"], edges: edges(["a", "c"], ["c", "a"]) };
  assert.equal(describeFault(fault, system), "a is cut off from c; b still reaches both sides");
  assert.equal(describeFault(fault), "a is cut off from c");
});

test("a pause before a write strikes each member from its own onset, and a kill is not a pause", () => {
  const fault = { makes: "paused", timing: "just before a write", members: ["a", "b"], onsets: [{ member: "a", beganMs: 5 }] };
  assert.deepEqual([affectsMember(fault, { name: "a" }, 4), affectsMember(fault, { name: "a" }, 5), affectsMember(fault, { name: "b" }, 9)], [false, true, false]);
  assert.equal(describeFault(fault), "a and b are paused just before a write");
  assert.equal(describeFault({ makes: "killed", members: ["a"], does: "stops a" }), "a is killed");
});

test("the end of a fault never repeats the words of its beginning", () => {
  const slow = [{ source: "a", target: "b", state: "slow" }];
  const ends = [
    [{ members: ["a", "b"], edges: edges(["a", "c"], ["b", "c"]) }, "Healed: a and b are connected again"],
    [{ edges: edges(["a", "c"]) }, "Healed: the links work again"],
    [{ members: ["a"], edges: slow }, "Healed: the links of a are no longer degraded"],
    [{ members: ["a"], makes: "paused" }, "Healed: a is no longer paused"],
    [{ members: ["a"], makes: "killed", kind: "ProcessFault" }, "Healed: the process fault on a has ended"],
    [{ members: ["a"], makes: "disk full", kind: "DiskFault", does: "fills the disk of a" }, "Healed: the disk fault on a has ended"],
    [{ kind: "DnsFault" }, "Healed: the dns fault has ended"],
  ];
  for (const [fault, description] of ends) assert.equal(describeHeal(fault, system), description);
});
