import assert from "node:assert/strict";
import { test } from "node:test";
import { Scope } from "../node_modules/.tried/model/namespaces.js";

const systems = ["a", "b"].map((namespace) => ({ type: "system", id: `RaftCluster/${namespace}/demo` }));

test("one namespace is shown alone, and the others are still offered", () => {
  const scope = new Scope("a");
  assert.deepEqual(scope.filter({ type: "lab", systems }).systems, [systems[0]]);
  assert.equal(scope.filter({ type: "mark", of: systems[1].id }), undefined);
  assert.equal(scope.filter({ type: "run", id: "uid", namespace: "b" }), undefined);
  assert.deepEqual(scope.filter({ type: "tick", loads: { "LoadTest/a/x": 1, "LoadTest/b/x": 2 } }).loads, { "LoadTest/a/x": 1 });
  assert.deepEqual([...scope.knownNamespaces], ["a", "b"]);
  assert.deepEqual(new Scope().filter({ type: "lab", systems }).systems, systems);
});

test("a fault from elsewhere is shown where it hits", () => {
  const fault = { type: "fault", id: "ProcessFault/b/kill", system: systems[0].id };
  assert.deepEqual(["a", "b", "c"].map((name) => !!new Scope(name).filter(fault)), [true, true, false]);
});
