import assert from "node:assert/strict";
import { test } from "node:test";
import { History } from "../node_modules/.tried/model/history.js";
import { buildCharts, splitIntoEpisodes } from "../node_modules/.tried/systems/locks/chart-model.js";

const ID = "LockComparison/lab/locks";
const SERVERS = ["s0", "s1", "s2", "s3", "s4"];
const CLIENTS = ["holder", "clients"];
const cutBetween = (side, others) => side.flatMap((a) => others.flatMap((b) => [{ source: a, target: b }, { source: b, target: a }]));
const tenure = (member, fromMs, untilMs, more) => ({ lock: "mine", member, fromMs, untilMs, ...more });

/** Records a lock named `mine`. Each fault lasts from `beganMs` to `endedMs`. */
function record({ type = "redlock", faults = [], tenures = [], outages = [] }) {
  const members = [...SERVERS, ...CLIENTS].map((name) => ({ name, part: "mine", place: CLIENTS.includes(name) ? name : "server", reachable: true }));
  const system = { type: "system", id: ID, atMs: 1, members, drawing: { settings: { backends: [{ type }], lease: "2s" } } };
  const steps = faults.flatMap(({ endedMs, ...fault }, index) => {
    const began = { type: "fault", id: `f${index}`, system: ID, ...fault, phase: "standing", atMs: fault.beganMs };
    return [began, { ...began, phase: "over", endedMs, atMs: endedMs }];
  });
  const history = new History();
  const timeline = { sinceMs: 0, tenures, outages: outages.map((outage) => ({ lock: "mine", ...outage })) };
  const changes = [system, { type: "holds", id: ID, atMs: 1, timeline }, ...steps.sort((a, b) => a.atMs - b.atMs), { type: "tick", atMs: 60_000 }];
  for (const change of changes) history.record(change);
  return [history, system];
}

const chartUntil = (untilMs, run) => buildCharts(...record(run), { fromMs: 0, untilMs })[0];
const OUTAGE = { fromMs: 1000, untilMs: 13_000, waited: true };
const causesOf = (run) => chartUntil(60_000, { outages: [OUTAGE], ...run }).outages[0].causes.map(({ text, ms }) => [text, ms]);
const during = (fault) => [{ beganMs: 1000, endedMs: 11_000, ...fault }];

test("a missing majority explains an outage for as long as the cut lasts, and a minority explains nothing", () => {
  const isolate = (count) => during({ edges: cutBetween(SERVERS.slice(0, count), [...SERVERS.slice(count), ...CLIENTS]) });
  for (const type of ["redlock", "etcd"]) {
    assert.deepEqual(causesOf({ type, faults: isolate(3) }), [["2 of 5 servers reachable, a majority of 3 needed", 10_000]]);
    assert.deepEqual(causesOf({ type, faults: isolate(2) }), []);
  }
  assert.deepEqual(causesOf({ faults: during({ makes: "killed", members: SERVERS.slice(1) }) }), [["1 of 5 servers reachable, a majority of 3 needed", 10_000]]);
});

test("Redlock's clients need a majority themselves, and etcd's need one server that has a majority", () => {
  const fromClients = during({ edges: cutBetween(CLIENTS, SERVERS.slice(1)) });
  const amongServers = during({ edges: SERVERS.flatMap((server, index) => cutBetween([server], SERVERS.slice(index + 1))) });
  const isExplained = (type) => [fromClients, amongServers].map((faults) => causesOf({ type, faults }).length > 0);
  assert.deepEqual([isExplained("redlock"), isExplained("etcd")], [[true, false], [false, true]]);
});

test("a killed holder's lease explains the outage after the kill is over, but not after the lease", () => {
  const faults = [{ makes: "killed", members: ["holder"], beganMs: 1000, endedMs: 1200 }];
  assert.deepEqual(causesOf({ faults, tenures: [tenure("holder", 900, 2900, { expired: true })] }), [["blocked by the killed holder’s lease", 1900]]);
});

test("a cut towards the pods of other locks is no fault of this one", () => {
  const describe = (others) => chartUntil(60_000, { faults: during({ members: ["holder"], edges: cutBetween(["holder"], others) }) }).faults.map(({ effect }) => effect);
  assert.deepEqual([["theirs-0"], ["theirs-0", "s3", "s4"], SERVERS].map(describe), [[], ["cut off from 2 of 5 servers"], ["cut off"]]);
});

test("a quiet time without a fault or a waiting client is no outage", () => {
  assert.deepEqual(chartUntil(60_000, { outages: [{ fromMs: 1000, untilMs: 6000 }] }).outages, []);
});

test("a replay does not show the future", () => {
  const { tenures, outages } = chartUntil(2500, { tenures: [tenure("holder", 900, 2900, { expired: true }), tenure("clients", 13_000, 13_020)], outages: [OUTAGE] });
  assert.deepEqual([tenures.map(({ untilMs, expired }) => [untilMs, expired]), outages.map(({ untilMs, ongoing }) => [untilMs, ongoing])], [[[2500, false]], [[2500, true]]]);
});

test("faults that overlap share an episode, and the episodes leave no time out", () => {
  const faults = [[5000, 20_000], [8000, 9000], [30_000, 31_000]].map(([beganMs, endedMs]) => ({ makes: "paused", members: ["holder"], beganMs, endedMs }));
  const [first, second, ...rest] = splitIntoEpisodes(...record({ faults, tenures: [tenure("clients", 100, 40_000, { count: 99 })] }));
  assert.deepEqual([first.faults.length, second.faults.length, rest, first.untilMs, second.untilMs], [2, 1, [], second.fromMs, 40_000]);
});

test("titles decide the episodes, also where their faults overlap", () => {
  const faults = [["a", 5000, 6000], ["a", 9000, 30_000], ["b", 20_000, 21_000]].map(([title, beganMs, endedMs]) => ({ title, beganMs, endedMs }));
  const episodes = splitIntoEpisodes(...record({ faults, tenures: [tenure("clients", 100, 40_000, { count: 99 })] }));
  assert.deepEqual(episodes.map((episode) => episode.faults.map(({ title }) => title)), [["a", "a"], ["b"]]);
});
