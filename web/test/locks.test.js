import assert from "node:assert/strict";
import { test } from "node:test";
import { History } from "../node_modules/.tried/model/history.js";
import { findParents } from "../node_modules/.tried/model/nesting.js";
import { buildLockRows, tallyMark } from "../node_modules/.tried/systems/locks/model.js";

const ID = "LockComparison/lab/locks";
const pods = (part) => [["0", "server"], ["clients", "clients"], ["holder", "holder"]].map(([name, place]) => ({ name: `locks-${part}-${name}`, place, part }));
const SETTINGS = {
  backends: [{ type: "redis" }, { type: "etcd" }, { type: "etcd", client: "etcd3" }],
  lease: "2s", workPerHold: "20ms", holder: { workPerHold: "20ms" },
};
const MEMBERS = [{ name: "locks-guard-0", place: "guard" }, { name: "locks-load" }, ...["redis", "etcd", "etcd3"].flatMap(pods)];
const hold = (lock, pod, more) => ({ lock, member: `locks-${lock}-${pod}`, client: 3, ...more });
const holds = (atMs, ...all) => ({ type: "holds", id: ID, atMs, holds: all });
const lateWrite = (atMs, facts) => ({ type: "mark", of: ID, atMs, event: "StaleWrite", facts });

/** The rows at `atMs`, by lock. */
function rowsAt(atMs, changes, { settings = SETTINGS, faults = [], members = MEMBERS } = {}) {
  const system = { type: "system", id: ID, name: "locks", atMs: 0, members, drawing: { settings } };
  const memory = new Map();
  for (const change of changes) if (change.type === "mark") tallyMark(memory, change);
  const history = new History();
  for (const change of [system, ...changes]) history.record(change);
  return Object.fromEntries(buildLockRows({ state: history.latest, history, system, members, memory, atMs, faults }).map((row) => [row.lock, row]));
}

test("each backend has a row, and only the lab's own etcd client has tokens", () => {
  assert.deepEqual(Object.values(rowsAt(0, [])).map((row) => [row.lock, row.hasTokens]), [["redis", false], ["etcd", true], ["etcd3", false]]);
});

test("a lease counts down from the guard's sample", () => {
  const changes = [holds(1000, hold("etcd", "holder", { token: 7, leaseLeftMs: 1500 }))];
  assert.deepEqual(rowsAt(1400, changes).etcd.holders, [{ name: "holder", token: 7, lease: { leftMs: 1100 } }]);
  assert.equal(rowsAt(9000, changes).etcd.holders[0].lease.leftMs, 0);
});

test("a replay estimates a lease, unless the client must have renewed it", () => {
  const changes = [holds(1000, hold("redis", "holder", { acquiredMs: 1000 }), hold("etcd", "clients", { acquiredMs: 1000 }))];
  assert.deepEqual(rowsAt(1500, changes).redis.holders[0].lease, { leftMs: 1500, estimated: true });
  assert.deepEqual(rowsAt(3500, changes).redis.holders[0].lease, {});
  const { redis, etcd } = rowsAt(1500, changes, { settings: { ...SETTINGS, holder: { workPerHold: "1m30s" } } });
  assert.deepEqual([redis.holders[0].lease, etcd.holders[0].lease.leftMs], [{}, 1500]);
});

test("a free lock remembers its last holder and token, but not those of an earlier system", () => {
  const changes = [holds(1, hold("etcd", "clients", { token: 9 })), holds(2)];
  const { holders, lastHolder, lastToken } = rowsAt(3, changes).etcd;
  assert.deepEqual([holders, lastHolder, lastToken], [[], "client 3", 9]);
  assert.equal(rowsAt(4, [...changes, { type: "gone", id: ID, atMs: 3 }]).etcd.lastToken, undefined);
});

test("late writes are counted by lock, and a refused write does not hide an accepted write", () => {
  const rows = rowsAt(9, [
    lateWrite(1, { lock: "etcd", accepted: true }), lateWrite(2, { lock: "etcd", accepted: false }), lateWrite(3, { lock: "redis", accepted: true }),
  ]);
  assert.deepEqual(Object.values(rows).map((row) => [row.accepted, row.refused, row.lateWrite?.accepted]), [[1, 0, true], [1, 1, true], [0, 0, undefined]]);
});

test("a row has its last outage, and then the return of the holder that caused it", () => {
  const recovery = (atMs, event, afterMs) => ({ type: "mark", of: ID, atMs, event, facts: { lock: "etcd", afterMs } });
  const changes = [recovery(1, "LockRecovered", 1900), recovery(2, "HolderReturned", 7000), recovery(3, "LockRecovered", 10_000)];
  const getRow = (count) => rowsAt(9, changes.slice(0, count), { settings: { ...SETTINGS, record: false } }).etcd;
  assert.deepEqual([1, 2, 3].map(getRow).map((row) => [row.unavailableMs, row.awayMs, row.overlaps]), [[1900, undefined, 0], [1900, 7000, 0], [10_000, undefined, 0]]);
  assert.equal(rowsAt(9, [...changes, recovery(4, "LockRecovered", 1900)]).etcd.longestOutageMs, 10_000);
  assert.deepEqual([getRow(0).reportsOutages, rowsAt(0, []).etcd.reportsOutages], [true, false]);
});

test("the operator's totals count, and not the events that the page happens to have", () => {
  const totals = { redis: { accepted: 7, longestOutageMs: 10_200 }, etcd: {} };
  const { redis, etcd } = rowsAt(9, [lateWrite(1, { lock: "etcd", accepted: false }), { ...holds(2), totals }]);
  assert.deepEqual([redis.accepted, redis.longestOutageMs, etcd.refused], [7, 10_200, 0]);
});

test("in a replay, a killed holder has the lock only until its lease runs out", () => {
  const timeline = { sinceMs: 0, tenures: [{ lock: "redis", member: "locks-redis-holder", fromMs: 1000, untilMs: 3000, expired: true }] };
  const changes = [{ ...holds(0), timeline }, holds(1000, hold("redis", "holder", { acquiredMs: 1000 }))];
  assert.deepEqual([2900, 3100].map((atMs) => rowsAt(atMs, changes).redis.holders.length), [1, 0]);
});

test("two holders are named although no sample saw them, and stay counted afterwards", () => {
  const clash = { id: "x", lock: "redis", holders: [hold("redis", "holder"), hold("redis", "clients")] };
  const changes = ["Overlap", "OverlapEnded"].map((event, index) => ({ type: "mark", of: ID, atMs: 10 + index, event, clash }));
  const during = rowsAt(12, changes).redis;
  assert.deepEqual([during.hasTwoHolders, during.holders.map(({ name }) => name)], [true, ["holder", "client 3"]]);
  const after = rowsAt(5000, changes).redis;
  assert.deepEqual([after.hasTwoHolders, after.holders, after.overlaps], [false, [], 1]);
});

test("a row says how many of its servers a cut hits", () => {
  const servers = [0, 1, 2].map((index) => ({ name: `locks-etcd-${index}`, part: "etcd", place: "server" }));
  const faults = [{ members: ["locks-etcd-0", "locks-etcd-1"], edges: [{ source: "locks-etcd-0", target: "locks-etcd-2" }] }];
  assert.deepEqual(rowsAt(0, [], { members: servers, faults }).etcd.faults, ["2 of 3 servers cut off"]);
});

test("a fault is named in the rows of the locks that it hits", () => {
  const faults = [{ makes: "killed", members: ["locks-etcd-0"] }, { edges: [{ source: "locks-redis-0", target: "locks-redis-clients" }] }];
  assert.deepEqual(Object.values(rowsAt(0, [], { faults })).map((row) => row.faults), [["links cut"], ["server killed"], []]);
});

test("the cluster behind a lock is nested in the comparison, and its namesake elsewhere is not", () => {
  const cluster = (namespace) => ({ id: `RaftCluster/${namespace}/locks-etcd`, namespace, members: [{ name: "locks-etcd-0" }] });
  const parents = findParents([cluster("lab"), cluster("other"), { id: ID, namespace: "lab", members: MEMBERS }]);
  assert.deepEqual([...parents], [["RaftCluster/lab/locks-etcd", ID]]);
});

test("a row has the length of an outage that goes on", () => {
  const timeline = { sinceMs: 0, outages: [{ lock: "redis", fromMs: 1000, untilMs: 9400, waited: true, ongoing: true }] };
  const { redis, etcd } = rowsAt(9500, [{ ...holds(9400), timeline }]);
  assert.deepEqual([redis.outageMs, etcd.outageMs], [8400, undefined]);
});
