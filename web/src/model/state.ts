/** The lab at one moment, and the one rule that makes the next moment of it. Pure: a state is never changed. */

import { isRecent, track } from "./clashes.ts";
import type { Overlap } from "./clashes.ts";
import type { Change, Fault, Hold, Holds, Load, LogEnds, Run, Slice, Spread, System } from "./contract.ts";

type Table<T> = ReadonlyMap<string, T>;

export interface State {
  atMs: number;
  world: string;
  systems: Table<System>;
  loads: Table<Load>;
  faults: Table<Fault>;
  runs: Table<Run>;
  spreads: Table<Spread>;
  holds: Table<Holds>;
  /** By system and lock: the latest hold that was seen, even if it has ended. */
  lastHolds: Table<Readonly<Record<string, Hold>>>;
  /** Locks with two holders, now or a moment ago. */
  overlaps: readonly Overlap[];
  /** By system and member: how far each log goes, gathered from the ticks. */
  logs: Table<Readonly<Record<string, LogEnds>>>;
  /** When each system last went away. Earlier events are those of another system with the same name. */
  goneMs: Table<number>;
  /** By load: its last tick. */
  slices: Table<Slice & { atMs: number }>;
}

export const EMPTY: State = {
  atMs: 0, world: "", systems: new Map(), loads: new Map(), faults: new Map(), runs: new Map(),
  spreads: new Map(), holds: new Map(), lastHolds: new Map(), overlaps: [], logs: new Map(), goneMs: new Map(), slices: new Map(),
};

const byId = <T extends { id: string }>(all: readonly T[] = []): Table<T> => new Map(all.map((one) => [one.id, one]));

function put<T>(table: Table<T>, id: string, value: T): Table<T> {
  return new Map(table).set(id, value);
}

function without<T>(table: Table<T>, id: string): Table<T> {
  if (!table.has(id)) return table;
  const rest = new Map(table);
  rest.delete(id);
  return rest;
}

export function apply(state: State, change: Change): State {
  const { atMs } = change;
  switch (change.type) {
    case "lab":
      return {
        ...EMPTY, atMs, world: change.world ?? "", systems: byId(change.systems), loads: byId(change.loads),
        faults: byId(change.faults), runs: byId(change.runs), spreads: byId(change.spreads),
        holds: byId(change.holds),
      };
    case "system":
      return { ...state, atMs, systems: put(state.systems, change.id, change) };
    case "load":
      return { ...state, atMs, loads: put(state.loads, change.id, change) };
    case "fault":
      return { ...state, atMs, faults: put(state.faults, change.id, change) };
    case "run":
      return { ...state, atMs, runs: put(state.runs, change.id, change) };
    case "spread":
      return { ...state, atMs, spreads: put(state.spreads, change.id, change) };
    case "holds": {
      const last = { ...state.lastHolds.get(change.id) };
      for (const hold of change.holds ?? []) last[hold.lock] = hold;
      return { ...state, atMs, holds: put(state.holds, change.id, change), lastHolds: put(state.lastHolds, change.id, last) };
    }
    case "gone": {
      const { id } = change;
      return {
        ...state, atMs, systems: without(state.systems, id), loads: without(state.loads, id),
        faults: without(state.faults, id), runs: without(state.runs, id), spreads: without(state.spreads, id),
        holds: without(state.holds, id), overlaps: track(state.overlaps, change), logs: without(state.logs, id), slices: without(state.slices, id),
        lastHolds: without(state.lastHolds, id), goneMs: state.systems.has(id) ? put(state.goneMs, id, atMs) : state.goneMs,
      };
    }
    case "tick": {
      let { logs, slices } = state;
      for (const [system, moved] of Object.entries(change.logs ?? {})) {
        const all = { ...logs.get(system) };
        for (const [member, ends] of Object.entries(moved)) all[member] = { ...all[member], ...ends };
        logs = put(logs, system, all);
      }
      for (const [load, slice] of Object.entries(change.loads ?? {})) slices = put(slices, load, { ...slice, atMs });
      return { ...state, atMs, logs, slices };
    }
    case "mark": {
      const overlaps = track(state.overlaps, change);
      return overlaps === state.overlaps ? state : { ...state, overlaps: overlaps.filter((one) => isRecent(one, atMs)) };
    }
  }
}

/** For each lock of a system that has or just had two holders, the latest overlap. */
export function clashes(state: State, system: string, atMs: number): Overlap[] {
  const recent = state.overlaps.filter((one) => one.system === system && isRecent(one, atMs));
  return [...new Map(recent.map((one) => [one.lock, one])).values()];
}

/** Who leads, in a sentence. */
export function leadership({ leader, members, drawing, term: highest }: System): string {
  if (!leader) return drawing?.titles?.unled ?? "Nobody leads";
  // A candidate that is cut off may be in a later term than the leader.
  const term = members?.find((one) => one.name === leader)?.term ?? highest;
  const led = drawing?.titles?.led ?? (term === undefined ? "{leader} leads" : "{leader} leads in term {term}");
  return led.replace("{leader}", leader).replace("{term}", String(term ?? 0));
}

/** The faults that hold now. */
export function standing(state: State, system?: string): Fault[] {
  return [...state.faults.values()].filter(
    (fault) => fault.phase === "standing" && (system === undefined || fault.system === system),
  );
}

/** Whether somebody is to lead it: others have no terms. */
export const hasTerms = (system: System): boolean => !!system.members?.some((member) => member.term !== undefined);

/** The run to show: the one under way, else the last. */
export function currentRun(state: State): Run | undefined {
  const runs = [...state.runs.values()].sort((a, b) => (b.beganMs ?? b.atMs) - (a.beganMs ?? a.atMs));
  return runs.find((run) => run.endedMs === undefined && !run.verdict) ?? runs[0];
}
