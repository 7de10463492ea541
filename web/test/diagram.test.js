import assert from "node:assert/strict";
import { test } from "node:test";
import { Layout } from "../node_modules/.tried/diagram/layout.js";
import { pickNearest, computeOrder } from "../node_modules/.tried/diagram/order.js";
import { findMessageAt, findStepAt } from "../node_modules/.tried/diagram/pointer.js";
import { describeMessage, decodeRun } from "../node_modules/.tried/diagram/run.js";

const MS = 1e6;
const run = decodeRun({
  lanes: ["a", "b"], end: 100 * MS, faults: [], operations: [],
  messages: [[0, 1, 20 * MS, 40 * MS, "vote", 0, 0], [1, 0, 70 * MS, 80 * MS, "heartbeat", 1, 1]],
  steps: [
    [0, 10 * MS, 1, [1, 0], "told", "cause"],
    [0, 20 * MS, 2, [2, 0], "sent", 0],
    [1, 30 * MS, 1, [0, 1], "told", "elsewhere"],
    [1, 40 * MS, 3, [2, 2], "received", 0],
    [1, 70 * MS, 4, [2, 3], "sent", 1],
  ],
});
const ordinary = { routine: false, lost: true };
const texts = (steps) => steps.map((step) => step.text);

function wholeRun() {
  const layout = new Layout(run);
  layout.width = 1000;
  layout.showAll();
  return layout;
}

test("an event is concurrent until a message links it, even if it came later", () => {
  const { sides, cone } = computeOrder(run, run.steps[1]);
  assert.deepEqual(texts(sides.before), ["cause"]);
  assert.deepEqual(texts(sides.concurrent), ["elsewhere"]);
  assert.deepEqual(texts(sides.after), ["b receives from a: vote", "b sends to a: heartbeat"]);
  assert.deepEqual(cone[1], { past: 0, future: 40 * MS });
});

test("the nearest events keep their order", () => {
  assert.deepEqual(pickNearest(run.steps[3], run.steps.slice(0, 3), 2), run.steps.slice(1, 3));
});

test("a click on an arrow chooses its nearer end", () => {
  const layout = wholeRun();
  const [x0, y0, x1, y1] = layout.getArrow(run.messages[0]);
  const along = (share) => findStepAt(run, layout, ordinary, x0 + (x1 - x0) * share, y0 + (y1 - y0) * share);
  assert.deepEqual([along(0.4), along(0.6)], [run.steps[1], run.steps[3]]);
});

test("a hidden message is not under the pointer", () => {
  const layout = wholeRun();
  const [x, y] = layout.getArrow(run.messages[1]);
  assert.equal(findMessageAt(run, layout, ordinary, x, y), undefined);
  assert.equal(findMessageAt(run, layout, { routine: true, lost: false }, x, y), undefined);
  const message = findMessageAt(run, layout, { routine: true, lost: true }, x, y);
  assert.equal(describeMessage(run, message), "b to a: heartbeat\nsent at 70.00 ms, dropped 10.00 ms later");
});

test("zooming keeps the moment under the pointer where it is", () => {
  const layout = wholeRun();
  const x = layout.x(30 * MS);
  layout.zoom(0.5, x);
  assert.equal(Math.round(layout.x(30 * MS)), Math.round(x));
  assert.equal(Math.round((layout.to - layout.from) / MS), 51);
});
