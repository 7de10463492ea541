/** The lab's state at one time, and the reducer that applies a change to it. Pure: a state is never mutated. */

import { isRecent, trackOverlaps } from "./clashes.ts";
import type { Overlap } from "./clashes.ts";
import { TICK_MS } from "./contract.ts";
import type { Change, Fault, Gone, Hold, Holds, Load, LogEnds, Run, Slice, Spread, System } from "./contract.ts";
import { formatNumber } from "./format.ts";

type Table<T> = ReadonlyMap<string, T>;

export interface State {
  atMs: number;
  world: string;
  /** Whether the page has no data for this time, so that this is the last state before. */
  isGap: boolean;
  systems: Table<System>;
  loads: Table<Load>;
  faults: Table<Fault>;
  runs: Table<Run>;
  spreads: Table<Spread>;
  holds: Table<Holds>;
  /** By system and lock: the latest tenure that was sampled, even if it has ended. */
  lastHolds: Table<Readonly<Record<string, Hold>>>;
  /** The locks that have two holders, or had them very recently. */
  overlaps: readonly Overlap[];
  /** By system and member: how far each log goes, gathered from the ticks. */
  logs: Table<Readonly<Record<string, LogEnds>>>;
  /** When each system last went away. Earlier events are those of another system with the same name. */
  goneMs: Table<number>;
  /** By load: its last tick. */
  slices: Table<Slice & { atMs: number }>;
}

export const EMPTY: State = {
  atMs: 0, world: "", isGap: false, systems: new Map(), loads: new Map(), faults: new Map(), runs: new Map(),
  spreads: new Map(), holds: new Map(), lastHolds: new Map(), overlaps: [], logs: new Map(), goneMs: new Map(), slices: new Map(),
};

const indexById = <T extends { id: string }>(documents: readonly T[] = []): Table<T> => new Map(documents.map((document) => [document.id, document]));

function withEntry<T>(table: Table<T>, id: string, value: T): Table<T> {
  return new Map(table).set(id, value);
}

function withoutEntry<T>(table: Table<T>, id: string): Table<T> {
  if (!table.has(id)) return table;
  const rest = new Map(table);
  rest.delete(id);
  return rest;
}

function remove(state: State, gone: Gone): State {
  const { id, atMs } = gone;
  return {
    ...state, atMs, systems: withoutEntry(state.systems, id), loads: withoutEntry(state.loads, id),
    faults: withoutEntry(state.faults, id), runs: withoutEntry(state.runs, id), spreads: withoutEntry(state.spreads, id),
    holds: withoutEntry(state.holds, id), overlaps: trackOverlaps(state.overlaps, gone), logs: withoutEntry(state.logs, id), slices: withoutEntry(state.slices, id),
    lastHolds: withoutEntry(state.lastHolds, id),
  };
}

/** Returns the systems that a change removes, or replaces by others of the same name. */
export function findEndedSystems({ systems }: State, change: Change): System[] {
  if (change.type === "lab") {
    return [...systems.values()].filter((old) => !change.systems?.some(({ id, createdMs }) => id === old.id && createdMs === old.createdMs));
  }
  if (change.type !== "system" && change.type !== "gone") return [];
  const old = systems.get(change.id);
  return old && (change.type === "gone" || change.createdMs !== old.createdMs) ? [old] : [];
}

export function applyChange(before: State, change: Change): State {
  let state = before;
  for (const { id } of findEndedSystems(before, change)) {
    // If the successor came while the page was not connected, its events began before this change.
    const goneMs = change.type === "lab" ? before.atMs : change.atMs;
    state = { ...remove(state, { type: "gone", id, atMs: goneMs }), goneMs: withEntry(state.goneMs, id, goneMs) };
  }
  const { atMs } = change;
  switch (change.type) {
    case "lab":
      return {
        ...EMPTY, atMs, isGap: !!change.isGap, goneMs: state.goneMs, logs: state.logs, world: change.world ?? "", systems: indexById(change.systems), loads: indexById(change.loads),
        faults: indexById(change.faults), runs: indexById(change.runs), spreads: indexById(change.spreads),
        holds: indexById(change.holds),
      };
    case "system":
      return { ...state, atMs, systems: withEntry(state.systems, change.id, change) };
    case "load":
      return { ...state, atMs, loads: withEntry(state.loads, change.id, change) };
    case "fault":
      return { ...state, atMs, faults: withEntry(state.faults, change.id, change) };
    case "run":
      return { ...state, atMs, runs: withEntry(state.runs, change.id, change) };
    case "spread":
      return { ...state, atMs, spreads: withEntry(state.spreads, change.id, change) };
    case "holds": {
      const last = { ...state.lastHolds.get(change.id) };
      for (const hold of change.holds ?? []) last[hold.lock] = hold;
      return { ...state, atMs, holds: withEntry(state.holds, change.id, change), lastHolds: withEntry(state.lastHolds, change.id, last) };
    }
    case "gone":
      return remove(state, change);
    case "tick": {
      let { logs, slices } = state;
      for (const [system, updates] of Object.entries(change.logs ?? {})) {
        const byMember = { ...logs.get(system) };
        for (const [member, ends] of Object.entries(updates)) byMember[member] = { ...byMember[member], ...ends };
        logs = withEntry(logs, system, byMember);
      }
      for (const [load, slice] of Object.entries(change.loads ?? {})) slices = withEntry(slices, load, { ...slice, atMs });
      return { ...state, atMs, logs, slices };
    }
    case "mark": {
      const overlaps = trackOverlaps(state.overlaps, change);
      return overlaps === state.overlaps ? state : { ...state, overlaps: overlaps.filter((overlap) => isRecent(overlap, atMs)) };
    }
  }
}

/** Returns the latest overlap of each lock that has, or just had, two holders. */
export function findRecentOverlaps(state: State, system: string, atMs: number): Overlap[] {
  const recent = state.overlaps.filter((overlap) => overlap.system === system && isRecent(overlap, atMs));
  return [...new Map(recent.map((overlap) => [overlap.lock, overlap])).values()];
}

/** Returns a sentence that says who leads the system. */
export function describeLeadership({ leader, members, drawing, term: highest }: System): string {
  if (!leader) return drawing?.titles?.unled ?? "Nobody leads";
  // A candidate that is cut off may be in a later term than the leader.
  const term = members?.find((member) => member.name === leader)?.term ?? highest;
  const template = drawing?.titles?.led ?? (term === undefined ? "{leader} leads" : "{leader} leads in term {term}");
  return template.replace("{leader}", leader).replace("{term}", String(term ?? 0));
}

/** A tick waits up to 1.5 s for a load's counts, so only an older one is out of date. */
const MAX_RATE_AGE_MS = 3000;

/** Returns a load's rate of successful operations at `atMs`, or why it has none. */
export function describeRate(state: State, { id, phase = "starting" }: Load, atMs: number): string {
  if (phase === "stopped" || phase === "failed") return phase;
  const slice = state.slices.get(id);
  if (slice && !state.isGap && atMs - slice.atMs < MAX_RATE_AGE_MS) return `${formatNumber(((slice.ok ?? 0) * 1000) / TICK_MS)} ops/s`;
  return phase === "starting" ? phase : "no data";
}

/** Returns the faults that are in effect. */
export const findActiveFaults = (state: State): Fault[] => [...state.faults.values()].filter((fault) => fault.phase === "standing");

/** Returns whether the members report terms, which they do only in a system that elects a leader. */
export const hasTerms = (system: System): boolean => !!system.members?.some((member) => member.term !== undefined);

/** Returns the run to show: the one in progress, or else the latest. */
export function findCurrentRun(state: State): Run | undefined {
  const runs = [...state.runs.values()].sort((a, b) => (b.beganMs ?? b.atMs) - (a.beganMs ?? a.atMs));
  return runs.find((run) => run.endedMs === undefined && !run.verdict) ?? runs[0];
}
