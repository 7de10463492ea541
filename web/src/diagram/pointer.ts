/** Finds the message or the step under the pointer. Pure. */

import { BAR_HEIGHT, LANE_HEIGHT, type Layout, type Line } from "./layout.ts";
import { type Filter, isShown, type Message, type Run, type Step } from "./run.ts";

/** How many pixels the pointer may be off. */
const MESSAGE_REACH = 5;
const STEP_REACH = 40;
const ON_THE_BAR = ["role", "started", "crashed", "stopped"];

/** Returns the item with the least distance, if that is below `reach`. */
function findClosest<T>(items: readonly T[], reach: number, getDistance: (item: T) => number): T | undefined {
  let closest: T | undefined;
  let minDistance = reach;
  for (const item of items) {
    const distance = getDistance(item);
    if (distance < minDistance) [closest, minDistance] = [item, distance];
  }
  return closest;
}

function getDistanceToLine([x0, y0, x1, y1]: Line, x: number, y: number): number {
  const [dx, dy] = [x1 - x0, y1 - y0];
  const projected = ((x - x0) * dx + (y - y0) * dy) / (dx * dx + dy * dy || 1);
  const along = Math.max(0, Math.min(1, projected));
  return Math.hypot(x - x0 - along * dx, y - y0 - along * dy);
}

export function findMessageAt(run: Run, layout: Layout, filter: Filter, x: number, y: number): Message | undefined {
  const drawn = run.messages.filter((message) => layout.isInView(message.sent, message.arrived) && isShown(message, filter));
  return findClosest(drawn, MESSAGE_REACH, (message) => getDistanceToLine(layout.getArrow(message), x, y));
}

/** Returns whether a step is drawn on the pointer's side of its lane's bar. The pointer is `below` pixels below the middle. */
function isOnSide(step: Step, below: number): boolean {
  const edge = BAR_HEIGHT / 2 + 1;
  if (step.kind === "commit") return below > edge;
  if (ON_THE_BAR.includes(step.kind)) return Math.abs(below) <= edge;
  return below < -edge && !step.message;
}

/** Returns the nearest step on the lane under the pointer, or the nearer end of the message under it. */
export function findStepAt(run: Run, layout: Layout, filter: Filter, x: number, y: number): Step | undefined {
  const lane = Math.floor((y - layout.top) / LANE_HEIGHT);
  const below = y - layout.y(lane);
  const message = Math.abs(below) > 2 * BAR_HEIGHT ? findMessageAt(run, layout, filter, x, y) : undefined;
  if (message) {
    const ends = run.steps.filter((step) => step.message === message);
    return findClosest(ends, Infinity, (step) => Math.hypot(x - layout.x(step.at), y - layout.y(step.lane)));
  }
  // Steps of one instant lie on each other, so prefer the one that is drawn where the pointer is.
  const onLane = run.steps.filter((step) => step.lane === lane && isShown(step.message, filter));
  return findClosest(onLane, STEP_REACH, (step) => Math.abs(x - layout.x(step.at)) + (isOnSide(step, below) ? 0 : 4));
}
