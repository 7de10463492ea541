/** The timeline: lanes, charts and their controls (drag, wheel, click, slider, keys). */

import { Chart, getLatencyData, getThroughputData } from "./charts.ts";
import type { Band } from "./charts.ts";
import { onColourSchemeChange } from "../ui/colours.ts";
import { TICK_MS } from "../model/contract.ts";
import type { Fault, System } from "../model/contract.ts";
import { describeFault, getShortLabels } from "../model/faults.ts";
import { el, getRemPx, setText, setAttribute, renderIfChanged } from "../ui/dom.ts";
import { measureText } from "../ui/text.ts";
import { getFreshStartMs } from "../model/event-log.ts";
import { makeLaneKey, getWorkloadLane } from "../model/history.ts";
import type { History, Span } from "../model/history.ts";
import { isLarge } from "../model/workloads.ts";
import { drawLanes, getFaultEndMs, computeHeight, chooseLanes } from "./lanes.ts";
import type { Lane, Rows } from "./lanes.ts";
import { prefixNamespace, spansNamespaces } from "../model/namespaces.ts";
import { findParents } from "../model/nesting.ts";
import type { Player } from "../model/player.ts";
import { findCurrentRun, hasTerms, describeLeadership } from "../model/state.ts";
import { formatNumber, formatTime } from "../model/format.ts";

const SPEEDS = [0.1, 0.25, 0.5, 1, 2, 5, 10];
/** More points than this cannot be told apart. */
const MAX_POINTS = 700;
const ZOOM_FACTOR = 1.6;
/** The live charts end this long before the present, because the newest ticks have not arrived yet. */
export const TICK_DELAY_MS = 750;
/** The lab waits this much longer for a load's counts before it sends a tick without them. */
const MAX_TICK_LAG_MS = 1500;
/** A pointer that moves fewer pixels than this clicks rather than drags. */
const CLICK_PX = 5;

/** Returns the width of the column of names, after which the time axis begins. */
export const getGutterWidth = (width: number, remPx: number): number => Math.round(remPx * (width < remPx * 40 ? 4.2 : 6));

export class Timeline {
  readonly root: HTMLElement;
  /** The heading, the slider and the buttons. */
  readonly controls: HTMLElement;
  /** The id of the system to show, or undefined for all systems. */
  #selectedSystem: string | undefined;
  readonly #systemSelect = el("select", { "aria-label": "Systems on the timeline", hidden: true });
  readonly #canvas = el("canvas", { role: "img", "aria-label": "Roles of the members over time" });
  readonly #rates: Chart;
  readonly #latency: Chart;
  readonly #axis: HTMLElement;
  readonly #cursor = el("div", { class: "cursor" });
  readonly #hover = el("div", { class: "hover", hidden: true });
  readonly #tip = el("div", { class: "tip", hidden: true });
  readonly #slider = el("input", { type: "range", "aria-label": "Moment that is shown", step: TICK_MS });
  readonly #play = el("button", { type: "button", class: "play" }, "Pause");
  readonly #live = el("button", { type: "button" }, "Live");
  readonly #pointers = new Map<number, number>();
  readonly #heading = el("h2", {}, "Timeline");
  /** The throughput chart's y axis reaches at least this many operations per second. */
  minAxisTop = 1;
  /** Whether another drawing shares the time axis, so that long names must not move it. */
  fixedGutter = false;
  #gutter = 90;
  #draggedPx = 0;

  constructor(private readonly history: History, private readonly player: Player) {
    const formatTick = (ms: number): string => formatTime(ms, this.getZeroMs(), player.widthMs < 8000 ? 1 : 0);
    this.#rates = new Chart([["ok", 2], ["fail", 2], ["info", -2]], false, formatTick);
    this.#latency = new Chart([["accent", 2], ["candidate", -2]], true, formatTick, true);
    const drawKey = (kind: string, text: string): HTMLElement => el("span", { class: `key ${kind}` }, text);
    const drawButton = (text: string, label: string, onClick: () => void): HTMLElement =>
      el("button", { type: "button", "aria-label": label, title: label, click: onClick }, text);
    this.#play.addEventListener("click", () => player.toggle(this.getFirstMs(), this.getEndMs()));
    this.#live.addEventListener("click", () => player.follow());
    this.#live.hidden = !player.live;
    this.#slider.addEventListener("input", () => player.seek(Number(this.#slider.value)));
    this.#systemSelect.addEventListener("change", () => (this.#selectedSystem = this.#systemSelect.value || undefined));
    const speed = el("select", { "aria-label": "Speed" }, ...SPEEDS.map((factor) => el("option", { value: factor }, `${factor} ×`)));
    speed.value = "1";
    speed.addEventListener("change", () => (player.speed = Number(speed.value)));
    const getMiddleMs = (): number => player.fromMs + player.widthMs / 2;
    this.#axis = el(
      "div", { class: "axis" }, this.#canvas,
      el("p", { class: "legend" }, el("b", {}, "Operations per second"), drawKey("ok", "done"), drawKey("fail", "failed"),
        drawKey("info", "unknown")),
      this.#rates.root,
      el("p", { class: "legend" }, el("b", {}, "Latency in ms"), drawKey("p50", "median"), drawKey("p99", "99th percentile"),
        el("span", {}, "from when a request was due to be sent")),
      this.#latency.root, this.#cursor, this.#hover, this.#tip,
    );
    this.controls = el("header", {}, this.#heading, this.#slider,
      el("div", { class: "tools" }, this.#systemSelect, this.#play, this.#live, speed,
        drawButton("−", "Show more time", () => player.zoom(ZOOM_FACTOR, this.#getZoomAnchorMs(getMiddleMs()), this.#getMaxWidthMs())),
        drawButton("+", "Show less time", () => player.zoom(1 / ZOOM_FACTOR, this.#getZoomAnchorMs(getMiddleMs()), this.#getMaxWidthMs())),
        drawButton("All", "Show all time", () => void this.loadOlder().then(() => player.fit(this.getFirstMs(), this.getEndMs())))));
    this.root = el("section", { class: "card timeline", "aria-label": "Timeline" }, this.controls, this.#axis);
    this.#addListeners();
    onColourSchemeChange(() => [this.#rates, this.#latency].forEach((chart) => chart.invalidate()));
  }

  setTitle(text: string): void {
    setText(this.#heading, text);
    setAttribute(this.root, "aria-label", text);
  }

  /** Returns the highest rate of successful operations per second. */
  getPeakRate(): number {
    const { firstMs, lastMs } = this.history;
    const [, ...series] = getThroughputData(this.history.computeRates(firstMs, lastMs, TICK_MS, this.#getLoadIds()));
    return series.flat().reduce<number>((peak, rate) => Math.max(peak, rate ?? 0), 0);
  }

  getFirstMs = (): number => this.history.firstMs;

  /** Loads the history from before `getFirstMs`, if there is any. */
  loadOlder = (): Promise<void> => Promise.resolve();

  /** Returns the newest time. On the live page it advances even without events. */
  getEndMs = (): number => this.history.lastMs;

  /** Returns the origin of displayed times, or 0 to display the time of day. */
  getZeroMs = (): number => (this.player.live ? 0 : this.history.firstMs);

  draw(): void {
    const { history, player } = this;
    const width = this.#axis.clientWidth;
    if (!width || !history.firstMs) return;
    const remPx = getRemPx();
    const fontSize = Math.round(remPx * 0.75);
    const [fromMs, toMs] = [player.fromMs, player.fromMs + player.widthMs];
    const endMs = Math.min(this.getEndMs() - (player.live ? TICK_DELAY_MS : 0), toMs);
    // An earlier run shows only when the user goes back in time. Live, it would be mistaken for the current run.
    const sinceMs = player.following ? getFreshStartMs(history.latest) : 0;
    const rows = this.#buildRows(fromMs, toMs, this.getEndMs(), sinceMs);
    const longestName = Math.max(0, ...rows.lanes.map((lane) => measureText(lane.name, remPx * 0.8))) + remPx;
    this.#gutter = Math.round(Math.max(getGutterWidth(width, remPx), this.fixedGutter ? 0 : Math.min(longestName, width * 0.36)));
    const dimensions = { width, gutter: this.#gutter, row: Math.round(remPx * 1.4) };
    const height = computeHeight(rows, dimensions);
    const ratio = devicePixelRatio;
    if (this.#canvas.width !== Math.round(width * ratio) || this.#canvas.height !== Math.round(height * ratio)) {
      this.#canvas.width = Math.round(width * ratio);
      this.#canvas.height = Math.round(height * ratio);
      this.#canvas.style.height = `${height}px`;
    }
    const context = this.#canvas.getContext("2d") as CanvasRenderingContext2D;
    context.setTransform(ratio, 0, 0, ratio, 0, 0);
    context.clearRect(0, 0, width, height);
    drawLanes(context, rows, dimensions);

    const step = TICK_MS * Math.max(1, Math.ceil(player.widthMs / TICK_MS / MAX_POINTS));
    const loads = this.#getLoadIds();
    // Ticks that are merely late would look like an outage.
    const lastTickMs = Math.max(0, ...loads.map((id) => history.latest.slices.get(id)?.atMs ?? 0));
    const untilMs = player.live && endMs - lastTickMs < MAX_TICK_LAG_MS ? Math.min(endMs, lastTickMs) : endMs;
    const rates = history.computeRates(Math.max(fromMs, history.firstMs, Math.min(sinceMs, untilMs)), untilMs, step, loads);
    // The last point is still incomplete.
    for (const column of Object.values(rates)) column.pop();
    const bands = rows.faults.map((fault): Band => [fault.beganMs ?? 0, getFaultEndMs(fault, this.getEndMs())]);
    const frame = { width, gutter: this.#gutter, size: fontSize };
    for (const chart of [this.#rates, this.#latency]) chart.setOrigin(this.getZeroMs());
    this.#rates.minAxisTop = this.minAxisTop;
    this.#rates.draw(getThroughputData(rates), fromMs, toMs, bands, { ...frame, height: Math.round(remPx * 6) });
    this.#latency.draw(getLatencyData(rates), fromMs, toMs, bands, { ...frame, height: Math.round(remPx * 7) });
    this.#updateControls();
  }

  #updateControls(): void {
    const { player } = this;
    const at = this.#toX(player.atMs);
    this.#cursor.hidden = at < this.#gutter || at > this.#axis.clientWidth;
    this.#cursor.style.transform = `translateX(${at}px)`;
    setAttribute(this.#slider, "min", Math.floor(this.getFirstMs()));
    setAttribute(this.#slider, "max", Math.ceil(this.getEndMs()));
    this.#slider.value = String(player.atMs);
    setAttribute(this.#slider, "aria-valuetext", formatTime(player.atMs, this.getZeroMs()));
    const isPlaying = player.playing;
    renderIfChanged(this.#play, String(isPlaying), () => [isPlaying ? "Pause" : "Play"]);
    setAttribute(this.#live, "aria-pressed", String(player.following));
  }

  #buildRows(fromMs: number, toMs: number, endMs: number, sinceMs: number): Rows {
    const { history } = this;
    const firstMs = Math.max(fromMs, sinceMs);
    // A deleted system stays on the timeline for the time in which it existed.
    const all = [...history.systems.values()].filter(({ id }) => history.latest.systems.has(id) || this.#isVisible(id, firstMs, toMs));
    this.#updateSystemSelect(all);
    const systems = all.filter((system) => !this.#selectedSystem || system.id === this.#selectedSystem);
    // The elections behind a lock have lanes only if their system is chosen.
    const nested = findParents(systems);
    const lanes = systems.filter(({ id }) => !nested.has(id)).flatMap((system) => this.#buildLanes(system, sinceMs, firstMs, toMs));
    const ids = new Set(systems.map((system) => system.id));
    return {
      fromMs, toMs, endMs, lanes, labels: (fault) => [this.#describeFault(fault), ...getShortLabels(fault, history.systems.get(fault.system ?? ""))],
      phases: findCurrentRun(history.latest)?.phases ?? [],
      faults: history.listBands().filter((fault) => (fault.endedMs ?? Infinity) >= sinceMs && (!this.#selectedSystem || !fault.system || !!fault.nodes || ids.has(fault.system))),
      marks: history.marks.filter((mark) => mark.atMs >= firstMs && mark.atMs <= toMs
        && (!this.#selectedSystem || !history.systems.has(mark.of ?? "") || mark.of === this.#selectedSystem)),
    };
  }

  /** Returns a lane for each member or, in a system with locks, a lane for each lock and another for its overlaps. */
  #buildLanes(system: System, sinceMs: number, fromMs: number, toMs: number): Lane[] {
    const { history } = this;
    const prefix = this.#showsNamespaces ? `${system.namespace}/` : "";
    const isRecent = (stretch: { toMs?: number }): boolean => (stretch.toMs ?? Infinity) >= sinceMs;
    const makeLane = (name: string, key: string): Lane =>
      ({ name: prefix + name, system: system.id, member: key, spans: history.lanes.get(makeLaneKey(system.id, key))?.filter(isRecent) ?? [] });
    const locks = history.locks.get(system.id);
    const leads = system.drawing?.titles?.leads;
    const pods = history.pods.get(system.id);
    if (pods) {
      const podLanes = [...pods].map(([name, workload]) => ({ ...makeLane(name, name), leads, workload })).filter((lane) => lane.spans.length);
      return chooseLanes(podLanes, isLarge(system.members), (workload) => makeLane(workload, getWorkloadLane(workload)));
    }
    if (!locks) return (system.members ?? []).map(({ name }) => ({ ...makeLane(name, name), leads }));
    return [...Map.groupBy(system.members ?? [], (member) => member.part)].flatMap(([lock, members]) => {
      if (lock === undefined) return [];
      const overlaps = history.overlaps.filter((overlap) => overlap.system === system.id && overlap.lock === lock && isRecent(overlap));
      const spans = locks.getTenures(lock, fromMs, toMs).map(({ member, count, fromMs: beganMs, untilMs = beganMs }): Span =>
        ({ fromMs: beganMs, toMs: untilMs, reachable: true, leads: false, holder: count ? "" : (members.find(({ name }) => name === member)?.place ?? "") }));
      const lockLane = { ...makeLane(lock, `lock ${lock}`), spans };
      return overlaps.length ? [lockLane, { ...lockLane, name: "two holders", spans: [], overlaps }] : [lockLane];
    });
  }

  get #showsNamespaces(): boolean {
    return spansNamespaces(this.history.systems.values());
  }

  #describeFault(fault: Fault): string {
    return prefixNamespace(describeFault(fault, this.history.systems.get(fault.system ?? "")), fault.system ?? fault.id, this.#showsNamespaces);
  }

  #isVisible(system: string, fromMs: number, toMs: number): boolean {
    for (const [key, spans] of this.history.lanes) {
      if (key.startsWith(`${system} `) && spans.some((span) => span.fromMs < toMs && (span.toMs ?? Infinity) > fromMs)) return true;
    }
    return false;
  }

  /** Fills the list in which the user picks one of several systems. */
  #updateSystemSelect(systems: readonly System[]): void {
    this.#systemSelect.hidden = systems.length < 2;
    if (!systems.some((system) => system.id === this.#selectedSystem)) this.#selectedSystem = undefined;
    renderIfChanged(this.#systemSelect, systems.map((system) => system.id).join(), () => [
      el("option", { value: "" }, "All systems"),
      ...systems.map((system) => el("option", { value: system.id, selected: system.id === this.#selectedSystem }, `${system.namespace}/${system.name} (${system.kind})`)),
    ]);
  }

  #getLoadIds(): string[] {
    return [...this.history.loads.values()]
      .filter((load) => !this.#selectedSystem || load.system === this.#selectedSystem)
      .map((load) => load.id);
  }

  #getMaxWidthMs(): number {
    return Math.max(60_000, (this.getEndMs() - this.getFirstMs()) * 1.2);
  }

  /** Returns the time that stays fixed while zooming: the playback position if the range follows it, and otherwise `ms`. */
  #getZoomAnchorMs(ms: number): number {
    return this.player.autoScroll ? this.player.atMs : ms;
  }

  #toX(ms: number): number {
    const axisWidth = this.#axis.clientWidth - this.#gutter;
    return this.#gutter + ((ms - this.player.fromMs) * axisWidth) / this.player.widthMs;
  }

  #toMs(clientX: number): number {
    const { left, width } = this.#axis.getBoundingClientRect();
    return this.player.fromMs + ((clientX - left - this.#gutter) * this.player.widthMs) / (width - this.#gutter);
  }

  #addListeners(): void {
    const { player } = this;
    const axis = this.#axis;
    axis.addEventListener("pointerdown", (event) => {
      if (!this.#pointers.size) this.#draggedPx = 0;
      this.#pointers.set(event.pointerId, event.clientX);
      axis.setPointerCapture(event.pointerId);
    });
    axis.addEventListener("pointermove", (event) => {
      this.#showTooltip(event);
      const before = this.#pointers.get(event.pointerId);
      if (before === undefined) return;
      const others = [...this.#pointers].filter(([id]) => id !== event.pointerId);
      const axisWidth = axis.clientWidth - this.#gutter;
      this.#pointers.set(event.pointerId, event.clientX);
      this.#draggedPx += Math.abs(event.clientX - before);
      if (this.#draggedPx < CLICK_PX) return;
      const other = others[0]?.[1];
      if (other === undefined) player.pan(((before - event.clientX) * player.widthMs) / axisWidth);
      else {
        const factor = Math.abs(before - other) / Math.max(10, Math.abs(event.clientX - other));
        player.zoom(factor, this.#toMs(other), this.#getMaxWidthMs());
      }
    });
    const onPointerUp = (event: PointerEvent): void => {
      const wasDown = this.#pointers.delete(event.pointerId);
      if (wasDown && event.type === "pointerup" && this.#draggedPx < CLICK_PX) player.seek(this.#toMs(event.clientX));
    };
    axis.addEventListener("pointerup", onPointerUp);
    axis.addEventListener("pointercancel", onPointerUp);
    axis.addEventListener("pointerleave", () => (this.#hover.hidden = this.#tip.hidden = true));
    // The wheel alone scrolls the page; a pinch on a touchpad comes as a wheel with ctrl.
    axis.addEventListener("wheel", (event) => {
      if (event.ctrlKey || event.metaKey) {
        player.zoom(Math.exp(event.deltaY / 200), this.#toMs(event.clientX), this.#getMaxWidthMs());
      } else if (Math.abs(event.deltaX) > Math.abs(event.deltaY)) {
        player.pan((event.deltaX * player.widthMs) / axis.clientWidth);
      } else return;
      event.preventDefault();
    }, { passive: false });
  }

  /** Shows the state at the time under the pointer. */
  #showTooltip(event: PointerEvent): void {
    const ms = this.#toMs(event.clientX);
    const hidden = ms < Math.max(this.player.fromMs, this.history.firstMs) || ms > this.getEndMs();
    this.#hover.hidden = this.#tip.hidden = hidden;
    if (hidden) return;
    const { left, width, top } = this.#axis.getBoundingClientRect();
    const x = event.clientX - left;
    this.#hover.style.transform = `translateX(${x}px)`;
    const from = Math.floor(ms / TICK_MS) * TICK_MS;
    const rates = this.history.computeRates(from, from, TICK_MS, this.#getLoadIds());
    const toleranceMs = this.player.widthMs / 120;
    const marks = this.history.marks.filter((mark) => Math.abs(mark.atMs - ms) < toleranceMs && mark.weight !== "detail").slice(0, 4);
    const faults = this.history.listBands().filter(
      (fault) => (fault.beganMs ?? 0) <= ms && getFaultEndMs(fault, this.getEndMs()) >= ms,
    );
    const state = this.history.getStateAt(ms);
    const withTerms = state.isGap ? [] : [...state.systems.values()].filter(hasTerms);
    const leaders = withTerms.map((system) => {
      const sentence = describeLeadership(system);
      return prefixNamespace(system.leader ? sentence : `${system.name}: ${sentence}`, system.id, this.#showsNamespaces);
    });
    const errorRate = (rates.fail[0] ?? 0) + (rates.info[0] ?? 0);
    const p99 = rates.p99[0];
    this.#tip.replaceChildren(
      el("b", {}, formatTime(ms, this.getZeroMs(), 1)),
      ...leaders.slice(0, 3).map((text) => el("div", {}, text)),
      el("div", {}, rates.ok[0] === null ? "No data from a load" : `${formatNumber(rates.ok[0] ?? 0)} ops/s, ${formatNumber(errorRate)} errors/s${p99 ? `, p99 ${formatNumber(p99)} ms` : ""}`),
      ...faults.map((fault) => el("div", { class: "bad" }, this.#describeFault(fault))),
      ...marks.map((mark) => el("div", { class: mark.weight === "alarm" ? "bad" : "" }, prefixNamespace(mark.message, mark.of, this.#showsNamespaces))),
    );
    const tipWidth = this.#tip.offsetWidth;
    const shift = x + tipWidth + 24 > width ? x - tipWidth - 12 : x + 12;
    this.#tip.style.transform = `translate(${Math.max(0, shift)}px,${Math.max(0, event.clientY - top + 14)}px)`;
    setText(this.#hover, "");
  }
}
