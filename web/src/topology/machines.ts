/** Draws machines: as boxes around their members, or as lines of text. */

import { formatNames } from "../model/faults.ts";
import type { Box } from "../model/geometry.ts";
import { getMachineName } from "../model/machines.ts";
import type { Machine } from "../model/machines.ts";
import { el, svg } from "../ui/dom.ts";
import { measureText, shortenInMiddle } from "../ui/text.ts";
import { drawPill, measurePill, PILL_HEIGHT } from "./member.ts";

const PADDING = 8;
const measureTitle = (text: string): number => measureText(text, 12, 600);

/** Returns a machine's box, its labels, which go above the links, and the room that they take. */
export function drawMachine(machine: Machine, box: Box): { frame: SVGElement; labels: SVGElement; taken: Box[] } {
  const [name, [loss], room] = [getMachineName(machine), machine.losses, box.width - 2 * PADDING];
  const zone = machine.zone ? ` · ${shortenInMiddle(machine.zone, room / 3, measureTitle)}` : "";
  const title = shortenInMiddle(name, room - measureTitle(zone), measureTitle) + zone;
  const titleBox = { x: box.x + PADDING, y: box.y + 8, width: measureTitle(title), height: 16 };
  const pillWidth = loss ? measurePill(loss) : 0;
  const pill = { x: box.x + box.width - PADDING - pillWidth, y: box.y - PILL_HEIGHT / 2, width: pillWidth, height: PILL_HEIGHT };
  const className = loss ? "machine lost" : "machine";
  return {
    frame: svg("rect", { class: className, ...box, rx: 10 }),
    labels: svg("g", { class: className }, svg("title", {}, describeMachine(machine)),
      svg("text", { class: "machine-name", x: titleBox.x, y: titleBox.y + 12 }, title),
      loss && svg("g", { transform: `translate(${pill.x + pillWidth},${box.y})` }, drawPill(loss, "bad", "end"))),
    taken: [titleBox, pill],
  };
}

/** Says which members a machine has, and why it counts as lost. */
export function describeMachine(machine: Machine, maxNames?: number): string {
  const { zone, members, losses } = machine;
  const names = formatNames(members.map(({ name }) => name), undefined, maxNames);
  return `${getMachineName(machine)}${zone ? ` in ${zone}` : ""}, with ${names}${losses.length ? `: ${losses.join("; ")}` : ""}`;
}

/** Returns a list item for each lost machine. */
export const drawLostMachines = (machines: readonly Machine[]): HTMLElement[] =>
  machines.filter(({ losses }) => losses.length).map((machine) => el("li", {}, `Machine ${describeMachine(machine)}`));
