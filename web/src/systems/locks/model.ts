/** The lock comparison as one row for each lock: its holders, its fencing token, and what went wrong so far. Pure. */

import type { Hold, Mark, Member } from "../../model/contract.ts";
import { findRecentOverlaps } from "../../model/state.ts";
import { stripSystemName } from "../picture.ts";
import type { Scene } from "../picture.ts";
import { describeCauseAt, isServer } from "./causes.ts";
import type { Lock } from "./causes.ts";
import { buildFaultBar, listOutages } from "./chart-model.ts";
import type { LateWrite } from "./chart-model.ts";
import { getSettings, listLocks, parseDuration } from "./settings.ts";
import type { Settings } from "./settings.ts";

/** `Recovery` of workloads/faultlab/contract/facts/locks.py. */
interface Recovery {
  lock: string;
  afterMs: number;
}

/** What the guard has reported about one lock. */
export interface Tally {
  accepted: number;
  refused: number;
  /** The latest accepted write, or else the latest refused write. */
  lateWrite?: LateWrite;
  overlaps: number;
  /** How long nobody got the lock, the last time that it was unavailable. */
  unavailableMs?: number;
  longestOutageMs?: number;
  /** How long a client that died with the lock was away, if one has come back since. */
  awayMs?: number;
}

/** By the lock's name. */
export type Tallies = Map<string, Tally>;

export interface Lease {
  /** Absent if the lease was renewed at times that a replay does not know. */
  leftMs?: number;
  /** Whether `leftMs` was counted from the acquisition, and not measured by the guard. */
  estimated?: boolean;
}

export interface LockRow extends Tally {
  lock: string;
  servers: number;
  /** What the active faults do to the lock's pods, such as `holder paused`. */
  faults: string[];
  /** While the lock is unavailable: why, or empty if that is not known. */
  outageCause?: string;
  /** While the lock is unavailable: for how long so far. */
  outageMs?: number;
  holders: { name: string; token?: number; lease?: Lease }[];
  /** Who held the lock last. */
  lastHolder?: string;
  lastToken?: number;
  hasTokens: boolean;
  leaseMs: number;
  /** Whether the guard sees two holders now, or did very recently. */
  hasTwoHolders: boolean;
  /** Whether the clients report that the lock was unavailable. In a run, the verdict measures that instead. */
  reportsOutages: boolean;
}

/** The guard's report of an outage that goes on may be this old. */
const MAX_REPORT_AGE_MS = 2500;
const NO_COUNTS = { accepted: 0, refused: 0, overlaps: 0 };

export function tallyMark(tallies: Tallies, { event, facts, clash }: Mark): void {
  const lateWrite = event === "StaleWrite" ? (facts as LateWrite | undefined) : undefined;
  const recovery = event === "LockRecovered" || event === "HolderReturned" ? (facts as Recovery | undefined) : undefined;
  const lock = event === "Overlap" ? clash?.lock : (lateWrite ?? recovery)?.lock;
  if (lock === undefined) return;
  const tally = tallies.get(lock) ?? { ...NO_COUNTS };
  tallies.set(lock, tally);
  if (lateWrite) {
    tally[lateWrite.accepted ? "accepted" : "refused"] += 1;
    if (lateWrite.accepted || !tally.accepted) tally.lateWrite = lateWrite;
  } else if (event === "LockRecovered") {
    tally.unavailableMs = recovery?.afterMs;
    tally.longestOutageMs = Math.max(tally.longestOutageMs ?? 0, recovery?.afterMs ?? 0);
    tally.awayMs = undefined;
  } else if (recovery) {
    tally.awayMs = recovery.afterMs;
  } else {
    tally.overlaps += 1;
  }
}

/** Returns a pod's name without the names of its system and its lock: `holder`, `clients`, `server 0`. */
export function getPodLabel(scene: Pick<Scene<unknown>, "system">, { name, part }: Member): string {
  const shortName = stripSystemName(scene.system, name);
  const rest = part && shortName.startsWith(`${part}-`) ? shortName.slice(part.length + 1) : shortName;
  return /^\d+$/.test(rest) ? `server ${rest}` : rest;
}

/** Returns why and for how long nobody has got the lock, or undefined if it is available. */
export function findOutage({ history, atMs }: Scene<Tallies>, lock: Lock): Pick<LockRow, "outageCause" | "outageMs"> | undefined {
  const outage = listOutages(history, lock, { fromMs: atMs - MAX_REPORT_AGE_MS, untilMs: atMs }).find(({ ongoing }) => ongoing);
  return outage && { outageCause: describeCauseAt(history, lock, outage.untilMs - 1) ?? "", outageMs: outage.untilMs - outage.fromMs };
}

/** Returns the current tenures of one lock. An overlap may fall between two samples, so the guard's event supplies its holders. */
export function getCurrentHolds({ state, system, history, atMs }: Scene<Tallies>, lock: string): Hold[] {
  // A killed holder records no release, so in a replay only the end of its lease ends its tenure.
  const hasExpired = ({ member, acquiredMs }: Hold): boolean => acquiredMs !== undefined && !!history.locks.get(system.id)?.getTenures(lock, acquiredMs, acquiredMs)
    .some((tenure) => tenure.member === member && tenure.expired && (tenure.untilMs ?? atMs) < atMs);
  const sampled = state.holds.get(system.id)?.holds?.filter((hold) => hold.lock === lock && !hasExpired(hold)) ?? [];
  const clash = findRecentOverlaps(state, system.id, atMs).find((overlap) => overlap.lock === lock);
  if (!clash) return sampled;
  return clash.holders.map((holder) => sampled.find((hold) => hold.member === holder.member && hold.client === holder.client) ?? holder);
}

function getLease({ state, system, members, atMs }: Scene<Tallies>, hold: Hold, settings: Settings): Lease | undefined {
  if (hold.leaseLeftMs !== undefined) {
    const sinceSampleMs = Math.max(0, atMs - (state.holds.get(system.id)?.atMs ?? atMs));
    return { leftMs: Math.max(0, hold.leaseLeftMs - sinceSampleMs) };
  }
  if (hold.acquiredMs === undefined) return undefined;
  const leaseMs = parseDuration(settings.lease);
  const isHolder = members.find((member) => member.name === hold.member)?.place === "holder";
  const workMs = parseDuration(isHolder ? settings.holder?.workPerHold : settings.workPerHold);
  const leftMs = hold.acquiredMs + leaseMs - atMs;
  // A client can only work for longer than one lease by renewing it.
  return workMs > leaseMs || leftMs < 0 ? {} : { leftMs: Math.min(leftMs, leaseMs), estimated: true };
}

/** Returns a row for each lock. */
export function buildLockRows(scene: Scene<Tallies>): LockRow[] {
  const { state, system, members, memory, faults, atMs } = scene;
  const settings = getSettings(system);
  const getClientName = ({ member, client }: Hold): string =>
    members.find(({ name }) => name === member)?.place === "holder" ? "holder" : `client ${client}`;
  return listLocks(system).map((lock, index) => {
    const last = state.lastHolds.get(system.id)?.[lock.name];
    // Live, the page has only the latest events, so the operator counts. A replay has all of them.
    const totals = state.holds.get(system.id)?.totals?.[lock.name];
    return {
      lock: lock.name, ...NO_COUNTS, ...memory.get(lock.name), ...(totals && { ...NO_COUNTS, ...totals }),
      servers: lock.pods.filter(isServer).length,
      faults: faults.flatMap((fault) => buildFaultBar(lock, fault, atMs) ?? []).map(({ subject, effect }) => `${subject} ${effect}`),
      ...findOutage(scene, lock),
      holders: getCurrentHolds(scene, lock.name).map((hold) => ({ name: getClientName(hold), token: hold.token, lease: getLease(scene, hold, settings) })),
      lastHolder: last && getClientName(last),
      lastToken: last?.token,
      // The libraries' locks give out no token, even on etcd.
      hasTokens: last ? last.token !== undefined : !settings.backends?.[index]?.client && ["etcd", "raft"].includes(lock.type),
      leaseMs: parseDuration(settings.lease),
      reportsOutages: settings.record === false,
      hasTwoHolders: findRecentOverlaps(state, system.id, atMs).some((overlap) => overlap.lock === lock.name),
    };
  });
}
