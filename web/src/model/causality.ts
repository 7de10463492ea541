/** Happened-before, by the vector clocks of events. Pure. */

import type { Mark, Stamp } from "./contract.ts";
import { compareNames } from "./format.ts";

export type StampedMark = Mark & { clocks: Stamp };
export type Side = "before" | "concurrent" | "after";

const getOwnCounter = (stamp: Stamp): number => stamp.vector[stamp.host] ?? 0;
const knowsOf = (later: Stamp, earlier: Stamp): boolean => getOwnCounter(earlier) <= (later.vector[earlier.host] ?? 0);

export const getMemberName = (host: string): string => host.split("@")[0] ?? host;

/** Returns the marks that messages link with `host`. This drops the events of an earlier system of the same name. */
function keepLinked(host: string, marks: readonly StampedMark[]): StampedMark[] {
  const hosts = new Set([host]);
  const isLinked = ({ clocks }: StampedMark): boolean => Object.keys(clocks.vector).some((name) => hosts.has(name));
  for (let knownHosts = 0; knownHosts < hosts.size; ) {
    knownHosts = hosts.size;
    for (const mark of marks) if (isLinked(mark)) Object.keys(mark.clocks.vector).forEach((name) => hosts.add(name));
  }
  return marks.filter(isLinked);
}

/** Groups the other events of the same system by their causal relation to `chosen`. Each group is in Lamport order. */
export function groupBySide(chosen: StampedMark, marks: readonly Mark[]): Record<Side, StampedMark[]> {
  const groups: Record<Side, StampedMark[]> = { before: [], concurrent: [], after: [] };
  const others = marks.filter((mark): mark is StampedMark => !!mark.clocks && mark.of === chosen.of);
  for (const mark of keepLinked(chosen.clocks.host, others).sort((a, b) => a.clocks.lamport - b.clocks.lamport)) {
    const isBefore = knowsOf(chosen.clocks, mark.clocks);
    const isAfter = knowsOf(mark.clocks, chosen.clocks);
    // Only the chosen event itself is both.
    if (isBefore && isAfter) continue;
    if (isBefore) groups.before.push(mark);
    else if (isAfter) groups.after.push(mark);
    else groups.concurrent.push(mark);
  }
  return groups;
}

/** Returns up to `limit` events of one side, in order: the last before, the first after, or the concurrent ones nearest in time. */
export function pickNearest(chosen: StampedMark, side: Side, marks: readonly StampedMark[], limit: number): StampedMark[] {
  if (side !== "concurrent") return side === "before" ? marks.slice(-limit) : marks.slice(0, limit);
  const getDistanceMs = (mark: Mark): number => Math.abs(mark.atMs - chosen.atMs);
  const kept = new Set([...marks].sort((a, b) => getDistanceMs(a) - getDistanceMs(b)).slice(0, limit));
  return marks.filter((mark) => kept.has(mark));
}

/** Returns whether the wall clocks put two events in the opposite of their causal order. */
export function contradictsWallClock(chosen: Stamp, side: Side, other: Stamp): boolean {
  const [cause, effect] = side === "before" ? [other, chosen] : [chosen, other];
  // The times have one format, in UTC, so they sort as text.
  return side !== "concurrent" && !!cause.wallTime && !!effect.wallTime && effect.wallTime < cause.wallTime;
}

/** Formats a vector clock, as in `demo-0: 17, demo-1: 4, demo-1 (restarted): 9`. */
export function formatVector({ vector }: Stamp): string {
  const incarnations = new Map<string, number>();
  const hosts = Object.keys(vector).sort((a, b) => compareNames(getMemberName(a), getMemberName(b)) || (a < b ? -1 : 1));
  return hosts.map((host) => {
    const member = getMemberName(host);
    const incarnation = (incarnations.get(member) ?? 0) + 1;
    incarnations.set(member, incarnation);
    return `${member}${incarnation > 1 ? " (restarted)" : ""}: ${vector[host]}`;
  }).join(", ");
}
