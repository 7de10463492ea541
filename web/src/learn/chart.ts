/** A series of a run, drawn only as far as the student has watched. */

import { el, svg } from "../ui/dom.ts";
import type { Series, Step } from "./documents.ts";

const [WIDTH, HEIGHT] = [1000, 100];

export const formatValue = (value: number): string => value.toLocaleString("en", { maximumFractionDigits: Math.abs(value) < 10 ? 2 : 0 });

/** Formats a time with enough digits to tell the steps of a run of `spanMs` apart. */
export const formatSeconds = (ms: number, spanMs: number): string => `${(ms / 1000).toFixed(spanMs < 1000 ? 3 : spanMs < 10_000 ? 2 : 1)} s`;

const hasFault = (step: Step): boolean => !!step.cut?.length || step.members.some(({ state = "up" }) => state !== "up");

/** Draws the series up to step `index`, or all of it at the last step or if `whole` is set. `minTop` lets two runs share a scale. */
export function drawChart({ title, points: allPoints }: Series, steps: Step[], index: number, whole: boolean, minTop: number): HTMLElement {
  // A real run's clock starts before its clients do.
  const first = allPoints.findIndex(([ms, value]) => value > 0 || ms >= (steps[0]?.atMs ?? 0));
  const points = allPoints.slice(Math.max(first, 0));
  const times = [...points.map(([ms]) => ms), ...steps.map(({ atMs }) => atMs)];
  const [firstMs, lastMs] = [Math.min(...times), Math.max(...times)];
  const nowMs = steps[index]?.atMs ?? firstMs;
  const untilMs = whole || index === steps.length - 1 ? lastMs : nowMs;
  const highest = Math.max(minTop, ...points.map(([, value]) => value)) || 1;
  const x = (ms: number): number => ((Math.min(ms, untilMs) - firstMs) / (lastMs - firstMs || 1)) * WIDTH;
  const y = (value: number): number => HEIGHT - (value / highest) * (HEIGHT - 4);
  const visible = points.filter(([ms]) => ms <= untilMs);
  // A value lasts until the next one.
  const line = visible.map(([ms, value], position) => `${position ? "V" : `M${x(ms)} `}${y(value)}H${x(points[position + 1]?.[0] ?? ms)}`).join("");
  const bands = steps.slice(0, whole ? undefined : index + 1).flatMap((step, position) =>
    hasFault(step) ? svg("rect", { class: "band", x: x(step.atMs), width: x(steps[position + 1]?.atMs ?? lastMs) - x(step.atMs), height: HEIGHT }) : []);
  const values = visible.map(([, value]) => value);
  const description = visible.length ? `${title}: so far between ${formatValue(Math.min(...values))} and ${formatValue(Math.max(...values))}` : `${title}: nothing yet`;
  return el("figure", { class: "series" },
    el("figcaption", {}, title),
    el("div", { class: "scale", "aria-hidden": "true" }, el("span", {}, formatValue(highest)), el("span", {}, "0")),
    svg("svg", { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", role: "img", "aria-label": description }, ...bands,
      visible.length > 0 && svg("path", { class: "line", d: line }),
      svg("path", { class: "now", d: `M${x(nowMs)} 0V${HEIGHT}` })),
    el("div", { class: "times", "aria-hidden": "true" }, el("span", {}, formatSeconds(firstMs, lastMs)),
      bands.length > 0 && el("span", { class: "during" }, "during a fault"), el("span", {}, formatSeconds(lastMs, lastMs))));
}
