/** Positions of members, clients and links. Pure geometry, in units of 1/16 rem. */

import type { Edge, Fault } from "./contract.ts";

export interface Point {
  x: number;
  y: number;
}

export interface Plan {
  members: Point[];
  clients: Point[];
  radius: number;
  height: number;
}

/** From this width on, clients are at the left side; on narrower screens above. */
const WIDE = 490;

/** Things that a system has side by side, a row for each; members of none go in the first. */
export function rows(parts: readonly (string | undefined)[], width: number): Plan & { titles: [string, Point][] } {
  const names = [...new Set(parts.map((part) => part ?? ""))].sort((a, b) => Number(a !== "") - Number(b !== ""));
  const row = 104;
  const left = width >= WIDE ? 90 : 24;
  const longest = Math.max(...names.map((name) => parts.filter((part) => (part ?? "") === name).length));
  // Before the page is laid out there is no width yet.
  const step = Math.max(12, Math.min(110, (width - left) / longest));
  const seen = new Map<string, number>();
  const members = parts.map((part = "") => {
    const index = seen.get(part) ?? 0;
    seen.set(part, index + 1);
    return { x: left + step * (index + 0.5), y: row * names.indexOf(part) + 38 };
  });
  const titles = names.map((name, index): [string, Point] =>
    [name, width >= WIDE ? { x: 8, y: row * index + 43 } : { x: 4, y: row * index + 12 }]);
  return { members, clients: [], radius: Math.min(19, step * 0.36), height: row * names.length, titles };
}

/** `margin`: the room for half of a label at the sides. */
export function plan(members: number, clients: number, width: number, margin = 56): Plan {
  const wide = width >= WIDE;
  const radius = Math.max(15, Math.min(32, (members > 2 ? 230 : 260) / Math.max(members, 5)));
  const top = clients && !wide ? 84 : 0;
  const left = clients && wide ? 150 : 0;
  // A large ring grows downwards, so that each member's labels have room.
  const height = (members <= 1 ? 190 : members <= 3 ? 330 : Math.max(wide && members <= 5 ? 350 : 410, members * (wide ? 64 : 72))) + top;
  const across = Math.min(290, (width - left) / 2 - margin);
  const down = (height - top) / 2 - 71;
  const middle = { x: left + (width - left) / 2, y: top + (height - top) / 2 - 14 };
  const ring = Array.from({ length: members }, (_, index) => {
    const angle = (index / members) * 2 * Math.PI - Math.PI / 2;
    return members === 1
      ? middle
      : { x: middle.x + Math.cos(angle) * across, y: middle.y + Math.sin(angle) * down };
  });
  const clientPlaces = Array.from({ length: clients }, (_, index) => {
    const part = (index + 1) / (clients + 1);
    return wide ? { x: Math.max(78, middle.x - across - 190), y: height * part } : { x: width * part, y: 36 };
  });
  return { members: ring, clients: clientPlaces, radius, height };
}

/** A point `by` units from `a` on the way to `b`. */
export function towards(a: Point, b: Point, by: number): Point {
  const length = Math.hypot(b.x - a.x, b.y - a.y) || 1;
  return { x: a.x + ((b.x - a.x) * by) / length, y: a.y + ((b.y - a.y) * by) / length };
}

export const way = (source: string, target: string): string => `${source}>${target}`;

const unbundled = new WeakMap<Fault, Edge[]>();

/** All edges of a fault, also of one that has so many that they come in bundles. */
export function edgesOf(fault: Fault): Edge[] {
  if (!fault.bundles) return fault.edges ?? [];
  const edges = unbundled.get(fault) ?? fault.bundles.flatMap(({ sources, targets, state }) =>
    sources.flatMap((source) => targets.map((target) => ({ source, target, state }))));
  unbundled.set(fault, edges);
  return edges;
}

/** Cut or degraded links, by `way`. `drawnAs`: maps a pod to its node in the drawing. */
export function troubled(faults: readonly Fault[], drawnAs = (name: string): string => name): Map<string, NonNullable<Edge["state"]>> {
  const found = new Map<string, NonNullable<Edge["state"]>>();
  for (const fault of faults) {
    for (const { source, target, state = "cut" } of edgesOf(fault)) {
      const edge = way(drawnAs(source), drawnAs(target));
      if (found.get(edge) !== "cut") found.set(edge, state);
    }
  }
  return found;
}

export interface Segment {
  x1: number;
  y1: number;
  x2: number;
  y2: number;
}

export interface Box extends Point {
  width: number;
  height: number;
}

/** The line from `a` to `b`, shortened by `gap` at both ends and moved `aside` to its right. */
export function between(a: Point, b: Point, gap: number, aside = 0): Segment {
  const [from, to] = [towards(a, b, gap), towards(b, a, gap)];
  const length = Math.hypot(b.x - a.x, b.y - a.y) || 1;
  const [dx, dy] = [(-(b.y - a.y) / length) * aside, ((b.x - a.x) / length) * aside];
  return { x1: from.x + dx, y1: from.y + dy, x2: to.x + dx, y2: to.y + dy };
}

export const along = ({ x1, y1, x2, y2 }: Segment, part: number): Point => ({ x: x1 + (x2 - x1) * part, y: y1 + (y2 - y1) * part });

export const overlap = (a: Box, b: Box): boolean =>
  a.x < b.x + b.width && b.x < a.x + a.width && a.y < b.y + b.height && b.y < a.y + a.height;

/** The height of the labels below a member: its name and two more lines. */
export const LABELS = 52;
/** How far a badge reaches beyond its circle. */
const BADGE = 8;

/** How wide the labels below the member at `at` may be without reaching a neighbour, its labels or the picture's edge. */
export function roomAt(at: Point, { members, radius }: Plan, width: number): number {
  let room = 2 * Math.min(at.x, width - at.x) - 4;
  for (const other of members) {
    const [across, down] = [Math.abs(other.x - at.x), other.y - at.y];
    if (other === at) continue;
    if (Math.abs(down) < LABELS) room = Math.min(room, across - 6);
    else if (down > 0 && down < LABELS + 2 * radius && across > radius) room = Math.min(room, Math.max(across, 2 * (across - radius - BADGE)) - 6);
  }
  return Math.max(24, room);
}
