import assert from "node:assert/strict";
import { test } from "node:test";
import { placeLabels } from "../node_modules/.tried/timeline/lanes.js";

test("a fault's label is in its band, or else touches it", () => {
  assert.deepEqual(placeLabels([[100, 200], [400, 20], [900, 20]], [150, 150, 150], 0, 1000), [
    { left: 100, width: 200, inside: true }, { left: 420, width: 150, inside: false }, { left: 750, width: 150, inside: false },
  ]);
});

test("the labels of close faults do not run into each other", () => {
  const [first, second] = placeLabels([[20, 20], [200, 20]], [120, 150], 0, 260);
  assert.ok(first.left + first.width < second.left);
});
