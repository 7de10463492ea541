/** Positions of members, clients and links. Pure geometry, in units of 1/16 rem. */

import type { Edge, Fault } from "./contract.ts";

export interface Point {
  x: number;
  y: number;
}

export interface Layout {
  members: Point[];
  clients: Point[];
  radius: number;
  height: number;
}

/** From this width on, clients are at the left. On narrower screens they are above the members. */
const MIN_WIDE_WIDTH = 490;

/** Lays out one row for each section of a system. `sections` has each member's section; members without one are in the first row. */
export function layOutRows(sections: readonly (string | undefined)[], width: number): Layout & { titles: [string, Point][] } {
  const names = [...new Set(sections.map((section) => section ?? ""))].sort((a, b) => Number(a !== "") - Number(b !== ""));
  const rowHeight = 104;
  const left = width >= MIN_WIDE_WIDTH ? 90 : 24;
  const longestRow = Math.max(...names.map((name) => sections.filter((section) => (section ?? "") === name).length));
  // Before the page is laid out there is no width yet.
  const step = Math.max(12, Math.min(110, (width - left) / longestRow));
  const counts = new Map<string, number>();
  const members = sections.map((section = "") => {
    const index = counts.get(section) ?? 0;
    counts.set(section, index + 1);
    return { x: left + step * (index + 0.5), y: rowHeight * names.indexOf(section) + 38 };
  });
  const titles = names.map((name, index): [string, Point] =>
    [name, width >= MIN_WIDE_WIDTH ? { x: 8, y: rowHeight * index + 43 } : { x: 4, y: rowHeight * index + 12 }]);
  return { members, clients: [], radius: Math.min(19, step * 0.36), height: rowHeight * names.length, titles };
}

/** Lays out the members on an ellipse. `margin` is the room for half of a label at each side. */
export function layOutRing(members: number, clients: number, width: number, margin = 56): Layout {
  const isWide = width >= MIN_WIDE_WIDTH;
  const radius = Math.max(15, Math.min(32, (members > 2 ? 230 : 260) / Math.max(members, 5)));
  const top = clients && !isWide ? 84 : 0;
  const left = clients && isWide ? 150 : 0;
  // A large ring grows downwards, so that each member's labels have room.
  const minRingHeight = isWide && members <= 5 ? 350 : 410;
  let height = top;
  if (members <= 1) height += 190;
  else if (members <= 3) height += 330;
  else height += Math.max(minRingHeight, members * (isWide ? 64 : 72));
  const radiusX = Math.min(290, (width - left) / 2 - margin);
  const radiusY = (height - top) / 2 - 71;
  const middle = { x: left + (width - left) / 2, y: top + (height - top) / 2 - 14 };
  const ring = Array.from({ length: members }, (_, index) => {
    const angle = (index / members) * 2 * Math.PI - Math.PI / 2;
    return members === 1
      ? middle
      : { x: middle.x + Math.cos(angle) * radiusX, y: middle.y + Math.sin(angle) * radiusY };
  });
  const clientPositions = Array.from({ length: clients }, (_, index) => {
    const fraction = (index + 1) / (clients + 1);
    return isWide ? { x: Math.max(78, middle.x - radiusX - 190), y: height * fraction } : { x: width * fraction, y: 36 };
  });
  return { members: ring, clients: clientPositions, radius, height };
}

/**
 * Lays out a box for each machine, from top to bottom. `sizes` has the number of members in each.
 *
 * A line of one or two members keeps the outline of a ring, so that no link runs through a third member.
 */
export function layOutMachines(sizes: readonly number[], clients: number, width: number): Layout & { boxes: Box[] } {
  const [titleHeight, lineHeight, gap, minStep, radius] = [18, 118, 14, 84, 21];
  const isWide = width >= MIN_WIDE_WIDTH;
  const left = clients && isWide ? 140 : 1;
  // Before the page is laid out there is no width yet.
  const inner = Math.max(minStep, width - left - 1);
  const columns = sizes.length > 3 && inner >= MIN_WIDE_WIDTH && sizes.every((size) => size === 1) ? 2 : 1;
  const perLine = Math.floor(inner / minStep);
  const members: Point[] = [];
  const boxes: Box[] = [];
  let y = clients && !isWide ? 78 : 10;
  for (let first = 0; first < sizes.length; first += columns) {
    const row = sizes.slice(first, first + columns);
    const count = row.reduce((sum, size) => sum + size);
    const isOuter = first === 0 || first + columns >= sizes.length;
    const lines = Math.ceil(count / perLine);
    const inLine = Math.ceil(count / lines);
    for (let index = 0; index < count; index++) {
      let fraction = ((index % inLine) + 0.5) / inLine;
      if (count === 2) fraction = 0.5 + (index ? 1 : -1) * (isOuter ? 0.19 : 0.34);
      else if (count === 1 && !isOuter) fraction = 0.16;
      members.push({ x: left + inner * fraction, y: y + titleHeight + lineHeight * Math.floor(index / inLine) + radius + 26 });
    }
    const [boxWidth, height] = [(inner + gap) / row.length - gap, titleHeight + lineHeight * lines];
    boxes.push(...row.map((_, column) => ({ x: left + column * (boxWidth + gap), y, width: boxWidth, height })));
    y += height + gap;
  }
  const clientPositions = Array.from({ length: clients }, (_, index) => {
    const fraction = (index + 1) / (clients + 1);
    return isWide ? { x: 62, y: y * fraction } : { x: width * fraction, y: 36 };
  });
  return { members, clients: clientPositions, radius, height: y, boxes };
}

/** Returns the point that is `distance` from `a` in the direction of `b`. */
export function moveTowards(a: Point, b: Point, distance: number): Point {
  const length = Math.hypot(b.x - a.x, b.y - a.y) || 1;
  return { x: a.x + ((b.x - a.x) * distance) / length, y: a.y + ((b.y - a.y) * distance) / length };
}

export const makeEdgeKey = (source: string, target: string): string => `${source}>${target}`;

const edgeCache = new WeakMap<Fault, Edge[]>();

/** Returns all edges of a fault. A fault with very many edges sends them as bundles, which this expands. */
export function getEdges(fault: Fault): Edge[] {
  if (!fault.bundles) return fault.edges ?? [];
  const edges = edgeCache.get(fault) ?? fault.bundles.flatMap(({ sources, targets, state }) =>
    sources.flatMap((source) => targets.map((target) => ({ source, target, state }))));
  edgeCache.set(fault, edges);
  return edges;
}

/** Returns the state of each cut or degraded link, by `makeEdgeKey`. `toNode` maps a pod to its node in the drawing. */
export function findImpairedEdges(faults: readonly Fault[], toNode = (name: string): string => name): Map<string, NonNullable<Edge["state"]>> {
  const states = new Map<string, NonNullable<Edge["state"]>>();
  for (const fault of faults) {
    for (const { source, target, state = "cut" } of getEdges(fault)) {
      const edge = makeEdgeKey(toNode(source), toNode(target));
      if (states.get(edge) !== "cut") states.set(edge, state);
    }
  }
  return states;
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

/** Returns the line from `a` to `b`, shortened by `gap` at both ends and moved `aside` to its right. */
export function makeSegment(a: Point, b: Point, gap: number, aside = 0): Segment {
  const [from, to] = [moveTowards(a, b, gap), moveTowards(b, a, gap)];
  const length = Math.hypot(b.x - a.x, b.y - a.y) || 1;
  const [dx, dy] = [(-(b.y - a.y) / length) * aside, ((b.x - a.x) / length) * aside];
  return { x1: from.x + dx, y1: from.y + dy, x2: to.x + dx, y2: to.y + dy };
}

export const getPointAlong = ({ x1, y1, x2, y2 }: Segment, fraction: number): Point => ({ x: x1 + (x2 - x1) * fraction, y: y1 + (y2 - y1) * fraction });

export const intersects = (a: Box, b: Box): boolean =>
  a.x < b.x + b.width && b.x < a.x + a.width && a.y < b.y + b.height && b.y < a.y + a.height;

/** The height of the labels below a member: its name and two more lines. */
export const LABELS_HEIGHT = 52;
/** How far a badge reaches beyond its circle. */
const BADGE_OVERHANG = 8;

/** Returns how wide the labels below the member at `at` may be without reaching a neighbour, its labels or the picture's edge. */
export function getLabelRoom(at: Point, { members, radius }: Layout, width: number): number {
  let room = 2 * Math.min(at.x, width - at.x) - 4;
  for (const other of members) {
    const [dx, dy] = [Math.abs(other.x - at.x), other.y - at.y];
    if (other === at) continue;
    if (Math.abs(dy) < LABELS_HEIGHT) room = Math.min(room, dx - 6);
    else if (dy > 0 && dy < LABELS_HEIGHT + 2 * radius && dx > radius) room = Math.min(room, Math.max(dx, 2 * (dx - radius - BADGE_OVERHANG)) - 6);
  }
  return Math.max(24, room);
}
