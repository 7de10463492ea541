/** Happened-before, by the vector clocks of events. Pure. */

import type { Mark, Stamp } from "./contract.ts";

export type Stamped = Mark & { clocks: Stamp };
export type Side = "before" | "concurrent" | "after";

const step = (stamp: Stamp): number => stamp.vector[stamp.host] ?? 0;
const knows = (later: Stamp, earlier: Stamp): boolean => step(earlier) <= (later.vector[earlier.host] ?? 0);

export const memberOf = (host: string): string => host.split("@")[0] ?? host;

/** Leaves out the events of an earlier system of the same name: no message links their hosts with this one. */
function linked(host: string, marks: readonly Stamped[]): Stamped[] {
  const hosts = new Set([host]);
  const touches = ({ clocks }: Stamped): boolean => Object.keys(clocks.vector).some((one) => hosts.has(one));
  for (let before = 0; before < hosts.size; ) {
    before = hosts.size;
    for (const mark of marks) if (touches(mark)) Object.keys(mark.clocks.vector).forEach((one) => hosts.add(one));
  }
  return marks.filter(touches);
}

/** The other events of the chosen one's system, each side in the order of Lamport time. */
export function sides(chosen: Stamped, marks: readonly Mark[]): Record<Side, Stamped[]> {
  const found: Record<Side, Stamped[]> = { before: [], concurrent: [], after: [] };
  const others = marks.filter((mark): mark is Stamped => !!mark.clocks && mark.of === chosen.of);
  for (const mark of linked(chosen.clocks.host, others).sort((a, b) => a.clocks.lamport - b.clocks.lamport)) {
    const [before, after] = [knows(chosen.clocks, mark.clocks), knows(mark.clocks, chosen.clocks)];
    if (!(before && after)) found[before ? "before" : after ? "after" : "concurrent"].push(mark);
  }
  return found;
}

/** At most `most` of a side, in its order: the last before, the first after, or the concurrent ones nearest in time. */
export function nearest(chosen: Stamped, side: Side, all: readonly Stamped[], most: number): Stamped[] {
  if (side !== "concurrent") return side === "before" ? all.slice(-most) : all.slice(0, most);
  const off = (mark: Mark): number => Math.abs(mark.atMs - chosen.atMs);
  const kept = new Set([...all].sort((a, b) => off(a) - off(b)).slice(0, most));
  return all.filter((mark) => kept.has(mark));
}

/** Whether the two members' wall clocks give the opposite order. */
export function misleads(chosen: Stamp, side: Side, other: Stamp): boolean {
  const [cause, effect] = side === "before" ? [other, chosen] : [chosen, other];
  // The times have one format, in UTC, so they sort as text.
  return side !== "concurrent" && !!cause.wallTime && !!effect.wallTime && effect.wallTime < cause.wallTime;
}

/** `demo-0: 17, demo-1: 4, demo-1 (restarted): 9`. */
export function vectorText({ vector }: Stamp): string {
  const lives = new Map<string, number>();
  const hosts = Object.keys(vector).sort((a, b) => memberOf(a).localeCompare(memberOf(b), "en", { numeric: true }) || (a < b ? -1 : 1));
  return hosts.map((host) => {
    const member = memberOf(host);
    const life = (lives.get(member) ?? 0) + 1;
    lives.set(member, life);
    return `${member}${life > 1 ? " (restarted)" : ""}: ${vector[host]}`;
  }).join(", ");
}
