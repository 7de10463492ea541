import assert from "node:assert/strict";
import { test } from "node:test";
import { describeFault } from "../node_modules/.tried/model/faults.js";
import { History, makeLaneKey, getWorkloadLane } from "../node_modules/.tried/model/history.js";
import { groupByWorkload } from "../node_modules/.tried/model/workloads.js";
import { chooseLanes } from "../node_modules/.tried/timeline/lanes.js";

const makePods = (workload, count) => Array.from({ length: count }, (_, at) => ({ name: `${workload}-${at}`, workload, reachable: true, ready: true }));
const namesOf = (members) => members.map((member) => member.name);

test("a cut of many pods, whose edges come in bundles, is described by workload", () => {
  const [web, api] = [makePods("web", 20), makePods("api", 20)];
  const [near, far] = [namesOf([...web.slice(5), ...api.slice(15)]), namesOf([...web.slice(0, 5), ...api.slice(0, 15)])];
  const fault = { members: near, bundles: [{ sources: near, targets: far }, { sources: far, targets: near }] };
  assert.equal(describeFault(fault, { members: [...web, ...api] }), "20 pods (5 of api, 15 of web) are cut off");
  assert.equal(describeFault({ makes: "evicted", members: namesOf(web) }, { members: web }), "20 pods of web are evicted");
});

test("of very many workloads the smallest count as one", () => {
  const groups = groupByWorkload([...makePods("d", 1), ...makePods("c", 3), ...makePods("b", 1), ...makePods("a", 2)], 3);
  assert.deepEqual([...groups].map(([name, pods]) => [name, pods.length]), [["a", 2], ["c", 3], ["other pods", 2]]);
});

test("a replaced pod's lane ends, and its workload's lane counts the pods that are up", () => {
  const history = new History();
  const [old, other] = makePods("web", 2);
  const successor = { ...old, name: "web-new" };
  [[old, other], [other], [other, { ...successor, ready: false }], [other, successor]].forEach((members, at) =>
    history.record({ type: "system", id: "s", atMs: at + 1, members }));
  assert.deepEqual(history.lanes.get(makeLaneKey("s", "web-0")).map((span) => [span.fromMs, span.toMs]), [[1, 2]]);
  assert.deepEqual(history.lanes.get(makeLaneKey("s", getWorkloadLane("web"))).map(({ pods }) => [pods.up, pods.all]), [[2, 2], [1, 1], [1, 2], [2, 2]]);
});

test("many pods have a lane for each workload and for their leader, and few have one each", () => {
  const lanes = [...makePods("web", 20), ...makePods("db", 3)].map((pod) => ({ ...pod, spans: [{ leads: pod.name === "db-1" }] }));
  const ofWorkload = (name) => ({ name, spans: [] });
  assert.deepEqual(namesOf(chooseLanes(lanes, true, ofWorkload)), ["db", "web", "db-1"]);
  assert.deepEqual(namesOf(chooseLanes(lanes.slice(19), false, ofWorkload)), ["db-0", "db-1", "db-2", "web-19"]);
});

test("a pod that came after a cut is no bridge across it", () => {
  const history = new History();
  const [first, other, successor] = makePods("web", 3);
  const edges = [{ source: "web-0", target: "web-1" }, { source: "web-1", target: "web-0" }];
  history.record({ type: "system", id: "s", atMs: 1, members: [first, other] });
  history.record({ type: "fault", id: "f", atMs: 2, beganMs: 2, system: "s", members: ["web-0"], edges });
  history.record({ type: "system", id: "s", atMs: 3, members: [first, successor] });
  assert.equal(describeFault([...history.faults.values()][0], history.systems.get("s")), "web-0 is cut off");
});
