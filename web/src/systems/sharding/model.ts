/** A sharded store's load over time, and what its mitigator did. Pure. */

import type { Change, Mark, NodeLoad } from "../../model/contract.ts";
import { affectsMember } from "../../model/faults.ts";
import { formatNumber } from "../../model/format.ts";
import { concernsSystem } from "../../model/machines.ts";
import { applyChange } from "../../model/state.ts";
import type { State } from "../../model/state.ts";
import type { Scene } from "../picture.ts";

/** The fields of a ShardedStore's spec that the picture reads. */
export interface Settings {
  replicas?: number;
  partitioning?: { type?: string };
  capacity?: { operationsPerSecond?: number; slowNodes?: Record<string, number> };
  mitigator?: { mode?: string };
}

/** The store's load at one time. */
export interface Sample {
  atMs: number;
  /** Only the nodes whose load is known, by name. */
  nodes: ReadonlyMap<string, NodeLoad>;
  hotKey?: { key: string; share: number };
  /** False without a report, or if the keys were not measured. */
  knowsKeys: boolean;
  mode?: string;
}

/** Nodes report their load twice a second. */
export const MIN_STEP_MS = 500;
const MAX_LAG_MS = 2000;
const MAX_SAMPLES = 240;
/** A key with this share of all operations is hot. In an even load over a handful of keys, none gets that much. */
const MIN_HOT_SHARE = 0.25;

const ACTION_LABELS: Record<string, string> = {
  cache: "caches the hot key", move: "moves a shard", split: "splits a shard", subShard: "splits the counter",
  readReplicas: "adds read replicas", scatter: "scatters new keys",
};

/** A paused node's last report outlives it by a second or two, until the others notice. */
const isPaused = ({ history, system }: Scene<unknown>, name: string, atMs: number): boolean => [...history.faults.values()].some((fault) =>
  fault.makes === "paused" && (fault.beganMs ?? Infinity) <= atMs && atMs < (fault.endedMs ?? fault.endsMs ?? Infinity) && concernsSystem(fault, system) && affectsMember(fault, { name }, atMs));

/** Returns the store's load in `state`. Until a report names the mitigator's mode, that comes from the spec. */
function getSample(scene: Scene<unknown>, state: State, atMs: number): Sample {
  const { id } = scene.system;
  const [system, spread] = [state.systems.get(id), state.spreads.get(id)];
  const { mitigator }: Settings = system?.drawing?.settings ?? {};
  // Only the directory's leader reports the load, so without one the last report is out of date.
  const current = system?.leader && !isPaused(scene, system.leader, atMs) ? spread : undefined;
  const nodes = (current?.nodes ?? []).filter((node) => !node.silent && !isPaused(scene, node.name, atMs)).map((node): [string, NodeLoad] => [node.name, node]);
  const hotKey = current?.hotKeys?.find(({ share }) => share >= MIN_HOT_SHARE);
  return { atMs, nodes: new Map(nodes), hotKey, knowsKeys: !!(current?.mitigator ?? current?.hotKeys), mode: spread?.mitigator ?? mitigator?.mode };
}

/** Returns the time from which a change holds. A live report's rates belong to the second in which they were measured. */
const getEffectiveMs = (change: Change): number => change.atMs - (change.type === "spread" ? change.lagMs ?? 0 : 0);

/** Returns the load at the playback position, from the report that came after it, if that has arrived. */
export function getCurrentSample(scene: Scene<unknown>): Sample {
  const { history, state, atMs } = scene;
  const later = [...history.getChangesBetween(atMs, atMs + MAX_LAG_MS)].filter((change) => change.type === "spread" && getEffectiveMs(change) <= atMs);
  return getSample(scene, later.reduce(applyChange, state), atMs);
}

/** Samples the load at even steps from the start of the visible range, and last at the playback position. */
export function listSamples(scene: Scene<unknown>): Sample[] {
  const { history, range, system: { id }, atMs } = scene;
  const stepMs = MIN_STEP_MS * Math.ceil((range.toMs - range.fromMs) / MIN_STEP_MS / MAX_SAMPLES);
  const endMs = Math.min(atMs, range.toMs);
  const samples: Sample[] = [];
  let past = history.getStateAt(range.fromMs);
  let nextMs = Math.floor(range.fromMs / stepMs) * stepMs;
  const sampleUntil = (untilMs: number): void => {
    for (; nextMs < untilMs; nextMs += stepMs) samples.push(getSample(scene, past, nextMs));
  };
  for (const change of history.getChangesBetween(range.fromMs, endMs + MAX_LAG_MS)) {
    if (getEffectiveMs(change) > endMs || (change.type !== "lab" && !("id" in change && change.id === id))) continue;
    sampleUntil(getEffectiveMs(change));
    past = applyChange(past, change);
  }
  sampleUntil(endMs);
  return [...samples, endMs < atMs ? getSample(scene, past, endMs) : getCurrentSample(scene)];
}

/** Groups consecutive samples that have the same key, and drops those without one. A stretch lasts until the next begins. */
export function findStretches(samples: readonly Sample[], getKey: (sample: Sample) => string | undefined): { key: string; samples: Sample[]; fromMs: number; toMs: number }[] {
  const stretches: ReturnType<typeof findStretches> = [];
  let previousKey: string | undefined;
  samples.forEach((sample, index) => {
    const key = getKey(sample);
    if (key !== undefined && key !== previousKey) stretches.push({ key, samples: [], fromMs: sample.atMs, toMs: sample.atMs });
    previousKey = key;
    const stretch = stretches.at(-1);
    if (key === undefined || !stretch) return;
    stretch.samples.push(sample);
    stretch.toMs = (samples[index + 1] ?? sample).atMs;
  });
  return stretches;
}

/** Returns the events in which the mitigator applied or undid a mitigation, up to the playback position. */
export function listActions({ history, state, system: { id }, atMs }: Scene<unknown>): Mark[] {
  const sinceMs = state.goneMs.get(id) ?? 0;
  return history.marks.filter((mark) => (mark.event === "CureApplied" || mark.event === "CureEnded") && mark.of === id && mark.atMs > sinceMs && mark.atMs <= atMs);
}

export const labelAction = ({ event, facts }: Mark): string =>
  event === "CureEnded" ? "undoes a mitigation" : ACTION_LABELS[String(facts?.cure)] ?? "acts";

/** Returns a sentence about the nodes that refuse operations now, if there are any. */
export function describeOverload({ nodes, mode }: Sample): string[] {
  const overloaded = [...nodes.values()].filter((node) => (node.refusedPerSecond ?? 0) >= 1);
  if (!overloaded.length) return [];
  const refused = overloaded.reduce((sum, node) => sum + (node.refusedPerSecond ?? 0), 0);
  const subject = overloaded.length > 1 ? `${overloaded.length} nodes refuse` : `${overloaded[0]?.name} refuses`;
  return [`Overloaded: ${subject} ${formatNumber(refused)} ops/s${mode === "off" ? ", and the mitigator is off" : ""}`];
}
