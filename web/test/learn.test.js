import assert from "node:assert/strict";
import { test } from "node:test";
import { arrange, chooseLabelled, fitLabel, frameSides, getOverlapArea, Router } from "../node_modules/.tried/learn/layout.js";
import { makeLessonLink, parseRoute, resolveSettings, toLinkSettings } from "../node_modules/.tried/learn/link.js";
import { Python } from "../node_modules/.tried/learn/python.js";

const option = (value) => ({ value, spelled: String(value), label: "" });
const controls = [{ name: "sync", options: [true, false].map(option) }, { name: "mode", options: ["a&b", 2].map(option) }];

test("a link carries the lesson, its settings and the seed", () => {
  const route = parseRoute(makeLessonLink("cap", toLinkSettings(controls, { sync: false, mode: "a&b" }), 0));
  assert.deepEqual([route.name, resolveSettings(controls, route.settings), route.seed], ["cap", { sync: false, mode: "a&b" }, 0]);
  assert.deepEqual(resolveSettings(controls, { mode: "2" }), { sync: true, mode: 2 });
  assert.deepEqual(parseRoute(""), { kind: "list" });
});

test("a bad link is refused with what would be right", () => {
  for (const seed of ["", "-1", "1.5", "1e3", "1000000000"]) assert.throws(() => parseRoute(`#lesson=cap&seed=${seed}`), /whole number from 0/);
  assert.throws(() => parseRoute("#cap"), /neither a lesson nor an exercise/);
  assert.throws(() => parseRoute(`#lesson=${"x".repeat(1000)}`), /longer than/);
  assert.throws(() => resolveSettings(controls, { sync: "maybe" }), /It can be: true, false/);
  assert.throws(() => resolveSettings(controls, { colour: "red" }), /It has: sync, mode/);
});

const names = (prefix, count) => Array.from({ length: count }, (_, index) => prefix + index);

test("nobody covers another or leaves the picture, from a phone to a wide screen", () => {
  for (const width of [300, 350, 640, 1000]) for (let clients = 0; clients <= 4; clients++) for (let members = 1; members <= 10; members++) {
    const { boxes, height } = arrange([names("c", clients)], names("m", members), width, { width: Math.min(130, width * 0.36), height: 60 });
    const all = [...boxes.values()];
    const frame = { x: width / 2, y: height / 2, width, height };
    assert.equal(all.length, clients + members);
    for (const box of all) {
      assert.equal(getOverlapArea(box, frame), box.width * box.height, `${clients} and ${members} at ${width}`);
      assert.equal(all.filter((other) => getOverlapArea(box, other) > 0).length, 1, `${clients} and ${members} at ${width}`);
    }
  }
});

test("an arrow goes around a member, and beside its answer", () => {
  const [top, middle, bottom] = [40, 160, 280].map((y) => ({ x: 200, y, width: 100, height: 50 }));
  const router = new Router([top, middle, bottom], 400, 320);
  assert.ok(router.routeLine(top, bottom).every((point) => !getOverlapArea({ ...point, width: 1, height: 1 }, middle)));
  const labels = [router.routeLine(top, middle), router.routeLine(middle, top)].map((line) => router.placeLabel(line, 60, 19));
  assert.equal(getOverlapArea(...labels), 0);
});

test("a broadcast is labelled once where there is no room, and different votes each keep their label", () => {
  const broadcast = [true, true, false, false].map((lost) => ({ source: "a", label: "x = 1", lost }));
  const votes = [["b", "yes"], ["c", "yes"], ["d", "no"]].map(([source, label]) => ({ source, label }));
  assert.deepEqual(chooseLabelled([...broadcast, ...votes], false), [broadcast[2], ...votes]);
  assert.equal(chooseLabelled(broadcast.slice(2), false).length, 2);
  assert.deepEqual(chooseLabelled([...broadcast.slice(1, 3), ...votes], true), [broadcast[2], ...votes]);
  assert.equal(chooseLabelled(votes.slice(0, 2), true).length, 1);
});

test("a long label between two neighbours covers neither", () => {
  const boxes = [60, 268].map((x) => ({ x, y: 50, width: 100, height: 50 }));
  const router = new Router(boxes, 330, 100);
  const line = router.routeLine(...boxes);
  const label = router.placeLabel(line, fitLabel(line, 122), 19);
  assert.deepEqual(boxes.map((box) => getOverlapArea(label, box)), [0, 0]);
});

/** Workers that load or fail as listed, echo their calls, and never return from `loop`. */
function fakeWorkers(...loads) {
  const spawned = [];
  const python = new Python(() => {
    const respond = (data) => queueMicrotask(() => worker.onmessage({ data }));
    const worker = { ended: false, terminate: () => (worker.ended = true), postMessage: ({ target, values }) => target !== "loop" && respond({ result: JSON.parse(values) }) };
    respond(loads[spawned.length] ?? { result: "" });
    spawned.push(worker);
    return worker;
  });
  return { python, made: spawned };
}

test("a call that does not return ends with its worker, and the next call gets a new one", async () => {
  const { python, made } = fakeWorkers();
  const [stuck, next] = [python.call("loop", {}, 1), python.call("echo", { x: 1 })];
  await assert.rejects(stuck, { kind: "stuck" });
  assert.deepEqual(await next, { x: 1 });
  assert.deepEqual(made.map(({ ended }) => ended), [true, false]);
});

test("a failure to load is reported, and the next call tries again", async () => {
  const { python } = fakeWorkers({ error: "no WebAssembly." });
  await assert.rejects(python.call("echo", {}), { kind: "unavailable", message: /did not load.*no WebAssembly/ });
  assert.deepEqual(await python.call("echo", { x: 2 }), { x: 2 });
  assert.equal(python.state, "ready");
});

test("only a complete partition into two separate groups gets a frame around each side", () => {
  const { boxes } = arrange([], [..."abcde"], 500, { width: 90, height: 50 });
  const split = (near, far) => [...near].flatMap((one) => [...far].flatMap((other) => [[one, other], [other, one]]));
  const listInside = (frame) => [...boxes.keys()].filter((name) => getOverlapArea(frame, boxes.get(name)) > 0).join("");
  assert.deepEqual(frameSides(split("abc", "de"), boxes).map(listInside), ["abc", "de"]);
  for (const cut of [[], split("a", "bcde"), split("ade", "bc"), split("abc", "de").slice(0, -1)]) assert.equal(frameSides(cut, boxes), undefined);
});
