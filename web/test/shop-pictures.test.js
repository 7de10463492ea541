import assert from "node:assert/strict";
import { test } from "node:test";
import { shop } from "../node_modules/.tried/systems/shop.js";
import { listReaders } from "../node_modules/.tried/systems/shop/messages.js";
import { listReachedStops } from "../node_modules/.tried/systems/shop/saga.js";
import { getRound } from "../node_modules/.tried/systems/shop/two-phase-commit.js";

const NAMES = ["orders-0", "inventory-0", "inventory-1", "payments-0", "shipping-0", "coordinator-0", "projector-0", "projector-1", "inventory-db-0"];
const MEMBERS = NAMES.map((name) => ({ name: `shop-${name}`, place: name.slice(0, -2), reachable: true }));
const mark = (atMs, member, event, facts) => ({ atMs, member: `shop-${member}`, event, facts, message: "x" });
const worked = (atMs, member, facts) => mark(atMs, member, "Worked", facts);
const steps = (atMs, order, results, member = "orders-0") => worked(atMs, member, { steps: results.split(" ").map((result) => [`p-${order}`, "lamp", result]) });

function scene(marks, atMs, settings = {}, pictures = {}) {
  const memory = shop.memory.create();
  for (const event of marks) shop.memory.record(memory, event);
  const reported = Object.fromEntries(Object.entries(pictures).map(([name, picture]) => [`shop-${name}`, { picture }]));
  return { system: { name: "shop", drawing: { settings } }, members: MEMBERS, atMs, memory, reported, faults: [] };
}

const getAppearance = (current, name) => shop.getAppearance(current, MEMBERS.find((member) => member.name === `shop-${name}`), { details: [] });
const listStops = (marks, atMs = 1e6) => listReachedStops(scene(marks, atMs).memory.sagas, atMs).map((stop) => `${stop.addBackward ? "<" : ">"}${stop.column} ${stop.text}`);
const TWO_PHASE = { transactions: "twoPhaseCommit" };

test("a transaction in doubt shows the votes, the locked row and who waits for it", () => {
  const prepared = { order: "p-o1", coordinator: "shop-coordinator-0", seconds: 4, row: "" };
  const current = scene([], 0, TWO_PHASE, {
    "orders-0": { inDoubt: [prepared] },
    "payments-0": { inDoubt: [{ ...prepared, order: "p-o7", seconds: 0 }] },
    "inventory-0": { inDoubt: [{ ...prepared, row: "stock: lamp" }], waiting: [{ order: "p-o7", row: "stock: lamp" }], gaveUp: 3 },
  });
  const { title, ballots } = getRound(current);
  assert.equal(title, "o1: in doubt for 4 s");
  assert.deepEqual(ballots.map((ballot) => ballot.inDoubt), [true, true, false, false]);
  assert.deepEqual([ballots[1].locked, ballots[1].waiting, ballots[1].gaveUp], [["stock: lamp"], ["o7"], 3]);
  assert.deepEqual([getAppearance(current, "orders-0").caption, getAppearance(current, "shipping-0").caption], ["in doubt", ""]);
  assert.deepEqual([getAppearance(current, "inventory-db-0").caption, getAppearance(current, "inventory-db-0").badge.text], ["1 row locked", "+1"]);
  assert.ok(shop.getArrows(current).some((arrow) => arrow.source === "shop-orders-0" && arrow.target === "shop-coordinator-0"));
  assert.deepEqual(shop.getAlarms(current, []), ["Blocked: no decision on o1"]);
});

test("with nothing in doubt, the latest decision is shown with its votes", () => {
  const votes = { orders: "yes", inventory: "yes", payments: "declined" };
  const current = scene([], 0, TWO_PHASE, { "coordinator-0": { order: "p-o2", votes, committed: false } });
  assert.equal(getRound(current).title, "o2: aborted");
  assert.deepEqual(getRound(current).ballots.map((ballot) => ballot.vote), ["voted yes", "voted yes", "voted no: declined", "no vote in time"]);
  assert.deepEqual(shop.getAlarms(current, []), []);
});

test("a member without a snapshot shows its transactions in doubt from events, until they are resolved", () => {
  const marks = [mark(1000, "inventory-0", "InDoubt", { order: "p-o1", tables: ["stock"] }), mark(9000, "inventory-0", "DoubtResolved", { order: "p-o1" })];
  assert.deepEqual(getRound(scene(marks.slice(0, 1), 5000, TWO_PHASE)).ballots[1].locked, ["stock"]);
  assert.equal(getRound(scene(marks, 9500, TWO_PHASE)), undefined);
});

test("a refused order goes forth and back, one stop after another, in whatever order its steps were reported", () => {
  const marks = [steps(0, "o1", "released reserved", "inventory-0"), steps(100, "o1", "declined", "payments-0"), steps(200, "o1", "pending rejected")];
  assert.deepEqual(listStops(marks), [">0 placed", ">1 reserved", ">2 declined", "<1 released", "<0 rejected"]);
  assert.deepEqual(listStops(marks, 700), [">0 placed", ">1 reserved"]);
  assert.equal(getAppearance(scene(marks, 1600), "inventory-0").inside, "←");
});

test("a cancellation goes back through every step, and a repeated step is counted", () => {
  assert.deepEqual(listStops([steps(0, "o1", "pending shipped shipped confirmed cancelling recalled")]),
    [">0 placed", ">1 reserved", ">2 charged", ">3 shipped ×2", ">4 confirmed", "<4 cancel", "<3 recalled", "<2 waits"]);
});

test("an order that is stuck is preferred to those that get through, and shows what it waits for", () => {
  const marks = [steps(0, "o1", "pending reserved"), ...[1000, 3000, 5000, 7000, 30_000].map((atMs) => steps(atMs, `at${atMs}`, "pending confirmed"))];
  assert.deepEqual(listStops(marks), [">0 placed", ">1 reserved", ">2 waits"]);
  assert.equal(scene(marks.slice(0, 3), 3000).memory.sagas.followed.trace.order, "p-o1", "without waiting for the other's end");
});

test("an order does not seem stuck because the report of its end was lost", () => {
  for (const loss of [mark(500, "orders-0", "Started"), worked(500, "orders-0", { skipped: 1 })]) {
    assert.deepEqual(listStops([steps(0, "o1", "pending"), loss, worked(9000, "payments-0", {})]), []);
  }
});

test("a step that its compensation overtook comes last", () => {
  const about = (action) => ({ order: "p-o1", action });
  const marks = [
    steps(0, "o1", "pending"), mark(2000, "coordinator-0", "StepTimedOut", about("reserve")), mark(2010, "inventory-1", "CompensatedEarly", about("release")),
    steps(2100, "o1", "released rejected"), steps(9000, "o2", "pending confirmed"), mark(9100, "inventory-0", "LateStepIgnored", about("reserve")),
  ];
  assert.deepEqual(listStops(marks), [">0 placed", ">1 timed out", "<1 left a note", "<0 rejected", ">1 late, ignored"]);
});

test("only the latest orders are remembered", () => {
  const marks = Array.from({ length: 1000 }, (_, index) => steps(index, `o${index}`, "pending confirmed"));
  assert.equal(scene(marks, 0).memory.sagas.traces.size, 300);
});

const withTotals = (totals, atMs, settings) => ({ ...scene([], atMs, settings), reported: { "(system)": { picture: totals } } });

test("without any event, each reader of a log has its own offset", () => {
  const consumers = { "shop-projector-0": { position: 70, keptUpMs: 2000 }, "shop-projector-1": { position: 50, keptUpMs: 1000 } };
  const at = (atMs) => listReaders(withTotals({ sources: { projector: { end: 70, consumers } } }, atMs), "projector").map((reader) => [reader.position, reader.unread]);
  assert.deepEqual(at(2000), [[70, 0], [50, 0]], "its own summary is not due yet");
  assert.deepEqual(at(3000), [[70, 0], [50, 20]]);
});

test("the consumers of a queue share its messages", () => {
  const consumers = { "shop-projector-0": { position: 12 }, "shop-projector-1": { position: 8 } };
  const current = withTotals({ sources: { projector: { end: 30, consumers } } }, 300, { messages: "queue" });
  assert.deepEqual(listReaders(current, "projector").map((reader) => [reader.position, reader.unread]), [[12, 10], [8, 10]]);
  assert.equal(getAppearance(current, "projector-1").badge.text, "10");
});
