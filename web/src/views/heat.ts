/** A tooltip with the value under the pointer in a report's heat map. */

import { el } from "../ui/dom.ts";
import { formatNumber } from "../model/format.ts";

/** As `faultlab_operator/report/heat.py` writes it. */
interface Heat {
  /** Seconds. */
  start: number;
  width: number;
  /** The height of a row, in the drawing's units. */
  height: number;
  unit: string;
  rows: [name: string, y: number, values: (number | null)[]][];
  left: number;
  right: number;
  from: number;
  to: number;
}

export function addHeatTooltips(charts: NodeListOf<SVGSVGElement>): void {
  if (!charts.length) return;
  const tip = el("div", { class: "tip", hidden: true });
  tip.style.position = "fixed";
  document.body.append(tip);
  for (const chart of charts) {
    const heat = JSON.parse(chart.dataset.heat ?? "") as Heat;
    chart.addEventListener("pointerleave", () => (tip.hidden = true));
    chart.addEventListener("pointermove", (event) => {
      const box = chart.getBoundingClientRect();
      const scale = chart.viewBox.baseVal.width / box.width;
      const [x, y] = [(event.clientX - box.left) * scale, (event.clientY - box.top) * scale];
      const seconds = heat.from + ((x - heat.left) / (heat.right - heat.left)) * (heat.to - heat.from);
      const row = heat.rows.find(([, top]) => y >= top && y < top + heat.height);
      tip.hidden = !row || x < heat.left || x > heat.right;
      if (!row || tip.hidden) return;
      const value = row[2][Math.floor((seconds - heat.start) / heat.width)];
      const label = value === undefined || value === null ? "not known" : `${formatNumber(value)} ${heat.unit}`;
      tip.replaceChildren(el("b", {}, `${seconds.toFixed(2)} s`), el("div", {}, `${row[0]}: ${label}`));
      tip.style.left = `${Math.min(event.clientX + 16, innerWidth - tip.offsetWidth - 8)}px`;
      tip.style.top = `${Math.min(event.clientY + 16, innerHeight - tip.offsetHeight - 8)}px`;
    });
  }
}
