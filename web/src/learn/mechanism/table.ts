/** A table of variables. */

import { el, svg } from "../../ui/dom.ts";
import { hasCellChanged, markIfChanged, findByName } from "./changes.ts";
import type { Cell, Table } from "./panels.ts";

function drawBar(share: number): SVGElement {
  return svg("svg", { class: "share", viewBox: "0 0 1 1", preserveAspectRatio: "none", "aria-hidden": "true" }, svg("rect", { width: share, height: 1 }));
}

function drawCell({ text, detail, tone = "plain", share }: Cell): HTMLElement {
  // A browser would break a name such as node-0 at its hyphen.
  const label = el("span", { class: !text?.includes(" ") && "word" }, text);
  return el("div", { class: `value is-${tone}` }, label, detail && el("small", {}, ` ${detail}`), share !== undefined && drawBar(share));
}

export function drawTable({ title, columns, rows, figure }: Table, before: Table | undefined): HTMLElement {
  const findOldCell = (name: string, index: number): Cell | undefined =>
    before && findByName(before.rows, name)?.cells[before.columns.indexOf(columns[index + 1] as string, 1) - 1];
  return el("table", { "aria-label": title, class: figure && `figure as-${figure}` },
    el("thead", {}, el("tr", {}, ...columns.map((column) => (column ? el("th", { scope: "col" }, column) : el("td"))))),
    el("tbody", {}, ...rows.map(({ name, cells }) => el("tr", {},
      el("th", { scope: "row" }, name),
      ...cells.map((cell, index) => el("td", {}, markIfChanged(drawCell(cell), !!before && hasCellChanged(cell, findOldCell(name, index)))))))));
}
