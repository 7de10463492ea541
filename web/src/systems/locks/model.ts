/** The lock comparison as one row for each lock: its holders, its fencing token, and what went wrong so far. Pure. */

import type { Hold, Mark, Member } from "../../model/contract.ts";
import { affectsMember } from "../../model/faults.ts";
import { getEdges } from "../../model/geometry.ts";
import { findRecentOverlaps } from "../../model/state.ts";
import { stripSystemName } from "../picture.ts";
import type { Scene } from "../picture.ts";

/** `LateWrite` of workloads/faultlab/contract/facts/locks.py. */
export interface LateWrite {
  lock: string;
  writer: string;
  accepted: boolean;
  token?: number;
  highestToken?: number;
}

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
  /** How long a client that died with the lock was away, if one has come back since. */
  awayMs?: number;
}

/** By the lock's name. */
export type Tallies = Map<string, Tally>;

/** The fields of a LockComparison's spec that the picture reads. */
interface Settings {
  backends?: { type: string; client?: string }[];
  record?: boolean;
  lease?: string;
  workPerHold?: string;
  holder?: { workPerHold?: string; extend?: boolean };
}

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

const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 };

/** Parses a duration such as `1m30s` into milliseconds. */
function parseDuration(text = ""): number {
  let totalMs = 0;
  for (const [, amount, unit = ""] of text.matchAll(/([\d.]+)(ms|s|m|h)/g)) totalMs += Number(amount) * (UNIT_MS[unit] ?? 0);
  return totalMs;
}

export function tallyMark(tallies: Tallies, { event, facts, clash }: Mark): void {
  const lateWrite = event === "StaleWrite" ? (facts as LateWrite | undefined) : undefined;
  const recovery = event === "LockRecovered" || event === "HolderReturned" ? (facts as Recovery | undefined) : undefined;
  const lock = event === "Overlap" ? clash?.lock : (lateWrite ?? recovery)?.lock;
  if (lock === undefined) return;
  const tally = tallies.get(lock) ?? { accepted: 0, refused: 0, overlaps: 0 };
  tallies.set(lock, tally);
  if (lateWrite) {
    tally[lateWrite.accepted ? "accepted" : "refused"] += 1;
    if (lateWrite.accepted || !tally.accepted) tally.lateWrite = lateWrite;
  } else if (event === "LockRecovered") {
    tally.unavailableMs = recovery?.afterMs;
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

function describeFaults(scene: Scene<Tallies>, pods: readonly Member[]): string[] {
  const effects = new Set<string>();
  const names = new Set(pods.map((pod) => pod.name));
  const servers = pods.filter((pod) => pod.place === "server");
  for (const fault of scene.faults) {
    if (fault.makes) {
      const affected = pods.filter((pod) => affectsMember(fault, pod, scene.atMs));
      if (affected.length) effects.add(`${affected.map((pod) => getPodLabel(scene, pod)).join(", ")}: ${fault.makes}`);
    }
    const hitServers = servers.filter((pod) => fault.members?.includes(pod.name)).length;
    const scope = hitServers && servers.length > 1 ? `${hitServers} of ${servers.length} servers: ` : "";
    for (const { source, target, state } of getEdges(fault)) {
      if (names.has(source) || names.has(target)) effects.add(`${scope}links ${state === "slow" ? "degraded" : "cut"}`);
    }
  }
  return [...effects];
}

/** Returns the current tenures of one lock. An overlap may fall between two samples, so the guard's event supplies its holders. */
function getCurrentHolds({ state, system, atMs }: Scene<Tallies>, lock: string): Hold[] {
  const sampled = state.holds.get(system.id)?.holds?.filter((hold) => hold.lock === lock) ?? [];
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

/** Returns a row for each lock. Members that belong to no lock, such as the guard, are in no row. */
export function buildLockRows(scene: Scene<Tallies>): LockRow[] {
  const { state, system, members, memory, atMs } = scene;
  const settings: Settings = system.drawing?.settings ?? {};
  const getClientName = ({ member, client }: Hold): string =>
    members.find(({ name }) => name === member)?.place === "holder" ? "holder" : `client ${client}`;
  const locks = new Set(members.flatMap((member) => member.part ?? []));
  return [...locks].map((lock) => {
    const pods = members.filter((member) => member.part === lock);
    const backend = settings.backends?.find(({ type, client }) => (client ?? type) === lock);
    const last = state.lastHolds.get(system.id)?.[lock];
    return {
      lock, accepted: 0, refused: 0, overlaps: 0, ...memory.get(lock),
      servers: pods.filter((pod) => pod.place === "server").length,
      faults: describeFaults(scene, pods),
      holders: getCurrentHolds(scene, lock).map((hold) => ({ name: getClientName(hold), token: hold.token, lease: getLease(scene, hold, settings) })),
      lastHolder: last && getClientName(last),
      lastToken: last?.token,
      // The libraries' locks give out no token, even on etcd.
      hasTokens: last ? last.token !== undefined : !backend?.client && ["etcd", "raft"].includes(backend?.type ?? ""),
      leaseMs: parseDuration(settings.lease),
      reportsOutages: settings.record === false,
      hasTwoHolders: findRecentOverlaps(state, system.id, atMs).some((overlap) => overlap.lock === lock),
    };
  });
}
