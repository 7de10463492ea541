/** A hash ring with its keys. */

import { el, svg } from "../../ui/dom.ts";
import { getColourClass, drawRing, getPointOnRing } from "../../ui/ring.ts";
import { markIfChanged } from "./changes.ts";
import type { Ring } from "./panels.ts";

function formatShare({ arcs }: Ring, owner: string): string {
  const share = arcs.filter((arc) => arc.owner === owner).reduce((sum, { start, end }) => sum + end - start, 0);
  return `${Math.round(100 * share)}%`;
}

export function drawHashRing(ring: Ring, before: Ring | undefined): HTMLElement {
  const { title, owners, arcs, keys = [] } = ring;
  const hasMoved = (position: number): boolean => arcs.some(({ start, end, moved }) => moved && start <= position && position < end);
  const moved = keys.filter(hasMoved).length;
  const drawing = drawRing(arcs, owners, [`${moved} of ${keys.length}`, "keys moved"], `${title}: ${moved} of ${keys.length} keys have moved`);
  for (const position of keys) {
    const { x, y } = getPointOnRing(position, 69);
    drawing.append(svg("circle", { class: hasMoved(position) && "moved", cx: x, cy: y, r: 2 }));
  }
  return el("div", { class: "rings" }, drawing, el("ul", { class: "legend" },
    ...owners.map((owner) => markIfChanged(el("li", { class: `sign ${getColourClass(owner, owners)}` }, `${owner}: ${formatShare(ring, owner)}`),
      !!before && formatShare(before, owner) !== formatShare(ring, owner))),
    el("li", {}, "○ a key"), el("li", {}, "● a key that has moved"),
    el("li", { class: "sign sign-line moved" }, "arc has moved")));
}
