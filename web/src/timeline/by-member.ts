/** A load's operations by member: a lane for each, all to one scale, on the time axis of the timeline above. */

import { getColours } from "../ui/colours.ts";
import { TICK_MS } from "../model/contract.ts";
import { el, getRemPx, setAttribute } from "../ui/dom.ts";
import type { History, Rates } from "../model/history.ts";
import { getFaultEndMs } from "./lanes.ts";
import type { Player } from "../model/player.ts";
import { getGutterWidth, TICK_DELAY_MS } from "./timeline.ts";
import { formatNumber } from "../model/format.ts";
import { groupByWorkload, MAX_DRAWN_PODS } from "../model/workloads.ts";

const MAX_POINTS = 350;
/** The rate beside a name is measured over this much time before the cursor. */
const RATE_WINDOW_MS = 1000;

export class OperationsByMember {
  readonly #canvas = el("canvas", { role: "img" });
  readonly #box = el("div", { class: "axis" }, this.#canvas);
  readonly root = el(
    "section", { class: "card", "aria-label": "Operations by member" },
    el("header", {}, el("h2", {}, "Operations by member"),
      el("p", { class: "legend" }, ...[["ok", "done"], ["fail", "failed"], ["info", "unknown"]].map(
        ([kind, text = ""]) => el("span", { class: `key ${kind}` }, text)))),
    this.#box,
  );

  constructor(private readonly history: History, private readonly player: Player, private readonly load: string) {}

  /** Returns the members of each lane, by the lane's name. A lane has one member or, in a large system, a workload's members. */
  #groupIntoLanes(names: readonly string[]): Map<string, string[]> {
    const workloadByPod = new Map([...this.history.pods.values()].flatMap((pods) => [...pods]));
    if (names.length <= MAX_DRAWN_PODS || !workloadByPod.size) return new Map(names.map((name) => [name, [name]]));
    const groups = groupByWorkload(names.map((name) => ({ name, workload: workloadByPod.get(name) })));
    return new Map([...groups].map(([workload, group]) => [workload, group.map((pod) => pod.name)]));
  }

  draw(names: readonly string[], endMs: number): void {
    const lanes = this.#groupIntoLanes(names);
    const members = [...lanes.keys()];
    const getLoadIds = (lane = ""): string[] => (lanes.get(lane) ?? []).map((name) => `${this.load} ${name}`);
    const width = this.#box.clientWidth;
    this.root.hidden = !members.length;
    if (!width || !members.length) return;
    const { history, player } = this;
    const colours = getColours();
    const remPx = getRemPx();
    const gutter = getGutterWidth(width, remPx);
    const rowHeight = Math.round(remPx * 2.6);
    const fontSize = Math.round(remPx * 0.77);
    const height = rowHeight * members.length;
    const ratio = devicePixelRatio;
    if (this.#canvas.width !== Math.round(width * ratio) || this.#canvas.height !== Math.round(height * ratio)) {
      this.#canvas.width = Math.round(width * ratio);
      this.#canvas.height = Math.round(height * ratio);
      this.#canvas.style.height = `${height}px`;
    }
    const context = this.#canvas.getContext("2d") as CanvasRenderingContext2D;
    context.setTransform(ratio, 0, 0, ratio, 0, 0);
    context.clearRect(0, 0, width, height);
    const x = (ms: number): number => gutter + ((ms - player.fromMs) * (width - gutter)) / player.widthMs;

    context.fillStyle = colours.band;
    for (const fault of history.listBands()) {
      const [left, right] = [Math.max(gutter, x(fault.beganMs ?? 0)), Math.min(width, x(getFaultEndMs(fault, endMs)))];
      if (right > left) context.fillRect(left, 0, right - left, height);
    }

    const step = TICK_MS * Math.max(1, Math.ceil(player.widthMs / TICK_MS / MAX_POINTS));
    const until = Math.min(endMs - TICK_DELAY_MS, player.fromMs + player.widthMs);
    const rates = members.map((name): Rates =>
      history.computeRates(Math.max(player.fromMs, history.firstMs), until, step, getLoadIds(name)));
    const maxRate = Math.max(1, ...rates.flatMap(({ ok, fail, info }) => ok.map((okRate, point) => (okRate ?? 0) + (fail[point] ?? 0) + (info[point] ?? 0))));
    const labels: string[] = [];
    rates.forEach((rate, index) => {
      const baseline = rowHeight * (index + 1) - 3;
      const toHeight = (value: number): number => (value * (rowHeight - 8)) / maxRate;
      context.fillStyle = colours.line;
      context.fillRect(gutter, baseline, width - gutter, 1);
      rate.at.slice(0, -1).forEach((ms, point) => {
        const left = Math.max(gutter, x(ms));
        const barWidth = Math.min(width, x(ms + step)) - left;
        if (barWidth <= 0) return;
        let y = baseline;
        for (const name of ["ok", "fail", "info"] as const) {
          const barHeight = toHeight(rate[name][point] ?? 0);
          if (!barHeight) continue;
          // Rare errors must be visible too.
          const drawnHeight = name === "ok" ? barHeight : Math.max(barHeight, 2);
          context.fillStyle = colours[name];
          context.fillRect(left, y - drawnHeight, barWidth + 0.5, drawnHeight);
          y -= drawnHeight;
        }
      });
      const at = Math.min(player.atMs, endMs) - TICK_DELAY_MS;
      const last = history.computeRates(at - RATE_WINDOW_MS, at - 1, RATE_WINDOW_MS, getLoadIds(members[index]));
      const currentRate = (last.ok[0] ?? 0) + (last.fail[0] ?? 0) + (last.info[0] ?? 0);
      const name = members[index] as string;
      labels.push(`${name} ${formatNumber(currentRate)} a second`);
      context.textAlign = "right";
      context.textBaseline = "alphabetic";
      context.font = `${fontSize}px ${colours.font}`;
      context.fillStyle = colours.soft;
      context.fillText(name, gutter - fontSize * 0.7, baseline - fontSize * 1.35, gutter - fontSize);
      context.font = `600 ${fontSize}px ${colours.font}`;
      context.fillStyle = colours.ink;
      context.fillText(`${formatNumber(currentRate)}/s`, gutter - fontSize * 0.7, baseline - fontSize * 0.2, gutter - fontSize);
    });
    setAttribute(this.#canvas, "aria-label", labels.join(", "));
  }
}
