import assert from "node:assert/strict";
import { test } from "node:test";
import { leaderless } from "../node_modules/.tried/systems/leaderless.js";
import { makeActorNamer, findTrackedKey, describeGuarantee } from "../node_modules/.tried/systems/leaderless/model.js";

const owners = ["a", "b", "c"];
const at = (timestampMs) => [{ value: "v", timestampMs }];
const request = (ageMs, replies) => ({ ageMs, ok: true, asked: Object.entries(replies).map(([member, reply]) => ({ member, owner: member, reply })) });
const samples = (byMember) => new Map(Object.entries(byMember).map(([name, sample]) => [name, { key: "k1", owners, ...sample }]));
const behind = (byMember) => findTrackedKey(samples(byMember)).copies.filter((copy) => copy.behind).map((copy) => copy.member);

function scene(byMember, faults = []) {
  const reported = Object.fromEntries([...samples(byMember)].map(([name, picture]) => [name, { picture }]));
  return { system: { name: "demo" }, members: Object.keys(byMember).map((name) => ({ name, reachable: true })), reported, faults };
}

test("the lowest key is followed, and a member that follows another says nothing about it", () => {
  const { key, copies, write } = findTrackedKey(samples({ a: {}, b: { key: "k2", versions: at(9), write: request(0, { b: "counted" }) } }));
  assert.equal(key, "k1");
  assert.deepEqual(copies.map((copy) => [copy.member, !!copy.sample, copy.behind]), [["a", true, false], ["b", false, false], ["c", false, false]]);
  assert.equal(write, undefined);
  assert.equal(findTrackedKey(new Map([["a", {}]])), undefined);
});

test("a substitute has a row, and its hint makes the owners behind", () => {
  const { copies } = findTrackedKey(samples({ a: { versions: at(1) }, d: { versions: at(2) }, e: {} }));
  assert.deepEqual(copies.map((copy) => [copy.member, copy.owns, copy.behind]), [["a", true, true], ["b", true, false], ["c", true, false], ["d", false, false]]);
});

test("with vector clocks the clocks say who is behind, not the timestamps", () => {
  assert.deepEqual(behind({ a: { versions: at(9), clock: { x: 1 } }, b: { versions: at(1), clock: { x: 2 } } }), ["a"]);
  assert.deepEqual(behind({ a: { clock: { x: 1 } }, b: { clock: { y: 1 } } }), ["a", "b"]);
});

test("badges mark the quorums of the youngest write and read", () => {
  const byMember = {
    a: { write: request(900, { c: "counted" }), read: request(5, { b: "stale", c: "counted" }) },
    b: { write: request(100, { a: "counted", b: "counted", c: "late" }) },
    c: {},
  };
  const badges = (current) => current.members.map((member) => leaderless.getAppearance(current, member, { details: [] }).badge?.text);
  assert.deepEqual(badges(scene(byMember)), ["W", "W R", "R"]);
  assert.deepEqual(badges(scene(byMember, [{ makes: "killed", members: ["b"] }])), [undefined, "R", "W R"]);
});

test("the panels show each copy, and who was counted for the write and the read", () => {
  const byMember = {
    a: { versions: at(2000), write: request(0, { a: "counted", b: "counted", c: "none" }) },
    b: { versions: at(2000), read: request(0, { a: "none", b: "counted", c: "stale" }) },
    c: { versions: at(1000) },
  };
  const system = { name: "demo", drawing: { settings: { copies: 3, writeQuorum: 2, readQuorum: 2 } } };
  const [{ rows }, { quorums }] = leaderless.getStatePanels({ ...scene(byMember), system });
  assert.deepEqual(rows.map(({ cells }) => `${cells[1].text} ${cells[0].detail}`), ["00:00:02.000 ", "00:00:02.000 ", "00:00:01.000 behind"]);
  assert.deepEqual(quorums.map(({ votes }) => votes.map(({ answer, text }) => `${answer}:${text}`)), [
    ["yes:", "yes:", "none:no reply"], ["none:not waited for", "yes:", "yes:stale"],
  ]);
});

test("the hints with the most keys are arrows to their owners", () => {
  const arrows = leaderless.getArrows(scene({ a: { hints: { b: 1, c: 30, d: 2 } }, b: { hints: { c: 1200, d: 4 } } }));
  assert.deepEqual(arrows.map((arrow) => `${arrow.source}>${arrow.target} ${arrow.label}`), ["b>c 1,200", "a>c 30", "b>d 4", "a>d 2"]);
});

test("only strict quorums that overlap promise a fresh read", () => {
  const promises = (settings) => describeGuarantee({ copies: 3, writeQuorum: 2, ...settings }).includes("every read meets");
  assert.deepEqual([{ readQuorum: 2 }, { readQuorum: 1 }, { readQuorum: 2, sloppy: true }].map(promises), [true, false, false]);
});

test("actors of one member are told apart", () => {
  const name = makeActorNamer([{ sample: { clock: { "0.10": 1, "0.9": 1, "2.4": 7 } } }]);
  assert.deepEqual(["0.9", "0.10", "2.4"].map(name), ["n0a", "n0b", "n2"]);
});
