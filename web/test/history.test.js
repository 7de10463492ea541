// The example is a real run: the leader is cut off with a minority 15 s after the beginning, and healed at 25 s.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { describeFault } from "../node_modules/.tried/model/faults.js";
import { History, makeLaneKey } from "../node_modules/.tried/model/history.js";
import { applyChange, describeRate, findRecentOverlaps, EMPTY, findActiveFaults } from "../node_modules/.tried/model/state.js";

const file = new URL("../../tests/unit/operator/http/web-ui-example.json", import.meta.url);
const { changes } = JSON.parse(readFileSync(file, "utf8"));
const SYSTEM = changes.find((change) => change.type === "system").id;
const LOAD = changes.find((change) => change.type === "load").id;
const fault = changes.findLast((change) => change.type === "fault");

function makeHistory(documents = changes) {
  const history = new History();
  for (const change of documents) history.record(change);
  return history;
}

test("the state at any time is the result of the changes up to then", () => {
  const history = makeHistory();
  for (let index = 0; index < changes.length; index += 37) {
    const at = changes[index].atMs;
    const expected = changes.filter((change) => change.atMs <= at).reduce(applyChange, EMPTY);
    assert.deepEqual(history.getStateAt(at), expected);
  }
});

test("the leader changes during the cut", () => {
  const history = makeHistory();
  const before = history.getStateAt(fault.beganMs - 1).systems.get(SYSTEM).leader;
  const during = history.getStateAt(fault.endedMs - 1);
  assert.notEqual(during.systems.get(SYSTEM).leader, before);
  assert.equal(findActiveFaults(during).length, 1);
  const lane = history.lanes.get(makeLaneKey(SYSTEM, before));
  assert.ok(lane.some((span) => span.leads && span.toMs > fault.beganMs && span.toMs < fault.endedMs));
});

test("a lane has neither gaps nor overlaps", () => {
  for (const spans of makeHistory().lanes.values()) {
    spans.slice(1).forEach((span, index) => assert.equal(span.fromMs, spans[index].toMs));
  }
});

test("rates keep every operation, however wide their points are", () => {
  const history = makeHistory();
  const done = changes.reduce((sum, change) => sum + (change.loads?.[LOAD]?.ok ?? 0), 0);
  assert.ok(done > 1000);
  for (const step of [250, 1000, 5000]) {
    const rates = history.computeRates(history.firstMs, history.lastMs, step, [LOAD]);
    // The first and the last point have fewer ticks than fit into them.
    const countTicks = (fromMs) => changes.filter(({ type, loads, atMs }) => type === "tick" && loads?.[LOAD] && fromMs < atMs && atMs <= fromMs + step).length;
    const sum = rates.ok.reduce((total, rate, point) => total + (rate * countTicks(rates.at[point])) / 4, 0);
    assert.ok(Math.abs(sum - done) < 1, `${sum} of ${done} in steps of ${step} ms`);
  }
});

const snapshotAt = (atMs, state) => ({ type: "lab", atMs, systems: [...state.systems.values()], loads: [...state.loads.values()] });

test("older changes go before the history, and nothing counts twice", () => {
  const whole = makeHistory();
  const seamMs = fault.beganMs - 1000;
  const history = makeHistory([snapshotAt(seamMs, whole.getStateAt(seamMs)), ...changes.filter((change) => change.atMs > seamMs - 600 && (change.atMs > seamMs || change.type === "tick"))]);
  history.prepend(changes);
  const getRates = (of) => of.computeRates(whole.firstMs, whole.lastMs, 1000, [LOAD]);
  assert.deepEqual([history.firstMs, history.marks, getRates(history)], [whole.firstMs, whole.marks, getRates(whole)]);
});

test("a restart of the operator leaves a gap, and what came before stays", () => {
  const history = makeHistory(changes.filter((change) => change.atMs < fault.beganMs));
  const { firstMs, lastMs, latest } = history;
  const marks = [...history.marks];
  const snapshot = snapshotAt(lastMs + 5100, latest);
  const tickMs = 250 * Math.ceil(snapshot.atMs / 250) + 250;
  const restarted = [...marks, { type: "tick", atMs: tickMs, loads: { [LOAD]: { ok: 10 } } }];
  history.recordGap(lastMs + 100);
  for (const change of [snapshot, ...restarted]) history.record(change);
  history.prepend([{ type: "lab", atMs: lastMs - 3_600_000 }, ...snapshot.systems.map((system) => ({ ...system, atMs: snapshot.atMs })), ...restarted]);
  assert.equal(history.firstMs, firstMs);
  assert.deepEqual(history.marks.slice(0, -1), marks, "the members' past events came again");
  assert.match(history.marks.at(-1).message, /no data .* 5\.0 s/);
  const gapMs = lastMs + 2500;
  assert.deepEqual(history.computeRates(gapMs, gapMs, 250, [LOAD]).ok.filter((rate) => rate !== null), []);
  assert.equal(history.computeRates(tickMs - 1, tickMs, 1000, [LOAD]).ok[0], 40, "a point that is half in the gap does not dip");
  assert.deepEqual([history.getStateAt(gapMs).isGap, history.latest.isGap], [true, false]);
  for (const spans of history.lanes.values()) assert.deepEqual([spans.at(-2).toMs, spans.at(-1).fromMs], [lastMs + 100, snapshot.atMs]);
});

test("a member that a load's tick omits had no operations", () => {
  const history = makeHistory([{ type: "tick", atMs: 250, loads: { load: { ok: 1 }, "load a": { ok: 1 } } }, { type: "tick", atMs: 500, loads: { load: {} } }]);
  assert.deepEqual(history.computeRates(0, 500, 250, ["load a"]).ok, [4, 0, null]);
});

test("a rate is shown only while it is fresh", () => {
  const state = applyChange(EMPTY, { type: "tick", atMs: 1000, loads: { l: { ok: 9 } } });
  const describe = (phase, atMs) => describeRate(state, { id: "l", phase }, atMs);
  assert.deepEqual([describe("running", 2000), describe("running", 9000), describe("stopped", 1000)], ["36 ops/s", "no data", "stopped"]);
});

test("a system inherits nothing from one of the same name, however the page learns of it", () => {
  const make = (createdMs) => ({ type: "system", id: "s", kind: "Store", name: "demo", atMs: createdMs + 500, createdMs });
  const gap = { type: "lab", atMs: 4000, isGap: true, systems: [make(1000)] };
  for (const replacement of [[make(5000)], [{ type: "gone", id: "s", atMs: 5200 }, make(5000)], [gap, { type: "lab", atMs: 9000, systems: [make(5000)] }]]) {
    const history = makeHistory([make(1000), { type: "tick", atMs: 2000, logs: { s: { a: { last: 7 } } } }, ...replacement]);
    assert.deepEqual([history.latest.logs.size, history.latest.goneMs.get("s") > 2000], [0, true]);
    const lines = history.marks.filter((mark) => mark.of).sort((a, b) => a.atMs - b.atMs).map((mark) => mark.message);
    assert.deepEqual(lines, ["Store demo was created", "Store demo was deleted", "Store demo was created"]);
  }
});

test("an hour is kept", () => {
  const history = new History();
  history.record({ type: "lab", atMs: 1000 });
  for (let second = 1; second < 3 * 3600; second++) {
    history.record({ type: "tick", atMs: 1000 + second * 1000, loads: { load: { ok: 1 } } });
    history.record({ type: "mark", atMs: 1000 + second * 1000, event: "Started", message: "" });
  }
  const kept = (history.lastMs - history.firstMs) / 1000;
  assert.ok(kept >= 3600 && kept < 3800, `${kept} s`);
  assert.ok(history.marks.length < 3800);
});

test("timelines that overlap give each tenure once, as it was reported last", () => {
  const report = (sinceMs, ...spans) =>
    ({ type: "holds", atMs: sinceMs + 50, id: "s", timeline: { sinceMs, tenures: spans.map(([fromMs, untilMs]) => ({ lock: "l", fromMs, untilMs })) } });
  const history = makeHistory([report(0, [1, 5], [20, 50]), report(10, [20, 55]), { type: "holds", atMs: 70, id: "s" }, report(60, [70, 80])]);
  assert.deepEqual(history.locks.get("s").getTenures("l").map(({ fromMs, untilMs }) => [fromMs, untilMs]), [[1, 5], [20, 55], [70, 80]]);
});

test("the history of an empty lab begins with its first change", () => {
  const [lab, ...rest] = changes;
  const empty = { type: "lab", atMs: lab.atMs - 900_000 };
  assert.equal(makeHistory([empty, ...rest]).firstMs, rest[0].atMs);
  assert.equal(makeHistory([{ ...empty, systems: [changes.find((change) => change.type === "system")] }, ...rest]).firstMs, empty.atMs);
});

test("what is gone stays on the time axis", () => {
  const history = makeHistory();
  history.record({ type: "gone", id: SYSTEM, atMs: history.lastMs + 1 });
  history.record({ type: "gone", id: LOAD, atMs: history.lastMs + 1 });
  assert.ok(!history.latest.systems.has(SYSTEM) && history.systems.has(SYSTEM) && history.loads.has(LOAD));
  for (let hour = 1; hour < 3; hour++) {
    for (let number = 0; number < 300; number++) history.record({ type: "tick", atMs: history.lastMs + 6000 * hour });
  }
  assert.deepEqual([...history.systems.keys(), ...history.loads.keys()], []);
});

const hold = (member) => ({ lock: "l", member, client: 0 });
const guard = (atMs, event) => ({ type: "mark", of: "s", member: "guard", atMs, event, clash: { id: "l b a", lock: "l", holders: [hold("a"), hold("b")] } });

test("samples never make a clash", () => {
  const history = makeHistory([1000, 5000].map((atMs) => ({ type: "holds", id: "s", atMs, holds: [hold("a"), hold("b")] })));
  assert.deepEqual([findRecentOverlaps(history.latest, "s", 9000), history.overlaps], [[], []]);
});

test("a clash lasts as long as the guard says, however short, and has both holders", () => {
  const history = makeHistory([{ type: "tick", atMs: 1 }, guard(1000, "Overlap"), guard(1020, "OverlapEnded"), { type: "tick", atMs: 9000 }]);
  assert.deepEqual(history.overlaps.map((overlap) => [overlap.fromMs, overlap.toMs]), [[1000, 1020]]);
  const holders = (ms, system = "s") => findRecentOverlaps(history.getStateAt(ms), system, ms).flatMap((overlap) => overlap.holders.map((holder) => holder.member));
  assert.deepEqual([holders(999), holders(1010), holders(1010, "other"), holders(2000)], [[], ["a", "b"], [], []]);
});

test("a clash does not outlive its guard", () => {
  for (const end of [{ ...guard(2000, "Started"), clash: undefined }, { type: "gone", id: "s", atMs: 2000 }]) {
    assert.equal(makeHistory([guard(1000, "Overlap"), end]).overlaps[0].toMs, 2000);
  }
});

test("a new snapshot of the lab keeps the history, and ends the lanes of missing systems", () => {
  const history = makeHistory();
  const { firstMs, lastMs } = history;
  history.record({ type: "lab", atMs: lastMs + 5000 });
  assert.equal(history.firstMs, firstMs);
  assert.equal(history.latest.systems.size, 0);
  assert.ok([...history.lanes.values()].every((spans) => spans.at(-1).toMs <= lastMs + 5000));
});

test("a system counts as deployed anew when it gets another load, but not when its state changes", () => {
  const [system, load] = [{ type: "system", id: "s" }, { type: "load", id: "l", system: "s" }];
  const getDeployedMs = (...documents) => makeHistory(documents.map((change, index) => ({ ...change, atMs: index + 1 }))).deployedMs.get("s");
  assert.deepEqual([getDeployedMs(system, system), getDeployedMs(system, load, load), getDeployedMs(system, load, { ...load, id: "hot" })], [1, 2, 3]);
});

test("a member that joins later does not become a bridge of an earlier partition", () => {
  const history = makeHistory();
  const system = history.systems.get(SYSTEM);
  history.record({ ...system, atMs: changes.at(-1).atMs + 1, members: [...system.members, { name: "newcomer" }] });
  const [past] = history.faults.values();
  assert.match(describeFault(past, history.systems.get(SYSTEM)), /are cut off$/);
});
