/** A hash ring, as the lab's page and the lessons draw it. Its styles are in `systems/sharding.css`. */

import { svg } from "./dom.ts";

const COLOUR_COUNT = 8;

/** `start` and `end` are fractions of the ring, clockwise from the top. */
export interface Arc {
  start: number;
  end: number;
  owner: string;
  /** Whether the arc had another owner before. */
  moved?: boolean;
}

/** Returns the CSS class that colours an owner. */
export const getColourClass = (owner: string, owners: readonly string[]): string => `node-${owners.indexOf(owner) % COLOUR_COUNT}`;

export function getPointOnRing(position: number, radius: number): { x: string; y: string } {
  // Slightly less than a full circle, because an arc whose two ends are the same point is not drawn.
  const angle = 2 * Math.PI * position * 0.99999;
  return { x: (radius * Math.sin(angle)).toFixed(3), y: (-radius * Math.cos(angle)).toFixed(3) };
}

function drawArc({ start, end }: Arc, radius: number, classes: string): SVGElement {
  const [from, to] = [getPointOnRing(start, radius), getPointOnRing(end, radius)];
  return svg("path", { class: classes, d: `M${from.x},${from.y} A${radius},${radius} 0 ${Number(end - start > 0.5)} 1 ${to.x},${to.y}` });
}

/** Draws the owners' arcs, an inner mark along each arc that has moved, and `middle`: a number and its caption. */
export function drawRing(arcs: readonly Arc[], owners: readonly string[], middle: [string, string], label: string): SVGElement {
  return svg("svg", { viewBox: "-80 -80 160 160", role: "img", "aria-label": label },
    ...arcs.map((arc) => drawArc(arc, 69, getColourClass(arc.owner, owners))),
    ...arcs.filter(({ moved }) => moved).map((arc) => drawArc(arc, 54, "moved")),
    svg("text", { class: "share", y: 2 }, middle[0]), svg("text", { y: 20 }, middle[1]));
}
