/** Draws each node's load against its capacity over time, below the hot key and the mitigator's mode and actions. */

import { getShortLabels } from "../../model/faults.ts";
import { compareNames, formatNumber, formatTime } from "../../model/format.ts";
import { concernsSystem } from "../../model/machines.ts";
import { getEdges } from "../../model/geometry.ts";
import { getFaultEndMs } from "../../timeline/lanes.ts";
import { drawSentence, el, svg } from "../../ui/dom.ts";
import type { Scene } from "../picture.ts";
import { findStretches, labelAction, listActions, listSamples } from "./model.ts";
import type { Sample } from "./model.ts";

const MODES: Record<string, string> = { off: "off", observe: "observes", act: "on" };
const TICK_STEPS_S = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1800];
const MAX_TICKS = 6;
const MAX_EXPLAINED_ACTIONS = 2;

const drawRow = (kind: string, name: string, plot: (Element | false)[], ...now: (Element | string | false)[]): HTMLElement =>
  el("div", { class: `row ${kind}` }, el("b", {}, name), el("div", { class: "plot" }, ...plot), el("div", {}, ...now));

const formatShare = (share: number): string => `${Math.round(share * 100)} %`;

export function drawLoadChart(scene: Scene<unknown>): HTMLElement[] {
  const { history, range: { fromMs, toMs, zeroMs }, system, atMs } = scene;
  const samples = listSamples(scene);
  const now = samples.at(-1) as Sample;
  const toPercent = (ms: number): number => Math.max(0, Math.min(100, (100 * (ms - fromMs)) / (toMs - fromMs)));
  // A band shows as many parts of its label as fit whole.
  const drawBand = (kind: string, beganMs: number, endedMs: number, ...label: string[]): HTMLElement | false => {
    if (endedMs <= fromMs || beganMs >= toMs) return false;
    const band = el("div", { class: `stretch ${kind}`, title: label.join("") }, ...label.map((part) => el("span", {}, part)));
    band.style.left = `${toPercent(beganMs)}%`;
    band.style.width = `${toPercent(endedMs) - toPercent(beganMs)}%`;
    return band;
  };

  const loads = samples.flatMap((sample) => [...sample.nodes.values()]);
  const top = 1.08 * Math.max(1, ...loads.map((load) => Math.max(load.capacity ?? 0, (load.perSecond ?? 0) + (load.refusedPerSecond ?? 0))));
  const faults = history.listBands().filter((fault) => concernsSystem(fault, system) && (fault.beganMs ?? 0) <= atMs);
  const drawNode = (name: string): HTMLElement => {
    const shapes = findStretches(samples, (sample) => sample.nodes.get(name)?.name).flatMap((stretch) => {
      const trace = (...fields: ("perSecond" | "refusedPerSecond" | "capacity")[]): string => stretch.samples.map((sample) =>
        `${toPercent(sample.atMs).toFixed(2)},${(top - fields.reduce((sum, field) => sum + (sample.nodes.get(name)?.[field] ?? 0), 0)).toFixed(1)}`).join(" ");
      const baseline = `${toPercent(stretch.samples.at(-1)?.atMs ?? 0)},${top} ${toPercent(stretch.fromMs)},${top}`;
      return [
        svg("polygon", { class: "refused", points: `${trace("perSecond", "refusedPerSecond")} ${baseline}` }),
        svg("polygon", { class: "served", points: `${trace("perSecond")} ${baseline}` }),
        !!stretch.samples[0]?.nodes.get(name)?.capacity && svg("polyline", { points: trace("capacity") }),
      ];
    });
    const bands = faults.filter((fault) => fault.members?.includes(name)).map((fault) =>
      drawBand("fault", fault.beganMs ?? 0, Math.min(atMs, getFaultEndMs(fault, atMs)), `${!fault.makes && getEdges(fault).length ? "links " : ""}${getShortLabels(fault).at(-1)}`));
    const plot = [svg("svg", { viewBox: `0 0 100 ${top}`, preserveAspectRatio: "none", "aria-hidden": "true" }, ...shapes), ...bands];
    const load = now.nodes.get(name);
    if (!load) return drawRow("node", name, plot, el("small", {}, "no report"));
    const { perSecond = 0, refusedPerSecond = 0, capacity } = load;
    return drawRow("node", name, plot, `${formatNumber(Math.round(perSecond))}${capacity ? ` of ${formatNumber(capacity)}` : ""} ops/s`,
      refusedPerSecond >= 1 && el("strong", {}, `${formatNumber(Math.round(refusedPerSecond))} refused`));
  };

  const actions = listActions(scene);
  // A label lies between its line and the line before. The last one follows its line, if there is more room.
  const actionBands = actions.map((mark, index) => {
    const previousMs = Math.max(fromMs, actions[index - 1]?.atMs ?? 0);
    if (mark.atMs <= fromMs || mark.atMs > toMs) return false;
    const follows = index === actions.length - 1 && toMs - mark.atMs > mark.atMs - previousMs;
    const label = ["mitigator ", labelAction(mark)];
    return follows ? drawBand("action follows", mark.atMs, toMs, ...label) : drawBand("action", previousMs, mark.atMs, ...label);
  });
  const hotKeyBands = findStretches(samples, (sample) => sample.hotKey?.key).map((stretch) =>
    drawBand("hot", stretch.fromMs, stretch.toMs, stretch.key, `: up to ${formatShare(Math.max(...stretch.samples.map((sample) => sample.hotKey?.share ?? 0)))} of the load`));
  const modeBands = findStretches(samples, (sample) => sample.mode).map((stretch) => drawBand(stretch.key, stretch.fromMs, stretch.toMs, MODES[stretch.key] ?? ""));
  const stepMs = 1000 * (TICK_STEPS_S.find((stepS) => stepS * 1000 * MAX_TICKS >= toMs - fromMs) ?? 3600);
  const ticks = Array.from({ length: MAX_TICKS }, (_, index) => zeroMs + (Math.ceil((fromMs - zeroMs) / stepMs) + index) * stepMs)
    .map((ms) => toPercent(ms) < 92 && drawBand("tick", ms, ms + stepMs, formatTime(ms, zeroMs)));
  const names = [...new Set([...scene.members, ...loads].map(({ name }) => name))].sort(compareNames);
  return [
    el("div", { class: "load-chart", role: "group", "aria-label": "Each node's load over time" },
      drawRow("hot-key", "hot key", hotKeyBands, now.hotKey ? formatShare(now.hotKey.share) : now.knowsKeys ? "none" : "not known"),
      drawRow("mitigator", "mitigator", modeBands, MODES[now.mode ?? ""] ?? ""),
      el("div", { class: "nodes" }, ...names.map(drawNode), drawRow("actions", "", actionBands)),
      drawRow("ticks", "", ticks)),
    el("p", { class: "legend" }, el("b", {}, "Operations per second"), el("span", { class: "sign tone-main" }, "served"),
      el("span", { class: "sign tone-bad" }, "refused"), loads.some((load) => load.capacity) && el("span", { class: "sign sign-dashed tone-plain" }, "the node's capacity")),
    ...actions.slice(-MAX_EXPLAINED_ACTIONS).map((mark) =>
      el("p", { class: "mitigation" }, el("b", {}, `${formatTime(mark.atMs, zeroMs)}, mitigator ${labelAction(mark)}: `), ...drawSentence(String(mark.facts?.description ?? mark.message)))),
  ];
}
