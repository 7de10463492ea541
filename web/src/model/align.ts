/** Aligns two runs on one time axis, by shifting one so that their first faults begin together. Pure. */

import type { Change } from "./contract.ts";

/** A number in a field named `...Ms` is a timestamp if it is above this, and otherwise a duration. */
const MIN_TIMESTAMP_MS = 1e12;

/** Returns each run's time origin: the start of its first fault, else of its load, else its first event. `since` names the choice. */
export function findOrigins(runs: readonly (readonly Change[])[]): { zeros: number[]; since: string } {
  const faultStarts = runs.map((changes) => findEarliest(changes.flatMap((change) => (change.type === "fault" && change.beganMs ? [change.beganMs] : []))));
  if (faultStarts.every((ms) => ms !== undefined)) return { zeros: faultStarts, since: "the first fault began" };
  const loadStarts = runs.map((changes) => changes.find((change) => change.type === "load")?.atMs);
  if (loadStarts.every((ms) => ms !== undefined)) return { zeros: loadStarts, since: "the load began" };
  return { zeros: runs.map((changes) => changes[0]?.atMs ?? 0), since: "the run began" };
}

const findEarliest = (times: number[]): number | undefined => (times.length ? Math.min(...times) : undefined);

/** Returns a deep copy of `value` in which all timestamps are `byMs` later. */
export function shiftTimes<T>(value: T, byMs: number): T {
  if (Array.isArray(value)) return value.map((element) => shiftTimes(element as unknown, byMs)) as T;
  if (typeof value !== "object" || value === null) return value;
  const shifted = Object.entries(value).map(([name, field]: [string, unknown]) => {
    const isTimestamp = typeof field === "number" && name.endsWith("Ms") && field > MIN_TIMESTAMP_MS;
    return [name, isTimestamp ? field + byMs : shiftTimes(field, byMs)];
  });
  return Object.fromEntries(shifted) as T;
}
