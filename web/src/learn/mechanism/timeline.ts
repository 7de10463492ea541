/** Leases, pauses and writes on one axis of time. */

import { el, svg } from "../../ui/dom.ts";
import { markIfChanged, findByName } from "./changes.ts";
import type { Lane, Timeline } from "./panels.ts";

/** An instant is drawn this wide, as a share of the axis. */
const MIN_SPAN_SHARE = 0.012;

export function drawTimeline({ seconds, now, lanes }: Timeline, before: Timeline | undefined): HTMLElement {
  const drawLane = ({ name, text, spans = [], tone = "plain" }: Lane): HTMLElement => {
    const changed = !!before && (findByName(before.lanes, name)?.text ?? "") !== (text ?? "");
    return el("li", { class: `is-${tone}` },
      el("p", {}, el("b", {}, name), " ", text && markIfChanged(el("span", {}, text), changed)),
      svg("svg", { viewBox: `0 0 ${seconds} 1`, preserveAspectRatio: "none", "aria-hidden": "true" },
        svg("rect", { class: "past", width: now, height: 1 }),
        ...spans.map(({ start, end }) => svg("rect", { x: start, width: Math.max(end - start, MIN_SPAN_SHARE * seconds), height: 1 }))));
  };
  return el("div", { class: "lanes" },
    el("ul", {}, ...lanes.map(drawLane)),
    el("p", { class: "axis note", "aria-hidden": "true" }, ...[0, seconds / 2, seconds].map((second) => el("span", {}, `${second} s`))));
}
