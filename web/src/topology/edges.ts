/** What is drawn between members: the links that faults cut or slow, and a picture's arrows. */

import { getPointAlong, makeSegment, intersects, makeEdgeKey } from "../model/geometry.ts";
import type { Box, Point, Segment } from "../model/geometry.ts";
import type { Arrow } from "../systems/picture.ts";
import { svg } from "../ui/dom.ts";
import { drawPill, PILL_HEIGHT, measurePill } from "./member.ts";

export type ImpairedEdges = ReadonlyMap<string, "cut" | "slow">;
type Positions = ReadonlyMap<string, Point>;

/** Where a sign may go, as fractions of its line, in order of preference. */
const SIGN_POSITIONS = [0.5, 0.42, 0.58, 0.34, 0.66, 0.26, 0.74, 0.18, 0.82, 0.1, 0.9];

function drawArrowhead({ x1, y1, x2, y2 }: Segment): SVGPathElement {
  const degrees = (Math.atan2(y2 - y1, x2 - x1) * 180) / Math.PI;
  return svg("path", { class: "head", d: "M-9,-5 L0,0 L-9,5 Z", transform: `translate(${x2},${y2}) rotate(${degrees})` });
}

/** Finds a point on the line where a sign of this size covers nothing in `taken`, and adds the sign's box to `taken`. */
function reserveSpace(line: Segment, width: number, height: number, taken: Box[]): Point | undefined {
  for (const fraction of SIGN_POSITIONS) {
    const at = getPointAlong(line, fraction);
    const box = { x: at.x - width / 2, y: at.y - height / 2, width, height };
    if (taken.some((other) => intersects(box, other))) continue;
    taken.push(box);
    return at;
  }
  return undefined;
}

/** Draws a link that is impaired in both directions as a line, and in one direction as an arrow. `taken` has the labels' boxes. */
export function drawImpairedEdges(edges: ImpairedEdges, positions: Positions, radius: number, taken: Box[]): SVGElement[] {
  const lines: SVGElement[] = [];
  for (const [name, state] of edges) {
    const [source = "", target = ""] = name.split(">");
    const [from, to] = [positions.get(source), positions.get(target)];
    const isMutual = edges.get(makeEdgeKey(target, source)) === state;
    if (!from || !to || (isMutual && source > target)) continue;
    const line = isMutual ? makeSegment(from, to, radius) : makeSegment(from, to, radius + 7, 6);
    const at = reserveSpace(line, 18, 18, taken);
    const sign = state === "cut" ? "M-5,-5 L5,5 M5,-5 L-5,5" : "M-5,-4 H5 M-5,0 H5 M-5,4 H5";
    lines.push(
      svg("g", { class: state }, svg("line", { ...line }), !isMutual && drawArrowhead(line),
        at && svg("g", { transform: `translate(${at.x},${at.y})` }, svg("circle", { r: 9 }), svg("path", { d: sign }))),
    );
  }
  return lines;
}

/** Draws arrows, side by side if they join the same members. A label that would cover another appears only in the tooltip. */
export function drawArrows(arrows: readonly Arrow[], positions: Positions, radius: number, taken: Box[]): SVGElement[] {
  const arrowCounts = new Map<string, number>();
  const lines: SVGElement[] = [];
  const labels: SVGElement[] = [];
  for (const { source, target, tone, label, dashed } of arrows) {
    const [from, to] = [positions.get(source), positions.get(target)];
    if (!from || !to || source === target) continue;
    const earlierArrows = arrowCounts.get(makeEdgeKey(source, target)) ?? 0;
    arrowCounts.set(makeEdgeKey(source, target), earlierArrows + 1);
    const line = makeSegment(from, to, radius + 5, 5 + 8 * earlierArrows);
    lines.push(svg("g", { class: `arrow tone-${tone}${dashed ? " dashed" : ""}` }, svg("line", { ...line }), drawArrowhead(line), label && svg("title", {}, label)));
    const at = label && reserveSpace(line, measurePill(label), PILL_HEIGHT, taken);
    if (at) labels.push(svg("g", { transform: `translate(${at.x},${at.y})` }, drawPill(label, tone)));
  }
  return [...lines, ...labels];
}
