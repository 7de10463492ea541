/** Draws the summary at the top of a verdict, in the order of its fields. */

import type { Summary, Remedy, Tile } from "../model/contract.ts";
import { drawLabCommand } from "../ui/command.ts";
import { el } from "../ui/dom.ts";

/** The same limit as in the report. */
const MAX_TILES = 6;

/** Draws the verdict in the colour of the summary's tone. A Pass that demonstrates an anomaly is amber. */
export const drawVerdictBadge = (verdict: string, summary?: Summary): HTMLElement =>
  el("strong", { class: `verdict ${verdict}${summary?.tone === "shown" ? " shown" : ""}` }, verdict);

const drawRemedy = ({ title, command: line }: Remedy): HTMLElement => el("li", {}, title, drawLabCommand(line));

export function drawSummary({ tone, happened, cause, remarks = [], why, remedies = [], noRemedy }: Summary, tiles: readonly Tile[] = [], runWith?: string): HTMLElement {
  return el("div", { class: `run-lesson is-${tone}` },
    el("p", { class: "happened" }, happened),
    runWith && el("p", {}, runWith),
    cause && el("p", {}, cause),
    ...remarks.map((text) => el("p", {}, text)),
    why && el("p", { class: "why" }, why),
    (remedies.length > 0 || !!noRemedy) && el("h3", {}, "What prevents it"),
    remedies.length > 0 && el("ul", {}, ...remedies.map(drawRemedy)),
    noRemedy && el("p", {}, noRemedy),
    tiles.length > 0 && el("dl", {}, ...tiles.slice(0, MAX_TILES).map(({ label, text, harmed }) =>
      el("div", { class: harmed ? "harmed" : null }, el("dt", {}, label), el("dd", {}, text)))));
}
