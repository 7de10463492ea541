/** What happened before a chosen step, after it and concurrently, by vector clocks. Pure. */

import type { Side } from "../model/causality.ts";
import type { Run, Step } from "./run.ts";

export interface Order {
  chosen: Step;
  sides: Record<Side, Step[]>;
  /** For each lane: when its last step before the chosen one was, and its first step after it. */
  cone: { past: number; future: number }[];
}

/** `later` knows of `earlier` if it has counted at least as many steps of that member. */
const precedes = (earlier: Step, later: Step): boolean => (earlier.vector[earlier.lane] ?? 0) <= (later.vector[earlier.lane] ?? 0);

export function computeOrder(run: Run, chosen: Step): Order {
  const sides: Order["sides"] = { before: [], concurrent: [], after: [] };
  const cone = run.lanes.map((_, lane) => (lane === chosen.lane ? { past: chosen.at, future: chosen.at } : { past: 0, future: run.end }));
  for (const step of run.steps) {
    const edges = cone[step.lane];
    if (step === chosen || !edges) continue;
    if (precedes(step, chosen)) {
      sides.before.push(step);
      edges.past = Math.max(edges.past, step.at);
    } else if (precedes(chosen, step)) {
      sides.after.push(step);
      edges.future = Math.min(edges.future, step.at);
    } else {
      sides.concurrent.push(step);
    }
  }
  return { chosen, sides, cone };
}

/** Returns the `limit` steps that are nearest to the chosen step, in their own order. Lamport time breaks ties within one instant. */
export function pickNearest(chosen: Step, steps: readonly Step[], limit: number): Step[] {
  const getTimeDistance = (step: Step): number => Math.abs(step.at - chosen.at);
  const getLamportDistance = (step: Step): number => Math.abs(step.lamport - chosen.lamport);
  const kept = new Set([...steps].sort((a, b) => getTimeDistance(a) - getTimeDistance(b) || getLamportDistance(a) - getLamportDistance(b)).slice(0, limit));
  return steps.filter((step) => kept.has(step));
}

/** Returns the time to show around the chosen step. A lane that is cut off may be concurrent for seconds, so near edges set the scale. */
export function getSurroundingRange({ chosen, cone }: Order): [from: number, to: number] {
  const edges = cone.flatMap(({ past, future }) => [past, future]);
  const distances = edges.map((at) => Math.abs(at - chosen.at)).filter((distance) => distance > 0).sort((a, b) => a - b);
  const lowerQuartile = distances[Math.floor((distances.length - 1) / 4)] ?? 0;
  const half = Math.max(1e6, 2 * lowerQuartile);
  return [chosen.at - half, chosen.at + half];
}
