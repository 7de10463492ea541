/** Says why nobody got a lock, from the faults' links, the servers' state and the leases. Pure. */

import type { Fault, LockOutage, Member, System, TenureSpan } from "../../model/contract.ts";
import { affectsMember } from "../../model/faults.ts";
import { getEdges, makeEdgeKey } from "../../model/geometry.ts";
import type { History } from "../../model/history.ts";
import { hitsMachineOf } from "../../model/machines.ts";
import { getNamespace } from "../../model/namespaces.ts";
import { findActiveFaults } from "../../model/state.ts";

/** One lock of a comparison. */
export interface Lock {
  name: string;
  system: System;
  /** `redis`, `redlock`, `etcd` or `raft`. */
  type: string;
  pods: readonly Member[];
}

export interface Cause {
  text: string;
  /** For how much of the outage it applied. */
  ms: number;
}

/** The recorded times of faults and leases differ a little, so a cause that applies for less than this may be none. */
const MIN_CAUSE_MS = 250;

export const isServer = (pod: Member): boolean => pod.place === "server";
/** A lock's servers may be a system of their own, so a fault need not name the comparison. */
export const mayConcern = (fault: Fault, system: System): boolean => getNamespace(fault.system) === getNamespace(system.id) || hitsMachineOf(fault, system);

/** Returns `paused` or `killed` if a fault keeps the pod from running. */
function findStop(faults: readonly Fault[], pod: Member, atMs: number): string | undefined {
  return faults.find((fault) => (fault.makes === "paused" || fault.makes === "killed") && affectsMember(fault, pod, atMs))?.makes;
}

/** Returns a sentence if no client that runs has a majority of the servers. */
function describeMissingMajority({ type, pods }: Lock, faults: readonly Fault[], atMs: number): string | undefined {
  const cut = new Set(faults.flatMap(getEdges).filter((edge) => edge.state !== "slow").map((edge) => makeEdgeKey(edge.source, edge.target)));
  const running = pods.filter((pod) => !findStop(faults, pod, atMs) && !pod.nodeLoss);
  const servers = running.filter((pod) => isServer(pod) && pod.reachable);
  const findReachable = ({ name }: Member): Member[] =>
    servers.filter((server) => !cut.has(makeEdgeKey(name, server.name)) && !cut.has(makeEdgeKey(server.name, name)));
  const clients = running.filter((pod) => !isServer(pod));
  // A client of Redlock asks each server itself. With consensus it asks one, which must reach the others.
  const askers = type === "etcd" || type === "raft" ? clients.flatMap(findReachable) : clients;
  const reachable = Math.max(0, ...askers.map((asker) => findReachable(asker).length));
  const total = pods.filter(isServer).length;
  const needed = Math.floor(total / 2) + 1;
  if (!clients.length || !total || reachable >= needed) return undefined;
  return total === 1 ? "its only server is unreachable" : `${reachable} of ${total} servers reachable, a majority of ${needed} needed`;
}

/** Returns what keeps the clients from getting the lock at one time, if that is known. */
export function describeCauseAt(history: History, lock: Lock, atMs: number): string | undefined {
  const state = history.getStateAt(atMs);
  const faults = findActiveFaults(state).filter((fault) => mayConcern(fault, lock.system));
  const pods = state.systems.get(lock.system.id)?.members?.filter((member) => member.part === lock.name) ?? [];
  const missingMajority = describeMissingMajority({ ...lock, pods }, faults, atMs);
  if (missingMajority) return missingMajority;
  const tenure = history.locks.get(lock.system.id)?.getTenures(lock.name, atMs, atMs).at(-1);
  const holder = pods.find((pod) => pod.name === tenure?.member);
  if (!tenure || !holder) return undefined;
  // A kill may be over long before the lease is.
  const stop = findStop(faults, holder, atMs)
    ?? findStop([...history.faults.values()].filter((fault) => mayConcern(fault, lock.system) && isKillDuring(fault, tenure, atMs)), holder, atMs);
  const isCutOff = describeMissingMajority({ ...lock, pods: [holder, ...pods.filter(isServer)] }, faults, atMs) !== undefined;
  const kind = stop ?? (isCutOff ? "cut-off" : undefined);
  return `blocked by the ${kind ? `${kind} ` : ""}holder’s lease`;
}

const isKillDuring = ({ makes, beganMs = Infinity, endedMs = Infinity }: Fault, tenure: TenureSpan, atMs: number): boolean =>
  makes === "killed" && beganMs <= atMs && endedMs >= tenure.fromMs;

/** Returns the known causes of an outage, in order of time. They need not add up to all of it. */
export function findCauses(history: History, lock: Lock, { fromMs, untilMs }: LockOutage): Cause[] {
  const tenures = history.locks.get(lock.system.id)?.getTenures(lock.name, fromMs, untilMs) ?? [];
  const changesMs = [
    ...tenures.map((tenure) => tenure.untilMs),
    ...[...history.faults.values()].flatMap((fault) => [fault.beganMs, fault.endedMs, ...(fault.onsets ?? []).map((onset) => onset.beganMs)]),
    ...[...history.getChangesBetween(fromMs, untilMs)].filter((change) => change.type === "system" || change.type === "fault").map((change) => change.atMs),
  ].filter((ms): ms is number => ms !== undefined && fromMs < ms && ms < untilMs);
  const causes = new Map<string, number>();
  let startMs = fromMs;
  for (const endMs of new Set([...changesMs.sort((a, b) => a - b), untilMs])) {
    const text = describeCauseAt(history, lock, (startMs + endMs) / 2);
    if (text) causes.set(text, (causes.get(text) ?? 0) + endMs - startMs);
    startMs = endMs;
  }
  return [...causes].map(([text, ms]) => ({ text, ms })).filter(({ ms }) => ms >= MIN_CAUSE_MS);
}
