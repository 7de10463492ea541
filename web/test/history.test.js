// The example is a real run: the leader is cut off with a minority 15 s after the beginning, and healed at 25 s.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { History, laneKey } from "../node_modules/.tried/model/history.js";
import { apply, clashes, EMPTY, standing } from "../node_modules/.tried/model/state.js";

const file = new URL("../../tests/unit/operator/http/web-ui-example.json", import.meta.url);
const { changes } = JSON.parse(readFileSync(file, "utf8"));
const SYSTEM = changes.find((one) => one.type === "system").id;
const LOAD = changes.find((one) => one.type === "load").id;
const fault = changes.findLast((one) => one.type === "fault");

function told(documents = changes) {
  const history = new History();
  for (const change of documents) history.take(change);
  return history;
}

test("any moment is what its changes make of the lab", () => {
  const history = told();
  for (let index = 0; index < changes.length; index += 37) {
    const at = changes[index].atMs;
    const expected = changes.filter((one) => one.atMs <= at).reduce(apply, EMPTY);
    assert.deepEqual(history.stateAt(at), expected);
  }
});

test("the leader changes while the cut stands", () => {
  const history = told();
  const before = history.stateAt(fault.beganMs - 1).systems.get(SYSTEM).leader;
  const during = history.stateAt(fault.endedMs - 1);
  assert.notEqual(during.systems.get(SYSTEM).leader, before);
  assert.equal(standing(during, SYSTEM).length, 1);
  const lane = history.lanes.get(laneKey(SYSTEM, before));
  assert.ok(lane.some((span) => span.leads && span.toMs > fault.beganMs && span.toMs < fault.endedMs));
});

test("a lane has neither gaps nor overlaps", () => {
  for (const spans of told().lanes.values()) {
    spans.slice(1).forEach((span, index) => assert.equal(span.fromMs, spans[index].toMs));
  }
});

test("rates keep every operation, however wide their points are", () => {
  const history = told();
  const done = changes.reduce((sum, one) => sum + (one.loads?.[LOAD]?.ok ?? 0), 0);
  assert.ok(done > 1000);
  for (const step of [250, 1000, 5000]) {
    const rates = history.rates(history.firstMs, history.lastMs, step, [LOAD]);
    const sum = rates.ok.reduce((total, one) => total + (one * step) / 1000, 0);
    assert.ok(Math.abs(sum - done) < 1, `${sum} of ${done} in steps of ${step} ms`);
  }
});

test("a stream that begins again earlier takes the place of what was", () => {
  const history = told([...changes, ...changes]);
  assert.equal(history.marks.length, told().marks.length);
  assert.equal(history.firstMs, changes[0].atMs);
});

test("an hour is kept", () => {
  const history = new History();
  history.take({ type: "lab", atMs: 1000 });
  for (let second = 1; second < 3 * 3600; second++) {
    history.take({ type: "tick", atMs: 1000 + second * 1000, loads: { load: { ok: 1 } } });
    history.take({ type: "mark", atMs: 1000 + second * 1000, event: "Started", message: "" });
  }
  const kept = (history.lastMs - history.firstMs) / 1000;
  assert.ok(kept >= 3600 && kept < 3800, `${kept} s`);
  assert.ok(history.marks.length < 3800);
});

test("the holders of a lock are named in its lane", () => {
  const id = "LockComparison/lab/locks";
  const hold = (member, client) => ({ lock: "redis", member: `locks-redis-${member}`, client });
  const history = told([
    { type: "lab", atMs: 1 },
    { type: "holds", atMs: 2, id, holds: [hold("holder", 1)] },
    { type: "holds", atMs: 3, id, holds: [hold("holder", 1), hold("clients", 2)] },
    { type: "holds", atMs: 4, id },
  ]);
  const spans = history.lanes.get(laneKey(id, "lock redis"));
  assert.deepEqual(spans.map((span) => [span.fromMs, span.toMs, span.holders.join()]), [
    [2, 3, "holder/1"], [3, 4, "clients/2,holder/1"],
  ]);
});

test("time begins with the first thing that there is", () => {
  const [lab, ...rest] = changes;
  const empty = { type: "lab", atMs: lab.atMs - 900_000 };
  assert.equal(told([empty, ...rest]).firstMs, rest[0].atMs);
  assert.equal(told([{ ...empty, systems: [changes.find((one) => one.type === "system")] }, ...rest]).firstMs, empty.atMs);
});

test("what is gone stays on the time axis", () => {
  const history = told();
  history.take({ type: "gone", id: SYSTEM, atMs: history.lastMs + 1 });
  history.take({ type: "gone", id: LOAD, atMs: history.lastMs + 1 });
  assert.ok(!history.latest.systems.has(SYSTEM) && history.systems.has(SYSTEM) && history.loads.has(LOAD));
  for (let hour = 1; hour < 3; hour++) {
    for (let number = 0; number < 300; number++) history.take({ type: "tick", atMs: history.lastMs + 6000 * hour });
  }
  assert.deepEqual([...history.systems.keys(), ...history.loads.keys()], []);
});

const hold = (member) => ({ lock: "l", member, client: 0 });
const guard = (atMs, event) => ({ type: "mark", of: "s", member: "guard", atMs, event, clash: { id: "l b a", lock: "l", holders: [hold("a"), hold("b")] } });

test("samples never make a clash", () => {
  const history = told([1000, 5000].map((atMs) => ({ type: "holds", id: "s", atMs, holds: [hold("a"), hold("b")] })));
  assert.deepEqual([clashes(history.latest, "s", 9000), history.overlaps], [[], []]);
});

test("a clash lasts as long as the guard says, however short, and has both holders", () => {
  const history = told([{ type: "tick", atMs: 1 }, guard(1000, "Overlap"), guard(1020, "OverlapEnded"), { type: "tick", atMs: 9000 }]);
  assert.deepEqual(history.overlaps.map((one) => [one.fromMs, one.toMs]), [[1000, 1020]]);
  const holders = (ms, system = "s") => clashes(history.stateAt(ms), system, ms).flatMap((one) => one.holders.map((each) => each.member));
  assert.deepEqual([holders(999), holders(1010), holders(1010, "other"), holders(2000)], [[], ["a", "b"], [], []]);
});

test("a clash does not outlive its guard", () => {
  for (const end of [{ ...guard(2000, "Started"), clash: undefined }, { type: "gone", id: "s", atMs: 2000 }]) {
    assert.equal(told([guard(1000, "Overlap"), end]).overlaps[0].toMs, 2000);
  }
});

test("a lab that is told anew keeps what was, and ends what is not there any more", () => {
  const history = told();
  const { firstMs, lastMs } = history;
  history.take({ type: "lab", atMs: lastMs + 5000 });
  assert.equal(history.firstMs, firstMs);
  assert.equal(history.latest.systems.size, 0);
  assert.ok([...history.lanes.values()].every((spans) => spans.at(-1).toMs <= lastMs + 5000));
});
