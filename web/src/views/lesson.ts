/** The top of a verdict, in the order of the lesson's fields. */

import type { Lesson, Remedy, Tile } from "../model/contract.ts";
import { labCommand } from "../ui/command.ts";
import { el } from "../ui/dom.ts";

/** As many as the report has. */
const TILES = 6;

/** The verdict's word in the lesson's colour: a Pass that shows its damage is amber. */
export const verdictBadge = (verdict: string, lesson?: Lesson): HTMLElement =>
  el("strong", { class: `verdict ${verdict}${lesson?.tone === "shown" ? " shown" : ""}` }, verdict);

const remedy = ({ title, command: line }: Remedy): HTMLElement => el("li", {}, title, labCommand(line));

export function drawLesson({ tone, happened, cause, remarks = [], why, remedies = [], noRemedy }: Lesson, tiles: readonly Tile[] = []): HTMLElement {
  return el("div", { class: `run-lesson is-${tone}` },
    el("p", { class: "happened" }, happened),
    cause && el("p", {}, cause),
    ...remarks.map((text) => el("p", {}, text)),
    why && el("p", { class: "why" }, why),
    (remedies.length > 0 || !!noRemedy) && el("h3", {}, "What prevents it"),
    remedies.length > 0 && el("ul", {}, ...remedies.map(remedy)),
    noRemedy && el("p", {}, noRemedy),
    tiles.length > 0 && el("dl", {}, ...tiles.slice(0, TILES).map(({ label, text, harmed }) =>
      el("div", { class: harmed ? "harmed" : null }, el("dt", {}, label), el("dd", {}, text)))));
}
