import assert from "node:assert/strict";
import { test } from "node:test";
import { Player } from "../node_modules/.tried/model/player.js";

test("a live player stays at the newest time until the user seeks", () => {
  const player = new Player(true);
  player.advance(50, 0, 100_000);
  assert.equal(player.atMs, 100_000);
  player.seek(80_000);
  player.advance(50, 0, 100_050);
  assert.equal(player.atMs, 80_000);
  player.follow();
  player.advance(50, 0, 100_100);
  assert.equal(player.atMs, 100_100);
});

test("played from the past it catches up, and follows again", () => {
  const player = new Player(true);
  player.seek(99_000);
  player.toggle(0, 100_000);
  player.speed = 10;
  player.advance(50, 0, 100_000);
  assert.equal(player.atMs, 99_500);
  player.advance(100, 0, 100_000);
  assert.ok(player.following);
});

test("a replay stops at its end and begins again from there", () => {
  const player = new Player(false);
  player.advance(500, 1000, 1400);
  player.advance(500, 1000, 1400);
  assert.deepEqual([player.atMs, player.playing], [1400, false]);
  player.toggle(1000, 1400);
  assert.deepEqual([player.atMs, player.playing], [1000, true]);
});

test("zooming keeps the moment under the pointer where it is", () => {
  const player = new Player(false);
  player.fit(0, 92_000);
  const fraction = () => (30_000 - player.fromMs) / player.widthMs;
  const before = fraction();
  player.zoom(0.3, 30_000, 200_000);
  assert.ok(Math.abs(fraction() - before) < 1e-9);
});

test("after panning, the visible range stays while the position advances", () => {
  const player = new Player(true);
  player.advance(50, 0, 100_000);
  player.pan(-20_000);
  const from = player.fromMs;
  player.advance(50, 0, 130_000);
  assert.deepEqual([player.fromMs, player.atMs], [from, 130_000]);
});
