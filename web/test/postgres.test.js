import assert from "node:assert/strict";
import { test } from "node:test";
import { computeDrift, postgres } from "../node_modules/.tried/systems/postgres.js";

const first = { writes: 700, epoch: "1/a", writesAtPromotion: 0 };
const second = { writes: 650, epoch: "2/b", parent: "1/a", writesAtPromotion: 200 };
const shared = (leaders) => computeDrift(new Map(Object.entries(leaders))).shared;

function scene(roles, reported = { a: { picture: first }, b: { picture: second } }) {
  return { system: { leader: "b" }, members: Object.entries(roles).map(([name, role]) => ({ name, role, reachable: true })), reported };
}

test("the logs diverge where the successor was promoted", () => {
  assert.equal(shared({ a: first, b: second }), 200);
});

test("two successors of one leader share what the shorter had", () => {
  assert.equal(shared({ a: { writes: 900, epoch: "2/a", parent: "1/a", writesAtPromotion: 600 }, b: second }), 200);
});

test("nothing is claimed where a leader in between is gone", () => {
  assert.equal(shared({ a: first, c: { writes: 800, epoch: "3/c", parent: "2/b", writesAtPromotion: 650 } }), undefined);
});

test("both leaders wear a crown, also in a run without counts", () => {
  for (const reported of [undefined, {}]) {
    const current = scene({ a: "leader", b: "leader", c: "replica" }, reported);
    assert.deepEqual(current.members.map((member) => postgres.getAppearance(current, member, { details: [] }).crown), [true, true, undefined]);
    assert.deepEqual(postgres.getAlarms(current), ["Split brain: a and b both lead"]);
    assert.equal(!!postgres.getPanel(current), !reported);
  }
});

test("one leader is no alarm, and each server shows its count", () => {
  const current = scene({ a: "replica", b: "leader" });
  assert.deepEqual([postgres.getAlarms(current), postgres.getPanel(current)], [[], undefined]);
  assert.equal(postgres.getAppearance(current, current.members[0], { details: [] }).caption, "replica · 700 writes");
});

test("a server that does not answer has no count", () => {
  const defaults = { caption: "no answer · 71,840 behind", details: ["no answer"] };
  assert.equal(postgres.getAppearance(scene({ a: "leader" }), { name: "b", reachable: false }, defaults).caption, "no answer");
});
