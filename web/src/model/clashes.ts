/** Tracks when a lock had two holders. It relies on the guard's events, because samples miss short overlaps and invent others. Pure. */

import type { Change, Clash, Hold } from "./contract.ts";

export interface Overlap extends Clash {
  system: string;
  guard?: string;
  fromMs: number;
  toMs?: number;
}

/** Most overlaps last a few frames, so the picture keeps showing one for this long after its end. */
export const LINGER_MS = 500;

/** Returns the overlaps after applying `change`. It returns the same array if the change does not affect them. */
export function trackOverlaps(overlaps: readonly Overlap[], change: Change): readonly Overlap[] {
  const endWhere = (matches: (overlap: Overlap) => boolean): readonly Overlap[] => {
    const shouldEnd = (overlap: Overlap): boolean => overlap.toMs === undefined && matches(overlap);
    return overlaps.some(shouldEnd) ? overlaps.map((overlap) => (shouldEnd(overlap) ? { ...overlap, toMs: change.atMs } : overlap)) : overlaps;
  };
  // After a gap in the stream or a restart of the guard, the end will never be reported.
  if (change.type === "lab") return endWhere(() => true);
  if (change.type === "gone") return endWhere((overlap) => overlap.system === change.id);
  if (change.type !== "mark") return overlaps;
  const { clash, event, member, of: system = "" } = change;
  if (event === "Started") return endWhere((overlap) => overlap.system === system && overlap.guard === member);
  if (!clash) return overlaps;
  if (event === "Overlap") return [...overlaps, { ...clash, system, guard: member, fromMs: change.atMs }];
  return endWhere((overlap) => overlap.system === system && overlap.id === clash.id);
}

export const isRecent = (overlap: Overlap, atMs: number): boolean => atMs < (overlap.toMs ?? Infinity) + LINGER_MS;

/** Formats a holder as `holder/0`, without the names of the system and the lock, which the lane already shows. */
export function formatHolder(system: string, { lock, member, client }: Hold): string {
  const systemPrefix = `${system.slice(system.lastIndexOf("/") + 1)}-`;
  const prefix = [`${systemPrefix}${lock}-`, systemPrefix].find((candidate) => member.startsWith(candidate)) ?? "";
  return `${member.slice(prefix.length)}/${client}`;
}
