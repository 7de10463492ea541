import assert from "node:assert/strict";
import { test } from "node:test";
import { layOutRing, layOutRows, findImpairedEdges } from "../node_modules/.tried/model/geometry.js";

test("members are inside the picture and apart from each other, from a phone to a wall", () => {
  for (const width of [320, 600, 1400]) {
    for (const members of [1, 2, 3, 5, 7, 9]) {
      const { members: points, radius, height } = layOutRing(members, 1, width);
      points.forEach((point, index) => {
        assert.ok(point.x >= radius && point.x <= width - radius, `${members} at ${width}`);
        assert.ok(point.y >= radius && point.y <= height - radius - 30, `${members} at ${width}`);
        for (const other of points.slice(index + 1)) {
          assert.ok(Math.hypot(point.x - other.x, point.y - other.y) > 2 * radius, `${members} at ${width}`);
        }
      });
    }
  }
});

test("each section of a system gets a row", () => {
  const { members, titles } = layOutRows([undefined, "redis", "redis", "etcd"], 800);
  assert.deepEqual(titles.map(([name]) => name), ["", "redis", "etcd"]);
  assert.equal(members[1].y, members[2].y);
  assert.notEqual(members[1].y, members[3].y);
});

test("where one fault cuts and another slows, it is cut", () => {
  const edge = { source: "a", target: "b" };
  const found = findImpairedEdges([{ edges: [edge] }, { edges: [{ ...edge, state: "slow" }] }]);
  assert.deepEqual([...found], [["a>b", "cut"]]);
});
