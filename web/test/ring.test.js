import assert from "node:assert/strict";
import { test } from "node:test";
import { plan, rows, troubled } from "../node_modules/.tried/model/ring.js";

test("members stand inside the picture and apart from each other, from a phone to a wall", () => {
  for (const width of [320, 600, 1400]) {
    for (const members of [1, 2, 3, 5, 7, 9]) {
      const { members: points, radius, height } = plan(members, 1, width);
      points.forEach((one, index) => {
        assert.ok(one.x >= radius && one.x <= width - radius, `${members} at ${width}`);
        assert.ok(one.y >= radius && one.y <= height - radius - 30, `${members} at ${width}`);
        for (const other of points.slice(index + 1)) {
          assert.ok(Math.hypot(one.x - other.x, one.y - other.y) > 2 * radius, `${members} at ${width}`);
        }
      });
    }
  }
});

test("what a system has side by side stands in rows", () => {
  const { members, titles } = rows([undefined, "redis", "redis", "etcd"], 800);
  assert.deepEqual(titles.map(([name]) => name), ["", "redis", "etcd"]);
  assert.equal(members[1].y, members[2].y);
  assert.notEqual(members[1].y, members[3].y);
});

test("where one fault cuts and another slows, it is cut", () => {
  const edge = { source: "a", target: "b" };
  const found = troubled([{ edges: [edge] }, { edges: [{ ...edge, state: "slow" }] }]);
  assert.deepEqual([...found], [["a>b", "cut"]]);
});
