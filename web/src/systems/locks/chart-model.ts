/** What happened to each lock in an interval: its faults, tenures, outages and late writes. Pure. */

import type { Fault, LockOutage, System, TenureSpan } from "../../model/contract.ts";
import { affectsMember } from "../../model/faults.ts";
import { getEdges } from "../../model/geometry.ts";
import type { History } from "../../model/history.ts";
import { findCauses, isServer, mayConcern } from "./causes.ts";
import type { Cause, Lock } from "./causes.ts";
import { getLeaseMs, listLocks } from "./settings.ts";

export interface Interval {
  fromMs: number;
  untilMs: number;
}

/** `LateWrite` of workloads/faultlab/contract/facts/locks.py. */
export interface LateWrite {
  lock: string;
  writer: string;
  accepted: boolean;
  token?: number;
  highestToken?: number;
}

export interface FaultBar extends Interval {
  /** What the fault hits, such as `holder` or `3 of 5 servers`. */
  subject: string;
  effect: string;
  /** Where a trigger found the pod, such as `just before a write`. */
  timing?: string;
}

export type Tenure = TenureSpan & Interval;
export type Outage = LockOutage & { causes: Cause[] };

export interface Write extends LateWrite {
  atMs: number;
  /** The tenure in which the writer meant to write, and the first one after it. */
  own?: Tenure;
  next?: Tenure;
}

export interface LockChart {
  lock: Lock;
  /** Undefined if nobody had the lock. */
  hasTokens?: boolean;
  faults: FaultBar[];
  tenures: Tenure[];
  outages: Outage[];
  overlaps: Interval[];
  writes: Write[];
}

/** How long before the interval a late writer may have got the lock. */
const LOOK_BACK_MS = 60_000;

const touches = (a: Interval, b: Interval): boolean => a.fromMs <= b.untilMs && a.untilMs >= b.fromMs;

function describePods({ pods }: Lock, names: ReadonlySet<string>): string {
  const servers = pods.filter(isServer);
  const hitServers = servers.filter((pod) => names.has(pod.name)).length;
  const clients = pods.filter((pod) => !isServer(pod) && names.has(pod.name)).map((pod) => (pod.place === "holder" ? "holder" : "others"));
  return [...clients, ...(hitServers ? [servers.length > 1 ? `${hitServers} of ${servers.length} servers` : "server"] : [])].join(" and ");
}

/** Returns what a fault does to one lock up to `nowMs`, or nothing if it does not touch that lock. */
export function buildFaultBar(lock: Lock, fault: Fault, nowMs: number): FaultBar | undefined {
  const names = new Set(lock.pods.map((pod) => pod.name));
  const onsetsMs = fault.onsets?.filter((onset) => names.has(onset.member)).map((onset) => onset.beganMs) ?? [fault.beganMs ?? nowMs];
  const interval = { fromMs: Math.max(fault.beganMs ?? 0, Math.min(...onsetsMs)), untilMs: Math.min(nowMs, fault.endedMs ?? fault.endsMs ?? nowMs) };
  const subject = describePods(lock, new Set(lock.pods.filter((pod) => affectsMember(fault, pod, nowMs)).map((pod) => pod.name)));
  if (fault.makes) return subject ? { ...interval, subject, effect: fault.makes, timing: fault.timing } : undefined;
  const edges = getEdges(fault).filter(({ source, target }) => names.has(source) || names.has(target));
  if (!edges.length) return undefined;
  if (edges.every((edge) => edge.state === "slow")) return { ...interval, subject: subject && `links of ${subject}`, effect: "degraded" };
  const ownEdges = edges.filter(({ source, target }) => names.has(source) && names.has(target));
  if (!ownEdges.length) {
    // A pod that misses only the pods of other locks notices nothing.
    const guard = lock.system.members?.find((member) => member.place === "guard")?.name;
    const cutPods = edges.filter(({ source, target }) => source === guard || target === guard).flatMap(({ source, target }) => [source, target]);
    const clients = describePods({ ...lock, pods: lock.pods.filter((pod) => !isServer(pod)) }, new Set(cutPods));
    return clients ? { ...interval, subject: clients, effect: "cut off from the storage" } : undefined;
  }
  if (!subject) return { ...interval, subject: "links", effect: "cut" };
  const hit = new Set(fault.members);
  const peers = new Set(ownEdges.flatMap(({ source, target }) => [source, target]).filter((name) => !hit.has(name)));
  const isPartial = lock.pods.some((pod) => isServer(pod) && !hit.has(pod.name) && !peers.has(pod.name));
  return { ...interval, subject, effect: isPartial && peers.size ? `cut off from ${describePods(lock, peers)}` : "cut off" };
}

function listFaultBars(history: History, lock: Lock, shown: Interval): FaultBar[] {
  const faults = history.listBands().filter((fault) => mayConcern(fault, lock.system));
  return faults.flatMap((fault) => buildFaultBar(lock, fault, shown.untilMs) ?? []).filter((bar) => touches(bar, shown));
}

/** Returns the outages as they were known at the end of the interval. A time in which all clients may have rested is none. */
export function listOutages(history: History, lock: Lock, shown: Interval): Outage[] {
  return (history.locks.get(lock.system.id)?.getOutages(lock.name, shown.fromMs, shown.untilMs) ?? [])
    .map((outage) => (outage.untilMs > shown.untilMs ? { ...outage, untilMs: shown.untilMs, ongoing: true } : outage))
    .map((outage) => ({ ...outage, causes: findCauses(history, lock, outage) }))
    .filter((outage) => outage.waited || outage.causes.length || listFaultBars(history, lock, outage).length);
}

/** Returns the tenures as they were known at `nowMs`. One whose end was not recorded gets the lease that it began with. */
function listTenures(history: History, lock: Lock, fromMs: number, nowMs: number): Tenure[] {
  return (history.locks.get(lock.system.id)?.getTenures(lock.name, fromMs, nowMs) ?? []).map((span) => {
    const untilMs = span.untilMs ?? span.fromMs + getLeaseMs(lock.system);
    return { ...span, untilMs: Math.min(untilMs, nowMs), expired: span.expired && untilMs <= nowMs };
  });
}

function listWrites(history: History, lock: Lock, tenures: readonly Tenure[], shown: Interval): Write[] {
  const marks = history.marks.filter(({ event, of, facts, atMs }) =>
    event === "StaleWrite" && of === lock.system.id && facts?.lock === lock.name && shown.fromMs <= atMs && atMs <= shown.untilMs);
  return marks.map(({ facts, atMs }) => {
    const write = facts as unknown as LateWrite;
    const candidates = tenures.filter(({ member, fromMs }) => write.writer.startsWith(`${member}/`) && fromMs < atMs);
    // By the history's clock, the writer's next tenure may seem to begin just before its late write.
    const own = candidates.findLast((tenure) => tenure.token === (write.token ?? tenure.token) && tenures.some((other) => tenure.fromMs < other.fromMs && other.fromMs < atMs));
    const isSingle = own && !own.count;
    // The events of older runs have no tokens.
    return { token: own?.token, ...write, atMs, own: isSingle ? own : undefined, next: isSingle ? tenures.find((other) => other.fromMs > own.fromMs) : undefined };
  });
}

/** Returns a chart for each of the system's locks. Nothing after the interval's end is in it. */
export function buildCharts(history: History, system: System, shown: Interval): LockChart[] {
  return listLocks(system).map((lock) => {
    const tenures = listTenures(history, lock, shown.fromMs - LOOK_BACK_MS, shown.untilMs);
    const overlaps = history.overlaps.filter((overlap) => overlap.system === system.id && overlap.lock === lock.name)
      .map(({ fromMs, toMs = Infinity }) => ({ fromMs, untilMs: Math.min(toMs, shown.untilMs) }));
    return {
      lock,
      hasTokens: tenures.length ? tenures.some((tenure) => tenure.token !== undefined) : undefined,
      faults: listFaultBars(history, lock, shown),
      tenures: tenures.filter((tenure) => touches(tenure, shown)),
      outages: listOutages(history, lock, shown),
      overlaps: overlaps.filter((overlap) => touches(overlap, shown)),
      writes: listWrites(history, lock, tenures, shown),
    };
  });
}

/** A part of a run that gets a picture of its own: faults that share a title or else overlap in time, and what follows until the next. */
export interface Episode extends Interval {
  faults: Fault[];
}

/** How much of the time before its first fault an episode shows. */
const LEAD_IN_MS = 700;
const MAX_EPISODES = 16;

/** Splits the time in which the locks were used, because the labels of many faults do not fit on one axis. */
export function splitIntoEpisodes(history: History, system: System): Episode[] {
  const tenures = listLocks(system).flatMap((lock) => listTenures(history, lock, -Infinity, history.lastMs));
  if (!tenures.length) return [];
  const faults = [...history.faults.values()].filter((fault) => mayConcern(fault, system)).sort((a, b) => (a.beganMs ?? 0) - (b.beganMs ?? 0));
  const fromMs = tenures.reduce((first, tenure) => Math.min(first, tenure.fromMs), Infinity);
  const lastWriteMs = history.marks.findLast((mark) => mark.event === "StaleWrite")?.atMs ?? 0;
  const untilMs = [...tenures.map((tenure) => tenure.untilMs), ...faults.map((fault) => fault.endedMs ?? 0)].reduce((a, b) => Math.max(a, b), lastWriteMs);
  const episodes: Episode[] = [];
  for (const fault of faults) {
    const last = episodes.at(-1);
    const startMs = (fault.beganMs ?? 0) - LEAD_IN_MS;
    if (last?.faults.some(({ title, endedMs = Infinity }) => (fault.title ? title === fault.title : endedMs > startMs))) last.faults.push(fault);
    else {
      if (last) last.untilMs = startMs;
      episodes.push({ fromMs: last ? startMs : Math.max(fromMs, startMs - LEAD_IN_MS), untilMs, faults: [fault] });
    }
  }
  return episodes.length && episodes.length <= MAX_EPISODES ? episodes : [{ fromMs, untilMs, faults }];
}
