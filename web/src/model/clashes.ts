/** When a lock had two holders. Only the guard's events say so: samples miss short overlaps and invent others. Pure. */

import type { Change, Clash, Hold } from "./contract.ts";

export interface Overlap extends Clash {
  system: string;
  guard?: string;
  fromMs: number;
  toMs?: number;
}

/** Most overlaps last a few frames, so the picture keeps showing one for this long after its end. */
export const LINGER_MS = 500;

/** The overlaps after one more change; the same list if the change does not concern them. */
export function track(known: readonly Overlap[], change: Change): readonly Overlap[] {
  const end = (which: (one: Overlap) => boolean): readonly Overlap[] => {
    const ends = (one: Overlap): boolean => one.toMs === undefined && which(one);
    return known.some(ends) ? known.map((one) => (ends(one) ? { ...one, toMs: change.atMs } : one)) : known;
  };
  // After a gap in the stream or a restart of the guard, the end will never be reported.
  if (change.type === "lab") return end(() => true);
  if (change.type === "gone") return end((one) => one.system === change.id);
  if (change.type !== "mark") return known;
  const { clash, event, member, of: system = "" } = change;
  if (event === "Started") return end((one) => one.system === system && one.guard === member);
  if (!clash) return known;
  if (event === "Overlap") return [...known, { ...clash, system, guard: member, fromMs: change.atMs }];
  return end((one) => one.system === system && one.id === clash.id);
}

export const isRecent = (one: Overlap, atMs: number): boolean => atMs < (one.toMs ?? Infinity) + LINGER_MS;

/** `holder/0`: without the names of system and lock, which the lane already shows. */
export function holderName(system: string, { lock, member, client }: Hold): string {
  const own = `${system.slice(system.lastIndexOf("/") + 1)}-`;
  const prefix = [`${own}${lock}-`, own].find((one) => member.startsWith(one)) ?? "";
  return `${member.slice(prefix.length)}/${client}`;
}
