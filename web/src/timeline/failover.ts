/** The chart at the top of Locust's Faults tab: operations second by second, below labels for the faults and new leaders. */

import { Chart } from "./charts.ts";
import type { Band } from "./charts.ts";
import { chooseRange, computeOffered, groupLoads, listLabels, SECOND_MS } from "../model/failover.ts";
import type { Label } from "../model/failover.ts";
import { formatTime } from "../model/format.ts";
import type { History } from "../model/history.ts";
import { groupByMachine } from "../model/machines.ts";
import { findActiveFaults } from "../model/state.ts";
import { drawLostMachines } from "../topology/machines.ts";
import { onColourSchemeChange } from "../ui/colours.ts";
import { el, getRemPx, renderIfChanged, setText } from "../ui/dom.ts";

const LOCK_COLOURS = ["accent", "candidate", "ok", "info", "ink"] as const;
const SCHEDULE_LINES = [
  { colour: "candidate", thickness: 2, text: "missed: no user was free" },
  { colour: "ink", thickness: -1.5, text: "offered" },
] as const;
/** Labels beyond these rows keep their line, and have their text as a tooltip. */
const MAX_ROWS = 6;
const ROW_REM = 1.5;
const MAX_LABELS = 60;

export class FailoverChart {
  readonly #heading = el("h2");
  readonly #legend = el("p", { class: "legend" });
  readonly #labels = el("ol", { "aria-label": "Faults and new leaders" });
  readonly #lostMachines = el("ul", { class: "faults lost-machines" });
  readonly #plot = el("div");
  readonly root = el("section", { class: "card failover" }, el("header", {}, this.#heading, this.#legend), this.#lostMachines, el("div", {}, this.#labels, this.#plot));
  #chart: Chart | undefined;

  constructor(private readonly history: History) {
    onColourSchemeChange(() => this.#chart?.invalidate());
  }

  /** Draws the whole seconds of a load that has operations from `firstMs` to `endMs`. */
  draw(firstMs: number, endMs: number): void {
    const { history } = this;
    const [system] = history.systems.values();
    const groups = groupLoads(system);
    setText(this.#heading, `Operations per second${system ? ` on ${system.kind} ${system.name}` : ""}`);
    const lost = drawLostMachines(groupByMachine(system?.members ?? [], findActiveFaults(history.latest)));
    renderIfChanged(this.#lostMachines, lost.map((item) => item.textContent).join(), () => lost);
    const [fromMs, toMs] = chooseRange(history, firstMs, endMs);
    const [firstSecond, lastSecond] = [Math.ceil(fromMs / SECOND_MS), Math.floor(endMs / SECOND_MS) - 1];
    const rates = [...groups.values()].map((loads) => history.computeRates(firstSecond * SECOND_MS, lastSecond * SECOND_MS, SECOND_MS, loads));
    const lines = rates.flatMap(({ ok, fail, info }) => [ok, fail.map((failed, point) => (failed === null ? null : failed + (info[point] ?? 0)))]);
    const offered = computeOffered(history, rates[0]?.at ?? []);
    const hasRate = offered.some((rate) => rate !== null);
    const schedule = hasRate ? [rates[0]?.missed ?? [], offered] : [];
    renderIfChanged(this.#plot, [...groups.keys(), hasRate].join(), () => [this.#createChart([...groups.keys()], hasRate)]);
    const labels = listLabels(history, system, fromMs, endMs).slice(-MAX_LABELS);
    const bands = labels.flatMap((label): Band[] => (label.toMs === undefined ? [] : [[label.fromMs, label.toMs]]));
    const [remPx, width] = [getRemPx(), this.#plot.clientWidth];
    const frame = { width, height: Math.round(remPx * 18), gutter: Math.round(remPx * 3.5), size: Math.round(remPx * 0.85) };
    this.#chart?.draw([rates[0]?.at.map((ms) => ms + SECOND_MS / 2) ?? [], ...lines, ...schedule], fromMs, toMs, bands, frame);
    this.#drawLabels(labels, (ms) => frame.gutter + (Math.max(0, ms - fromMs) * (width - frame.gutter)) / (toMs - fromMs), width, remPx);
  }

  /** Creates the chart and its legend, with a line of successes and a line of failures for each name, and those of a constant rate. Returns the chart's element. */
  #createChart(names: readonly string[], hasRate: boolean): HTMLElement {
    const outcomes = names.flatMap((name, index) => {
      const colour = name ? LOCK_COLOURS[index % LOCK_COLOURS.length] : undefined;
      return [
        { colour: colour ?? "ok", thickness: 3, text: `${name} successful` },
        { colour: colour ?? "fail", thickness: -2, text: `${name} failed or timed out` },
      ] as const;
    });
    const lines = [...outcomes, ...(hasRate ? SCHEDULE_LINES : [])];
    this.#legend.replaceChildren(...lines.map(({ colour, thickness, text }) => {
      const key = el("span", { class: thickness < 0 ? "key dashed" : "key" }, text.trim());
      key.style.setProperty("--tone", `var(--${colour})`);
      return key;
    }));
    this.#chart = new Chart(lines.map(({ colour, thickness }) => [colour, thickness]), true, (ms) => formatTime(ms, 0));
    return this.#chart.root;
  }

  /** Puts each label into the first rows that have room for it. Its line runs from there down through the chart. */
  #drawLabels(labels: readonly Label[], toX: (ms: number) => number, width: number, remPx: number): void {
    const rowEnds = [0, 0];
    this.#labels.replaceChildren();
    for (const { kind, text, detail = text, fromMs, toMs = fromMs } of labels) {
      const caption = el("span", {}, text);
      caption.style.maxWidth = `${width}px`;
      const item = this.#labels.appendChild(el("li", { class: kind, title: detail }, caption));
      const x = toX(fromMs);
      const left = Math.max(0, Math.min(x, width - caption.offsetWidth));
      // A label that is wider than the chart wraps.
      const rowCount = Math.ceil(caption.offsetHeight / (ROW_REM * remPx));
      let row = 0;
      while (rowEnds.slice(row, row + rowCount).some((end) => end > left)) row++;
      Object.assign(item.style, { left: `${x}px`, width: `${toX(toMs) - x}px`, top: `${Math.min(row, MAX_ROWS) * ROW_REM}rem` });
      caption.style.left = `${left - x}px`;
      const end = Math.max(left + caption.offsetWidth + remPx / 4, toX(toMs));
      if (row < MAX_ROWS) rowEnds.splice(row, rowCount, ...Array<number>(rowCount).fill(end));
      else caption.remove();
    }
    this.#labels.style.height = `${rowEnds.length * ROW_REM}rem`;
  }
}
