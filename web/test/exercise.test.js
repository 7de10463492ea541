import assert from "node:assert/strict";
import { test } from "node:test";
import { getNextIndent, getLineRange, countSpacesToDelete } from "../node_modules/.tried/learn/exercise-text.js";

const UNIT = "    ";

test("a new line is indented as Python needs it", () => {
  const depths = ["    x = 1", "    if x:", "    if x:  # why", "    # note:", "        return x", "    return x", "        return ("]
    .map((line) => getNextIndent(line, UNIT).length);
  assert.deepEqual(depths, [4, 8, 8, 4, 4, 4, 8]);
});

test("Backspace leaves one level of indentation, and only there", () => {
  assert.deepEqual(["        ", "      ", "    x ", ""].map((before) => countSpacesToDelete(before, UNIT)), [4, 2, 0, 0]);
});

test("a line is selected without its indentation, and a missing one is the end", () => {
  const code = "def f():\n    return 1\n";
  assert.equal(code.slice(...getLineRange(code, 2)), "return 1");
  assert.deepEqual(getLineRange(code, 9), [code.length, code.length]);
});
