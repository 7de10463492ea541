/** Up to an hour of the lab's history: its state at any time, and the lanes, bands, marks and rates of the timeline. */

import { trackOverlaps } from "./clashes.ts";
import type { Overlap } from "./clashes.ts";
import { TICK_MS } from "./contract.ts";
import type { Change, Fault, Holds, Load, Mark, Slice, System } from "./contract.ts";
import { splitAtGaps } from "./faults.ts";
import type { PastFault } from "./faults.ts";
import { formatDuration } from "./format.ts";
import { LockLog } from "./lock-log.ts";
import { applyChange, EMPTY, findEndedSystems } from "./state.ts";
import type { State } from "./state.ts";
import { groupByWorkload, isUp } from "./workloads.ts";

/** A period in which a member kept one role and term. */
export interface Span {
  fromMs: number;
  toMs?: number;
  role?: string;
  term?: number;
  reachable: boolean;
  leads: boolean;
  /** In a lock's lane: who holds it. Empty for many short tenures. */
  holder?: string;
  /** In a workload's lane: how many of its pods are up, and how many it has. */
  pods?: { up: number; all: number };
}

/** Operations per second and latencies, as the parallel arrays that uPlot takes. `at` is in milliseconds, and null is a gap. */
export interface Rates {
  at: number[];
  ok: (number | null)[];
  fail: (number | null)[];
  info: (number | null)[];
  missed: (number | null)[];
  p50: (number | null)[];
  p99: (number | null)[];
}

const BLOCK_SIZE = 256;
const RETENTION_MS = 3_600_000;
const MAX_MARKS = 20_000;

/** A batch of changes with the state before them, so that the state at any time takes at most one block to compute. */
interface Block {
  before: State;
  firstMs: number;
  changes: Change[];
  /** Monotonic, even if a change arrives late. */
  times: number[];
}

/** Returns the first index of a sorted array whose value is above `limit`. */
export function bisectRight(sorted: readonly number[], limit: number): number {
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
  /** By id and start time, so that a fault that is applied again gets another band. */
  readonly faults = new Map<string, PastFault>();
  /** By `makeLaneKey`. */
  readonly lanes = new Map<string, Span[]>();
  /** The last known state of each system. A deleted system stays for as long as it has lanes. */
  readonly systems = new Map<string, System>();
  readonly loads = new Map<string, Load>();
  /** By system: when it, or the latest load on it, appeared. */
  readonly deployedMs = new Map<string, number>();
  /** By system: the workload of each pod that has a lane, also of those that were replaced. */
  readonly pods = new Map<string, Map<string, string>>();
  /** By system: who held its locks. */
  readonly locks = new Map<string, LockLog>();
  readonly #slices = new Map<string, { at: number[]; slices: Slice[] }>();
  #blocks: Block[] = [];
  #isEmptyLab = false;
  /** The marks from before the latest snapshot. A new operator asks the members for their past events, and so sends those again. */
  #knownMarks = new Set<string>();

  record(change: Change): void {
    if (change.type === "lab") this.#knownMarks = new Set(this.marks.map(makeMarkKey));
    if (change.type === "mark" && this.#knownMarks.size && this.#knownMarks.has(makeMarkKey(change))) return;
    const before = this.latest;
    const atMs = Math.max(this.lastMs, change.atMs);
    // If the lab was empty, the history begins with the first change after that.
    if (this.#isEmptyLab && this.#blocks[0]) this.#blocks[0].firstMs = atMs;
    if (!this.firstMs || this.#isEmptyLab) this.firstMs = atMs;
    this.#isEmptyLab = change.type === "lab" && !this.lastMs && !change.systems?.length && !change.runs?.length && !change.faults?.length;
    this.lastMs = atMs;
    this.latest = applyChange(before, change);
    if (change.type === "system" && !before.systems.has(change.id)) this.deployedMs.set(change.id, atMs);
    if (change.type === "load" && change.system && !before.loads.has(change.id)) this.deployedMs.set(change.system, atMs);
    let block = this.#blocks.at(-1);
    if (!block || block.changes.length >= BLOCK_SIZE) {
      block = { before, firstMs: atMs, changes: [], times: [] };
      this.#blocks.push(block);
      this.#prune();
    }
    block.changes.push(change);
    block.times.push(atMs);
    this.#markLifecycle(before, change);
    this.#index(change, before);
  }

  /** Records that nothing is known from `fromMs` until the next snapshot. */
  recordGap(fromMs: number): void {
    const { world, systems, loads, faults, runs, isGap } = this.latest;
    if (isGap || !this.lastMs) return;
    this.record({
      type: "lab", atMs: Math.max(fromMs, this.lastMs), isGap: true, world,
      systems: [...systems.values()], loads: [...loads.values()], faults: [...faults.values()], runs: [...runs.values()],
    });
  }

  /** Puts the part of `changes` that precedes this history before it. What was recorded stays, since a new operator no longer has it. */
  prepend(changes: readonly Change[]): void {
    const recorded = this.#blocks.flatMap((block) => block.changes);
    if (recorded[0]?.type !== "lab") return;
    const beganMs = recorded[0].atMs;
    const count = changes.findIndex((change) => change.atMs > beganMs);
    // A tick is sent after its time, so the first ones may be in both.
    const firstTickMs = recorded.find((change) => change.type === "tick" && change.loads)?.atMs ?? Infinity;
    const older = changes.slice(0, count < 0 ? undefined : count).filter((change) => change.type !== "tick" || change.atMs < firstTickMs);
    if (older.length < 2) return;
    this.#clear();
    for (const change of [...older, ...recorded]) this.record(change);
  }

  /** Returns the faults as they are drawn: one band for each period in which a fault was in effect. */
  listBands(): PastFault[] {
    return [...this.faults.values()].flatMap(splitAtGaps);
  }

  getStateAt(ms: number): State {
    if (ms >= this.lastMs) return this.latest;
    const block = this.#blocks.findLast((block) => block.firstMs <= ms);
    if (!block) return this.#blocks[0]?.before ?? EMPTY;
    return block.changes.slice(0, bisectRight(block.times, ms)).reduce(applyChange, block.before);
  }

  /** Yields the changes after `fromMs`, up to and including `toMs`. */
  *getChangesBetween(fromMs: number, toMs: number): Generator<Change> {
    for (const block of this.#blocks) {
      if ((block.times.at(-1) ?? 0) <= fromMs || block.firstMs > toMs) continue;
      yield* block.changes.slice(bisectRight(block.times, fromMs), bisectRight(block.times, toMs));
    }
  }

  /**
   * Sums the rates of `loads` in points that are `stepMs` apart. Each rate is over the load's ticks in the point, and a point without any is a gap.
   *
   * `LOAD MEMBER` is a part of a load. It had no operations in a tick of that load which omits it.
   */
  computeRates(fromMs: number, toMs: number, stepMs: number, loads: readonly string[]): Rates {
    const first = Math.floor(fromMs / stepMs);
    const count = Math.max(0, Math.ceil(toMs / stepMs) - first + 1);
    const makeGaps = (): (number | null)[] => new Array<number | null>(count).fill(null);
    const at = Array.from({ length: count }, (_, index) => (first + index) * stepMs);
    const rates: Rates = { at, ok: makeGaps(), fail: makeGaps(), info: makeGaps(), missed: makeGaps(), p50: makeGaps(), p99: makeGaps() };
    const getSlices = (load: string, startMs: number): Slice[] => {
      const { at: times = [], slices = [] } = this.#slices.get(load) ?? {};
      // A tick covers the interval that ends at its timestamp.
      return slices.slice(bisectRight(times, startMs), bisectRight(times, startMs + stepMs));
    };
    for (const load of loads) {
      const [whole = load] = load.split(" ");
      at.forEach((startMs, point) => {
        const slices = getSlices(load, startMs);
        const measuredMs = TICK_MS * Math.max(slices.length, getSlices(whole, startMs).length);
        if (!measuredMs) return;
        for (const name of ["ok", "fail", "info", "missed"] as const) {
          rates[name][point] = (rates[name][point] ?? 0) + (1000 * slices.reduce((sum, slice) => sum + (slice[name] ?? 0), 0)) / measuredMs;
        }
        for (const { p50Ms, p99Ms } of slices) {
          if (p50Ms !== undefined) rates.p50[point] = Math.max(rates.p50[point] ?? 0, p50Ms);
          if (p99Ms !== undefined) rates.p99[point] = Math.max(rates.p99[point] ?? 0, p99Ms);
        }
      });
    }
    return rates;
  }

  /** Adds marks for the end of a gap, and for the live systems that a change deletes or creates. */
  #markLifecycle(before: State, change: Change): void {
    const { atMs } = change;
    const add = (event: string, message: string, markMs: number, of?: string): number => this.marks.push({ type: "mark", atMs: markMs, event, message, of });
    for (const { id, kind, name, createdMs } of findEndedSystems(before, change)) {
      if (createdMs) add("SystemDeleted", `${kind} ${name} was deleted`, this.latest.goneMs.get(id) ?? atMs, id);
    }
    let systems = change.type === "system" ? [change] : [];
    if (change.type === "lab" && before.isGap) systems = change.systems ?? [];
    for (const { id, kind, name, createdMs } of systems) {
      if (!createdMs || createdMs === before.systems.get(id)?.createdMs) continue;
      // The time of creation is rounded down, and may seem to precede the deletion.
      add("SystemCreated", `${kind} ${name} was created`, Math.max(createdMs, (this.latest.goneMs.get(id) ?? 0) + 1), id);
    }
    if (before.isGap && change.type === "lab") add("Reconnected", `The page has no data for the last ${formatDuration(this.lastMs - before.atMs)}`, atMs);
  }

  /** Updates the lanes, faults, marks and slices that the timeline draws. */
  #index(change: Change, before: State): void {
    this.overlaps = trackOverlaps(this.overlaps, change);
    for (const { id } of findEndedSystems(before, change)) this.#endFaultsOf(id, this.latest.goneMs.get(id) ?? change.atMs);
    if (change.type === "lab") {
      const present = new Set(change.isGap ? [] : change.systems?.map((system) => system.id));
      for (const [key, spans] of this.lanes) if (!present.has(key.slice(0, key.indexOf(" ")))) closeLastSpan(spans, change.atMs);
      if (change.isGap) return;
      for (const id of before.faults.keys()) if (!this.latest.faults.has(id)) this.#endFault(id, before.atMs);
      for (const system of change.systems ?? []) this.#indexSystem(before.isGap ? { ...system, atMs: change.atMs } : system);
      for (const load of change.loads ?? []) this.loads.set(load.id, load);
      for (const fault of change.faults ?? []) this.#indexFault(fault);
      for (const holds of change.holds ?? []) this.#indexHolds(holds);
    } else if (change.type === "system") this.#indexSystem(change);
    else if (change.type === "load") this.loads.set(change.id, change);
    else if (change.type === "fault") this.#indexFault(change);
    else if (change.type === "holds") this.#indexHolds(change);
    else if (change.type === "mark") this.marks.push(change);
    else if (change.type === "gone") {
      for (const [key, spans] of this.lanes) if (key.startsWith(`${change.id} `)) closeLastSpan(spans, change.atMs);
      this.#endFault(change.id, change.atMs);
    } else if (change.type === "tick") {
      for (const [load, slice] of Object.entries(change.loads ?? {})) {
        let stored = this.#slices.get(load);
        if (!stored) this.#slices.set(load, (stored = { at: [], slices: [] }));
        stored.at.push(Math.max(change.atMs, stored.at.at(-1) ?? 0));
        stored.slices.push(slice);
      }
    }
  }

  /** Deleting a fault heals it, and no status is left to say so. */
  #endFault(id: string, atMs: number): void {
    for (const [key, fault] of this.faults) {
      if (fault.id === id) this.faults.set(key, { endedMs: Math.min(atMs, fault.endsMs ?? Infinity), ...fault });
    }
  }

  /** The resource of a fault outlives its system, but has nothing left to act on. A fault on machines does. */
  #endFaultsOf(system: string, endedMs: number): void {
    for (const [key, fault] of this.faults) {
      const wasActive = (fault.endedMs ?? fault.endsMs ?? Infinity) > endedMs;
      if (fault.system === system && !fault.nodes && wasActive) this.faults.set(key, { ...fault, endedMs, lostSystem: true });
    }
  }

  #indexHolds({ id, timeline }: Holds): void {
    const log = this.locks.get(id) ?? new LockLog();
    this.locks.set(id, log);
    if (timeline) log.add(timeline);
  }

  #indexFault(fault: Fault): void {
    if (fault.beganMs === undefined) return;
    const key = `${fault.id} ${fault.beganMs}`;
    const known = this.faults.get(key);
    if (known?.lostSystem && (fault.endedMs ?? Infinity) > (known.endedMs ?? 0)) return;
    const among = known?.among ?? this.systems.get(fault.system ?? "");
    // A status has only the latest gaps.
    const gapsByStart = new Map([...(known?.gaps ?? []), ...(fault.gaps ?? [])].map((gap) => [gap.beganMs, gap]));
    const gaps = [...gapsByStart.values()].sort((a, b) => a.beganMs - b.beganMs);
    this.faults.set(key, { ...fault, ...(among && { among }), ...(gaps.length > 0 && { gaps }) });
  }

  #indexSystem(system: System): void {
    const present = new Set(system.members?.map((member) => member.name));
    for (const { name, workload } of this.systems.get(system.id)?.members ?? []) {
      if (workload && !present.has(name)) closeLastSpan(this.lanes.get(makeLaneKey(system.id, name)) ?? [], system.atMs);
    }
    this.systems.set(system.id, system);
    this.#indexWorkloads(system);
    for (const member of system.members ?? []) {
      const key = makeLaneKey(system.id, member.name);
      let spans = this.lanes.get(key);
      if (!spans) this.lanes.set(key, (spans = []));
      const last = spans.at(-1);
      const { role, term, reachable = false } = member;
      const leads = isLeader(role);
      if (last && last.toMs === undefined && last.role === role && last.term === term && last.reachable === reachable) {
        continue;
      }
      closeLastSpan(spans, system.atMs);
      spans.push({ fromMs: system.atMs, role, term, reachable, leads });
    }
  }

  #indexWorkloads({ id, atMs, members = [] }: System): void {
    const workloadPods = members.filter((member) => member.workload);
    const workloadByPod = this.pods.get(id) ?? new Map<string, string>();
    for (const { name, workload = "" } of workloadPods) workloadByPod.set(name, workload);
    if (!workloadByPod.size) return;
    this.pods.set(id, workloadByPod);
    const groups = groupByWorkload(workloadPods, Infinity);
    for (const workload of new Set(workloadByPod.values())) {
      const group = groups.get(workload) ?? [];
      const pods = { up: group.filter(isUp).length, all: group.length };
      const key = makeLaneKey(id, getWorkloadLane(workload));
      let spans = this.lanes.get(key);
      if (!spans) this.lanes.set(key, (spans = []));
      const last = spans.at(-1);
      if (last && last.toMs === undefined && last.pods?.up === pods.up && last.pods.all === pods.all) continue;
      closeLastSpan(spans, atMs);
      if (pods.all) spans.push({ fromMs: atMs, reachable: true, leads: false, pods });
    }
  }

  /** Drops everything that is older than `RETENTION_MS`. */
  #prune(): void {
    const limit = this.lastMs - RETENTION_MS;
    while (this.#blocks.length > 1 && (this.#blocks[1] as Block).firstMs < limit) this.#blocks.shift();
    const oldest = this.#blocks[0] as Block;
    if (oldest.firstMs === this.firstMs) return;
    this.firstMs = oldest.firstMs;
    this.marks = this.marks.filter((mark) => mark.atMs >= this.firstMs).slice(-MAX_MARKS);
    this.overlaps = this.overlaps.filter((overlap) => (overlap.toMs ?? Infinity) >= this.firstMs).slice(-MAX_MARKS);
    for (const [id, atMs] of this.deployedMs) if (atMs < this.firstMs) this.deployedMs.delete(id);
    for (const [key, fault] of this.faults) if ((fault.endedMs ?? Infinity) < this.firstMs) this.faults.delete(key);
    for (const [key, spans] of this.lanes) {
      const rest = spans.filter((span) => (span.toMs ?? Infinity) >= this.firstMs);
      if (rest.length) this.lanes.set(key, rest);
      else this.lanes.delete(key);
    }
    for (const [id, workloadByPod] of this.pods) {
      for (const name of workloadByPod.keys()) if (!this.lanes.has(makeLaneKey(id, name))) workloadByPod.delete(name);
      if (!workloadByPod.size) this.pods.delete(id);
    }
    const lanes = [...this.lanes.keys()];
    for (const id of this.systems.keys()) {
      if (!this.latest.systems.has(id) && !lanes.some((key) => key.startsWith(`${id} `))) this.systems.delete(id);
    }
    for (const id of this.locks.keys()) if (!this.systems.has(id)) this.locks.delete(id);
    for (const log of this.locks.values()) log.dropBefore(this.firstMs);
    for (const id of this.loads.keys()) {
      if (!this.latest.loads.has(id) && (this.#slices.get(id)?.at.at(-1) ?? 0) < this.firstMs) this.loads.delete(id);
    }
    for (const [id, stored] of this.#slices) {
      const expired = bisectRight(stored.at, this.firstMs - TICK_MS);
      stored.at.splice(0, expired);
      stored.slices.splice(0, expired);
      if (!stored.at.length) this.#slices.delete(id);
    }
  }

  #clear(): void {
    this.latest = EMPTY;
    this.firstMs = this.lastMs = 0;
    this.marks = [];
    this.overlaps = [];
    this.#blocks = [];
    for (const table of [this.faults, this.lanes, this.locks, this.pods, this.systems, this.loads, this.deployedMs, this.#slices]) table.clear();
  }
}

const makeMarkKey = ({ atMs, of, member, message }: Mark): string => `${atMs} ${of} ${member} ${message}`;
export const makeLaneKey = (system: string, member: string): string => `${system} ${member}`;
export const getWorkloadLane = (workload: string): string => `workload ${workload}`;

/** Returns whether the role is that of a leader, which systems name differently. */
export const isLeader = (role?: string): boolean => role === "leader" || role === "master" || role === "primary";
export const isCandidate = (role?: string): boolean => /candidate/i.test(role ?? "");

function closeLastSpan(spans: Span[], atMs: number): void {
  const last = spans.at(-1);
  if (last && last.toMs === undefined) last.toMs = atMs;
}
