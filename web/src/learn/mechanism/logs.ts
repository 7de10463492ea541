/** Logs side by side, with a column for each index or run of indexes. */

import { el } from "../../ui/dom.ts";
import { hasEntryChanged, markIfChanged, findByName, drawScreenReaderText } from "./changes.ts";
import type { Entry, Log, Logs } from "./panels.ts";

const COLOUR_COUNT = 6;

function drawEntry({ text, term, settled }: Entry): HTMLElement {
  const classes = ["entry", settled && "settled", term !== undefined && `term-${term % COLOUR_COUNT}`];
  return el("div", { class: classes.filter(Boolean).join(" ") },
    term !== undefined && el("small", {}, `t${term} `), text, drawScreenReaderText(settled ? ", solid" : ", dashed"));
}

export function drawLogs({ title, logs }: Logs, before: Logs | undefined): HTMLElement {
  const lastByFirst = new Map(logs.flatMap(({ entries }) => entries.map(({ first, last }) => [first, last] as const)));
  const columns = [...lastByFirst].sort(([a], [b]) => a - b);
  const drawLog = ({ name, entries, position }: Log): HTMLElement => {
    const old = before && findByName(before.logs, name);
    const drawColumn = (first: number): HTMLElement => {
      const entry = entries.find((candidate) => candidate.first === first);
      return el("td", {}, entry && markIfChanged(drawEntry(entry), !!before && hasEntryChanged(entry, old)));
    };
    return el("tr", {},
      el("th", { scope: "row" }, name, position && markIfChanged(el("small", {}, ` ${position}`), !!before && old?.position !== position)),
      ...(entries.length ? columns.map(([first]) => drawColumn(first)) : [el("td", { class: "note", colspan: columns.length || 1 }, "empty")]));
  };
  return el("table", { class: "logs", "aria-label": title },
    el("thead", {}, el("tr", {}, el("td"), ...columns.map(([first, last]) => el("th", { scope: "col" }, first === last ? `${first}` : `${first}–${last}`)))),
    el("tbody", {}, ...logs.map(drawLog)));
}
