/** What was, up to an hour of it: the lab at any moment, and lanes, bands, marks and rates for the time axis. */

import { holderName, track } from "./clashes.ts";
import type { Overlap } from "./clashes.ts";
import { TICK_MS } from "./contract.ts";
import type { Change, Fault, Holds, Load, Mark, Slice, System } from "./contract.ts";
import type { PastFault } from "./faults.ts";
import { apply, EMPTY } from "./state.ts";
import type { State } from "./state.ts";
import { byWorkload, isUp } from "./workloads.ts";

/** One member in one role and term. */
export interface Span {
  fromMs: number;
  toMs?: number;
  role?: string;
  term?: number;
  reachable: boolean;
  leads: boolean;
  /** Who holds the lock that this lane is about. */
  holders?: string[];
  /** In a workload's lane: how many of its pods are up, and how many it has. */
  pods?: { up: number; all: number };
}

/** Operations a second and latencies, one column a point, as uPlot takes them. `at` is in milliseconds. */
export interface Rates {
  at: number[];
  ok: number[];
  fail: number[];
  info: number[];
  p50: (number | null)[];
  p99: (number | null)[];
}

const BLOCK = 256;
const KEEP_MS = 3_600_000;
const KEEP_MARKS = 20_000;

/** So many changes with the state before them: any moment is at most one block of work away. */
interface Block {
  before: State;
  firstMs: number;
  changes: Change[];
  /** Monotonic, even if a change arrives late. */
  times: number[];
}

/** The first index whose value is above `limit`, in a sorted list. */
export function above(sorted: readonly number[], limit: number): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((sorted[middle] as number) > limit) high = middle;
    else low = middle + 1;
  }
  return low;
}

export class History {
  latest: State = EMPTY;
  firstMs = 0;
  lastMs = 0;
  marks: Mark[] = [];
  overlaps: readonly Overlap[] = [];
  /** By id and beginning: one that is applied again is another band. */
  readonly faults = new Map<string, PastFault>();
  /** By `laneKey`. */
  readonly lanes = new Map<string, Span[]>();
  /** As they were last, also those that are gone, for as long as there is anything to show of them. */
  readonly systems = new Map<string, System>();
  readonly loads = new Map<string, Load>();
  /** By system: the workload of each pod that has a lane, also of those that were replaced. */
  readonly pods = new Map<string, Map<string, string>>();
  /** Of each system that has any. */
  readonly locks = new Map<string, string[]>();
  readonly #slices = new Map<string, { at: number[]; slices: Slice[] }>();
  #blocks: Block[] = [];
  #bare = false;

  take(change: Change): void {
    // After a break that was too long, everything is resent from an earlier moment.
    if (change.type === "lab" && change.atMs < this.lastMs) this.#clear();
    const before = this.latest;
    const atMs = Math.max(this.lastMs, change.atMs);
    // A lab in which nothing was yet begins with the first thing that came.
    if (this.#bare && this.#blocks[0]) this.#blocks[0].firstMs = atMs;
    if (!this.firstMs || this.#bare) this.firstMs = atMs;
    this.#bare = change.type === "lab" && !change.systems?.length && !change.runs?.length && !change.faults?.length;
    this.lastMs = atMs;
    this.latest = apply(before, change);
    let block = this.#blocks.at(-1);
    if (!block || block.changes.length >= BLOCK) {
      block = { before, firstMs: atMs, changes: [], times: [] };
      this.#blocks.push(block);
      this.#forget();
    }
    block.changes.push(change);
    block.times.push(atMs);
    this.#draw(change);
  }

  stateAt(ms: number): State {
    if (ms >= this.lastMs) return this.latest;
    const block = this.#blocks.findLast((each) => each.firstMs <= ms);
    if (!block) return this.#blocks[0]?.before ?? EMPTY;
    return block.changes.slice(0, above(block.times, ms)).reduce(apply, block.before);
  }

  /** What happened after `fromMs`, up to `toMs`. */
  *between(fromMs: number, toMs: number): Generator<Change> {
    for (const block of this.#blocks) {
      if ((block.times.at(-1) ?? 0) <= fromMs || block.firstMs > toMs) continue;
      yield* block.changes.slice(above(block.times, fromMs), above(block.times, toMs));
    }
  }

  /** The loads' ticks in points of `stepMs`. A tick that was left out is one without operations. */
  rates(fromMs: number, toMs: number, stepMs: number, loads: readonly string[]): Rates {
    const first = Math.floor(fromMs / stepMs);
    const count = Math.max(0, Math.ceil(toMs / stepMs) - first + 1);
    const zeros = (): number[] => new Array<number>(count).fill(0);
    const gaps = (): (number | null)[] => new Array<number | null>(count).fill(null);
    const at = Array.from({ length: count }, (_, index) => (first + index) * stepMs);
    const made: Rates = { at, ok: zeros(), fail: zeros(), info: zeros(), p50: gaps(), p99: gaps() };
    for (const load of loads) {
      const stored = this.#slices.get(load);
      if (!stored) continue;
      for (let i = above(stored.at, first * stepMs); i < stored.at.length; i++) {
        // A tick stands for the time that ends with it.
        const point = Math.floor(((stored.at[i] as number) - 1) / stepMs) - first;
        if (point >= count) break;
        const slice = stored.slices[i] as Slice;
        for (const name of ["ok", "fail", "info"] as const) {
          (made[name][point] as number) += ((slice[name] ?? 0) * 1000) / stepMs;
        }
        if (slice.p50Ms !== undefined) made.p50[point] = Math.max(made.p50[point] ?? 0, slice.p50Ms);
        if (slice.p99Ms !== undefined) made.p99[point] = Math.max(made.p99[point] ?? 0, slice.p99Ms);
      }
    }
    return made;
  }

  #draw(change: Change): void {
    this.overlaps = track(this.overlaps, change);
    if (change.type === "lab") {
      const there = new Set(change.systems?.map((system) => system.id));
      for (const [key, spans] of this.lanes) if (!there.has(key.slice(0, key.indexOf(" ")))) close(spans, change.atMs);
      for (const system of change.systems ?? []) this.#drawSystem(system);
      for (const load of change.loads ?? []) this.loads.set(load.id, load);
      for (const fault of change.faults ?? []) this.#drawFault(fault);
      for (const holds of change.holds ?? []) this.#drawHolds(holds);
    } else if (change.type === "system") this.#drawSystem(change);
    else if (change.type === "load") this.loads.set(change.id, change);
    else if (change.type === "fault") this.#drawFault(change);
    else if (change.type === "holds") this.#drawHolds(change);
    else if (change.type === "mark") this.marks.push(change);
    else if (change.type === "gone") {
      for (const [key, spans] of this.lanes) if (key.startsWith(`${change.id} `)) close(spans, change.atMs);
    } else if (change.type === "tick") {
      for (const [load, slice] of Object.entries(change.loads ?? {})) {
        let stored = this.#slices.get(load);
        if (!stored) this.#slices.set(load, (stored = { at: [], slices: [] }));
        stored.at.push(Math.max(change.atMs, stored.at.at(-1) ?? 0));
        stored.slices.push(slice);
      }
    }
  }

  /** A lane for each lock: a stretch for as long as the samples show the same holders. */
  #drawHolds({ id, atMs, holds = [] }: Holds): void {
    const by = new Map<string, string[]>();
    for (const hold of holds) by.set(hold.lock, [...(by.get(hold.lock) ?? []), holderName(id, hold)].sort());
    const known = this.locks.get(id) ?? [];
    const parts = this.systems.get(id)?.members?.flatMap((member) => member.part ?? []) ?? [];
    this.locks.set(id, [...new Set([...parts, ...known, ...by.keys()])]);
    for (const lock of this.locks.get(id) ?? []) {
      const key = laneKey(id, `lock ${lock}`);
      const holders = by.get(lock) ?? [];
      let spans = this.lanes.get(key);
      if (!spans) this.lanes.set(key, (spans = []));
      const last = spans.at(-1);
      if (last && last.toMs === undefined && String(last.holders) === String(holders)) continue;
      close(spans, atMs);
      if (holders.length) spans.push({ fromMs: atMs, reachable: true, leads: false, holders });
    }
  }

  #drawFault(fault: Fault): void {
    if (fault.beganMs === undefined) return;
    const key = `${fault.id} ${fault.beganMs}`;
    const system = this.systems.get(fault.system ?? "");
    const among = this.faults.get(key)?.among ?? (this.pods.has(system?.id ?? "") ? system : undefined);
    this.faults.set(key, among ? { ...fault, among } : fault);
  }

  #drawSystem(system: System): void {
    const there = new Set(system.members?.map((one) => one.name));
    for (const { name, workload } of this.systems.get(system.id)?.members ?? []) {
      if (workload && !there.has(name)) close(this.lanes.get(laneKey(system.id, name)) ?? [], system.atMs);
    }
    this.systems.set(system.id, system);
    this.#drawWorkloads(system);
    for (const member of system.members ?? []) {
      const key = laneKey(system.id, member.name);
      let spans = this.lanes.get(key);
      if (!spans) this.lanes.set(key, (spans = []));
      const last = spans.at(-1);
      const { role, term, reachable = false } = member;
      const leads = isLeader(role);
      if (last && last.toMs === undefined && last.role === role && last.term === term && last.reachable === reachable) {
        continue;
      }
      close(spans, system.atMs);
      spans.push({ fromMs: system.atMs, role, term, reachable, leads });
    }
  }

  #drawWorkloads({ id, atMs, members = [] }: System): void {
    const theirs = members.filter((one) => one.workload);
    const known = this.pods.get(id) ?? new Map<string, string>();
    for (const { name, workload = "" } of theirs) known.set(name, workload);
    if (!known.size) return;
    this.pods.set(id, known);
    const groups = byWorkload(theirs, Infinity);
    for (const workload of new Set(known.values())) {
      const some = groups.get(workload) ?? [];
      const pods = { up: some.filter(isUp).length, all: some.length };
      const key = laneKey(id, workloadLane(workload));
      let spans = this.lanes.get(key);
      if (!spans) this.lanes.set(key, (spans = []));
      const last = spans.at(-1);
      if (last && last.toMs === undefined && last.pods?.up === pods.up && last.pods.all === pods.all) continue;
      close(spans, atMs);
      if (pods.all) spans.push({ fromMs: atMs, reachable: true, leads: false, pods });
    }
  }

  #forget(): void {
    const limit = this.lastMs - KEEP_MS;
    while (this.#blocks.length > 1 && (this.#blocks[1] as Block).firstMs < limit) this.#blocks.shift();
    const kept = this.#blocks[0] as Block;
    if (kept.firstMs === this.firstMs) return;
    this.firstMs = kept.firstMs;
    this.marks = this.marks.filter((mark) => mark.atMs >= this.firstMs).slice(-KEEP_MARKS);
    this.overlaps = this.overlaps.filter((one) => (one.toMs ?? Infinity) >= this.firstMs).slice(-KEEP_MARKS);
    for (const [key, fault] of this.faults) if ((fault.endedMs ?? Infinity) < this.firstMs) this.faults.delete(key);
    for (const [key, spans] of this.lanes) {
      const rest = spans.filter((span) => (span.toMs ?? Infinity) >= this.firstMs);
      if (rest.length) this.lanes.set(key, rest);
      else this.lanes.delete(key);
    }
    for (const [id, known] of this.pods) {
      for (const name of known.keys()) if (!this.lanes.has(laneKey(id, name))) known.delete(name);
      if (!known.size) this.pods.delete(id);
    }
    const lanes = [...this.lanes.keys()];
    for (const id of this.systems.keys()) {
      if (!this.latest.systems.has(id) && !lanes.some((key) => key.startsWith(`${id} `))) this.systems.delete(id);
    }
    for (const id of this.loads.keys()) {
      if (!this.latest.loads.has(id) && (this.#slices.get(id)?.at.at(-1) ?? 0) < this.firstMs) this.loads.delete(id);
    }
    for (const stored of this.#slices.values()) {
      const old = above(stored.at, this.firstMs - TICK_MS);
      stored.at.splice(0, old);
      stored.slices.splice(0, old);
    }
  }

  #clear(): void {
    this.latest = EMPTY;
    this.firstMs = this.lastMs = 0;
    this.marks = [];
    this.overlaps = [];
    this.#blocks = [];
    for (const table of [this.faults, this.lanes, this.locks, this.pods, this.systems, this.loads, this.#slices]) table.clear();
  }
}

export const laneKey = (system: string, member: string): string => `${system} ${member}`;
export const workloadLane = (workload: string): string => `workload ${workload}`;

/** Systems have words of their own; these are the ones for who decides. */
export const isLeader = (role?: string): boolean => role === "leader" || role === "master" || role === "primary";
export const isCandidate = (role?: string): boolean => /candidate/i.test(role ?? "");

function close(spans: Span[], atMs: number): void {
  const last = spans.at(-1);
  if (last && last.toMs === undefined) last.toMs = atMs;
}
