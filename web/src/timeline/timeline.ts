/** The time axis: lanes, charts, and the hand on them (drag, wheel, click, slider, keys). */

import { Chart, latency, throughput } from "./charts.ts";
import type { Band } from "./charts.ts";
import { whenColoursChange } from "../ui/colours.ts";
import { TICK_MS } from "../model/contract.ts";
import type { Fault, System } from "../model/contract.ts";
import { describeFault, shortLabels } from "../model/faults.ts";
import { el, rem, say, set, show } from "../ui/dom.ts";
import { textWidth } from "../ui/text.ts";
import { freshStartMs } from "../model/happened.ts";
import { laneKey, workloadLane } from "../model/history.ts";
import type { History } from "../model/history.ts";
import { isLarge } from "../model/workloads.ts";
import { drawLanes, ended, heightOf, lanesOfPods } from "./lanes.ts";
import type { Lane, Rows } from "./lanes.ts";
import { located, spansNamespaces } from "../model/namespaces.ts";
import { findParents } from "../model/nesting.ts";
import type { Player } from "../model/player.ts";
import { currentRun, hasTerms, leadership } from "../model/state.ts";
import { count, moment } from "../model/words.ts";

const SPEEDS = [0.1, 0.25, 0.5, 1, 2, 5, 10];
/** More points than this cannot be told apart. */
const POINTS = 700;
const ZOOM = 1.6;
/** The newest ticks are still on their way. */
export const LATE_MS = 750;
/** A press that moves less is a click. */
const CLICK_PX = 5;

/** Where the time axis begins, after the names. */
export const gutterOf = (width: number, unit: number): number => Math.round(unit * (width < unit * 40 ? 4.2 : 6));

export class Timeline {
  readonly root: HTMLElement;
  /** The system to show; undefined: all. */
  #only: string | undefined;
  readonly #choice = el("select", { "aria-label": "Systems on the timeline", hidden: true });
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
  readonly #fingers = new Map<number, number>();
  readonly #heading = el("h2", {}, "Timeline");
  /** Operations a second that the chart has room for, however few there are. */
  atLeast = 1;
  /** Whether another drawing shares the time axis, so that long names must not move it. */
  fixedGutter = false;
  #gutter = 90;
  #moved = 0;

  constructor(private readonly history: History, private readonly player: Player) {
    const time = (ms: number): string => moment(ms, this.zeroMs(), player.widthMs < 8000 ? 1 : 0);
    this.#rates = new Chart([["ok", 2], ["fail", 2], ["info", -2]], false, time);
    this.#latency = new Chart([["accent", 2], ["candidate", -2]], true, time, true);
    const key = (kind: string, text: string): HTMLElement => el("span", { class: `key ${kind}` }, text);
    const press = (text: string, label: string, act: () => void): HTMLElement =>
      el("button", { type: "button", "aria-label": label, title: label, click: act }, text);
    this.#play.addEventListener("click", () => player.toggle(this.firstMs(), this.endMs()));
    this.#live.addEventListener("click", () => player.follow());
    this.#live.hidden = !player.live;
    this.#slider.addEventListener("input", () => player.seek(Number(this.#slider.value)));
    this.#choice.addEventListener("change", () => (this.#only = this.#choice.value || undefined));
    const speed = el("select", { "aria-label": "Speed" }, ...SPEEDS.map((one) => el("option", { value: one }, `${one} ×`)));
    speed.value = "1";
    speed.addEventListener("change", () => (player.speed = Number(speed.value)));
    const middle = (): number => player.fromMs + player.widthMs / 2;
    this.#axis = el(
      "div", { class: "axis" }, this.#canvas,
      el("p", { class: "legend" }, el("b", {}, "Operations per second"), key("ok", "done"), key("fail", "failed"),
        key("info", "unknown")),
      this.#rates.root,
      el("p", { class: "legend" }, el("b", {}, "Latency in ms"), key("p50", "median"), key("p99", "99th percentile"),
        el("span", {}, "from when a request was due to be sent")),
      this.#latency.root, this.#cursor, this.#hover, this.#tip,
    );
    this.root = el(
      "section", { class: "card timeline", "aria-label": "Timeline" },
      el("header", {}, this.#heading, this.#slider,
        el("div", { class: "tools" }, this.#choice, this.#play, this.#live, speed,
          press("−", "Show more time", () => player.zoom(ZOOM, this.#anchor(middle()), this.#longest())),
          press("+", "Show less time", () => player.zoom(1 / ZOOM, this.#anchor(middle()), this.#longest())),
          press("All", "Show all time", () => void this.older().then(() => player.fit(this.firstMs(), this.endMs()))))),
      this.#axis,
    );
    this.#listen();
    whenColoursChange(() => [this.#rates, this.#latency].forEach((chart) => chart.forget()));
  }

  name(text: string): void {
    say(this.#heading, text);
    set(this.root, "aria-label", text);
  }

  /** The most operations in a second. */
  highest(): number {
    const { firstMs, lastMs } = this.history;
    return Math.max(0, ...this.history.rates(firstMs, lastMs, TICK_MS, this.#loads()).ok);
  }

  firstMs = (): number => this.history.firstMs;

  /** Brings what there is of the time before `firstMs`. */
  older = (): Promise<void> => Promise.resolve();

  /** The newest moment; live it advances even without events. */
  endMs = (): number => this.history.lastMs;

  /** From when on times are counted; 0: they are those of the day. */
  zeroMs = (): number => (this.player.live ? 0 : this.history.firstMs);

  draw(): void {
    const { history, player } = this;
    const width = this.#axis.clientWidth;
    if (!width || !history.firstMs) return;
    const unit = rem();
    const size = Math.round(unit * 0.75);
    const [fromMs, toMs] = [player.fromMs, player.fromMs + player.widthMs];
    const endMs = Math.min(this.endMs() - (player.live ? LATE_MS : 0), toMs);
    // An earlier run is there for whoever goes back in time; live it would pass for a part of this one.
    const sinceMs = player.following ? freshStartMs(history.latest) : 0;
    const rows = this.#rows(fromMs, toMs, this.endMs(), sinceMs);
    const longest = Math.max(0, ...rows.lanes.map((lane) => textWidth(lane.name, unit * 0.8))) + unit;
    this.#gutter = Math.round(Math.max(gutterOf(width, unit), this.fixedGutter ? 0 : Math.min(longest, width * 0.36)));
    const measures = { width, gutter: this.#gutter, row: Math.round(unit * 1.4) };
    const height = heightOf(rows, measures);
    const ratio = devicePixelRatio;
    if (this.#canvas.width !== Math.round(width * ratio) || this.#canvas.height !== Math.round(height * ratio)) {
      this.#canvas.width = Math.round(width * ratio);
      this.#canvas.height = Math.round(height * ratio);
      this.#canvas.style.height = `${height}px`;
    }
    const context = this.#canvas.getContext("2d") as CanvasRenderingContext2D;
    context.setTransform(ratio, 0, 0, ratio, 0, 0);
    context.clearRect(0, 0, width, height);
    drawLanes(context, rows, measures);

    const step = TICK_MS * Math.max(1, Math.ceil(player.widthMs / TICK_MS / POINTS));
    const loads = this.#loads();
    const rates = history.rates(Math.max(fromMs, history.firstMs, Math.min(sinceMs, endMs)), endMs, step, loads);
    // The last point is not full yet.
    for (const column of Object.values(rates)) column.pop();
    const bands = rows.faults.map((fault): Band => [fault.beganMs ?? 0, ended(fault, this.endMs())]);
    const frame = { width, gutter: this.#gutter, size };
    for (const chart of [this.#rates, this.#latency]) chart.startAt(this.zeroMs());
    this.#rates.atLeast = this.atLeast;
    this.#rates.draw(throughput(rates), fromMs, toMs, bands, { ...frame, height: Math.round(unit * 6) });
    this.#latency.draw(latency(rates), fromMs, toMs, bands, { ...frame, height: Math.round(unit * 7) });
    this.#hands();
  }

  #hands(): void {
    const { player } = this;
    const at = this.#x(player.atMs);
    this.#cursor.hidden = at < this.#gutter || at > this.#axis.clientWidth;
    this.#cursor.style.transform = `translateX(${at}px)`;
    set(this.#slider, "min", Math.floor(this.firstMs()));
    set(this.#slider, "max", Math.ceil(this.endMs()));
    this.#slider.value = String(player.atMs);
    set(this.#slider, "aria-valuetext", moment(player.atMs, this.zeroMs()));
    const runs = player.playing;
    show(this.#play, String(runs), () => [runs ? "Pause" : "Play"]);
    set(this.#live, "aria-pressed", String(player.following));
  }

  #rows(fromMs: number, toMs: number, endMs: number, sinceMs: number): Rows {
    const { history } = this;
    const firstMs = Math.max(fromMs, sinceMs);
    // What is gone stays on the axis where it was.
    const all = [...history.systems.values()].filter(({ id }) => history.latest.systems.has(id) || this.#seen(id, firstMs, toMs));
    this.#offer(all);
    const systems = all.filter((one) => !this.#only || one.id === this.#only);
    // The elections behind a lock have lanes only if their system is chosen.
    const nested = findParents(systems);
    const lanes = systems.filter(({ id }) => !nested.has(id)).flatMap((system) => this.#lanes(system, sinceMs));
    const ids = new Set(systems.map((one) => one.id));
    return {
      fromMs, toMs, endMs, lanes, labels: (fault) => [this.#label(fault), ...shortLabels(fault)],
      phases: currentRun(history.latest)?.phases ?? [],
      faults: [...history.faults.values()].filter((one) => (one.endedMs ?? Infinity) >= sinceMs && (!this.#only || !one.system || ids.has(one.system))),
      marks: history.marks.filter((one) => one.atMs >= firstMs && one.atMs <= toMs && (!this.#only || !history.systems.has(one.of ?? "") || one.of === this.#only)),
    };
  }

  /** One for each member or, where there are locks, for each lock, with another for its overlaps. */
  #lanes(system: System, sinceMs: number): Lane[] {
    const { history } = this;
    const prefix = this.#named ? `${system.namespace}/` : "";
    const recent = (stretch: { toMs?: number }): boolean => (stretch.toMs ?? Infinity) >= sinceMs;
    const lane = (name: string, key: string): Lane =>
      ({ name: prefix + name, system: system.id, member: key, spans: history.lanes.get(laneKey(system.id, key))?.filter(recent) ?? [] });
    const locks = history.locks.get(system.id);
    const leads = system.drawing?.titles?.leads;
    const pods = history.pods.get(system.id);
    if (pods) {
      const all = [...pods].map(([name, workload]) => ({ ...lane(name, name), leads, workload })).filter((one) => one.spans.length);
      return lanesOfPods(all, isLarge(system.members), (workload) => lane(workload, workloadLane(workload)));
    }
    if (!locks) return (system.members ?? []).map(({ name }) => ({ ...lane(name, name), leads }));
    return locks.flatMap((lock) => {
      const overlaps = history.overlaps.filter((one) => one.system === system.id && one.lock === lock && recent(one));
      const own = lane(lock, `lock ${lock}`);
      return overlaps.length ? [own, { ...own, name: "two holders", spans: [], overlaps }] : [own];
    });
  }

  get #named(): boolean {
    return spansNamespaces(this.history.systems.values());
  }

  #label(fault: Fault): string {
    return located(describeFault(fault, this.history.systems.get(fault.system ?? "")), fault.system ?? fault.id, this.#named);
  }

  #seen(system: string, fromMs: number, toMs: number): boolean {
    for (const [key, spans] of this.history.lanes) {
      if (key.startsWith(`${system} `) && spans.some((span) => span.fromMs < toMs && (span.toMs ?? Infinity) > fromMs)) return true;
    }
    return false;
  }

  /** Where several run, one of them can be looked at alone. */
  #offer(systems: readonly System[]): void {
    this.#choice.hidden = systems.length < 2;
    if (!systems.some((one) => one.id === this.#only)) this.#only = undefined;
    show(this.#choice, systems.map((one) => one.id).join(), () => [
      el("option", { value: "" }, "All systems"),
      ...systems.map((one) => el("option", { value: one.id, selected: one.id === this.#only }, `${one.namespace}/${one.name} (${one.kind})`)),
    ]);
  }

  #loads(): string[] {
    return [...this.history.loads.values()]
      .filter((load) => !this.#only || load.system === this.#only)
      .map((load) => load.id);
  }

  #longest(): number {
    return Math.max(60_000, (this.endMs() - this.firstMs()) * 1.2);
  }

  /** While the newest moment is followed, it stays where it is. */
  #anchor(ms: number): number {
    return this.player.bound ? this.player.atMs : ms;
  }

  #x(ms: number): number {
    const wide = this.#axis.clientWidth - this.#gutter;
    return this.#gutter + ((ms - this.player.fromMs) * wide) / this.player.widthMs;
  }

  #ms(clientX: number): number {
    const { left, width } = this.#axis.getBoundingClientRect();
    return this.player.fromMs + ((clientX - left - this.#gutter) * this.player.widthMs) / (width - this.#gutter);
  }

  #listen(): void {
    const { player } = this;
    const axis = this.#axis;
    axis.addEventListener("pointerdown", (event) => {
      if (!this.#fingers.size) this.#moved = 0;
      this.#fingers.set(event.pointerId, event.clientX);
      axis.setPointerCapture(event.pointerId);
    });
    axis.addEventListener("pointermove", (event) => {
      this.#point(event);
      const before = this.#fingers.get(event.pointerId);
      if (before === undefined) return;
      const others = [...this.#fingers].filter(([id]) => id !== event.pointerId);
      const wide = axis.clientWidth - this.#gutter;
      this.#fingers.set(event.pointerId, event.clientX);
      this.#moved += Math.abs(event.clientX - before);
      if (this.#moved < CLICK_PX) return;
      const other = others[0]?.[1];
      if (other === undefined) player.pan(((before - event.clientX) * player.widthMs) / wide);
      else {
        const factor = Math.abs(before - other) / Math.max(10, Math.abs(event.clientX - other));
        player.zoom(factor, this.#ms(other), this.#longest());
      }
    });
    const up = (event: PointerEvent): void => {
      const known = this.#fingers.delete(event.pointerId);
      if (known && event.type === "pointerup" && this.#moved < CLICK_PX) player.seek(this.#ms(event.clientX));
    };
    axis.addEventListener("pointerup", up);
    axis.addEventListener("pointercancel", up);
    axis.addEventListener("pointerleave", () => (this.#hover.hidden = this.#tip.hidden = true));
    // The wheel alone scrolls the page; a pinch on a touchpad comes as a wheel with ctrl.
    axis.addEventListener("wheel", (event) => {
      if (event.ctrlKey || event.metaKey) {
        player.zoom(Math.exp(event.deltaY / 200), this.#ms(event.clientX), this.#longest());
      } else if (Math.abs(event.deltaX) > Math.abs(event.deltaY)) {
        player.pan((event.deltaX * player.widthMs) / axis.clientWidth);
      } else return;
      event.preventDefault();
    }, { passive: false });
  }

  /** What was at the moment under the pointer. */
  #point(event: PointerEvent): void {
    const ms = this.#ms(event.clientX);
    const hidden = ms < Math.max(this.player.fromMs, this.history.firstMs) || ms > this.endMs();
    this.#hover.hidden = this.#tip.hidden = hidden;
    if (hidden) return;
    const { left, width, top } = this.#axis.getBoundingClientRect();
    const x = event.clientX - left;
    this.#hover.style.transform = `translateX(${x}px)`;
    const from = Math.floor(ms / TICK_MS) * TICK_MS;
    const rates = this.history.rates(from, from, TICK_MS, this.#loads());
    const near = this.player.widthMs / 120;
    const marks = this.history.marks.filter((one) => Math.abs(one.atMs - ms) < near && one.weight !== "detail").slice(0, 4);
    const faults = [...this.history.faults.values()].filter(
      (one) => (one.beganMs ?? 0) <= ms && ended(one, this.endMs()) >= ms,
    );
    const led = [...this.history.stateAt(ms).systems.values()].filter(hasTerms);
    const leaders = led.map((system) => located(system.leader ? leadership(system) : `${system.name}: ${leadership(system)}`, system.id, this.#named));
    const p99 = rates.p99[0];
    this.#tip.replaceChildren(
      el("b", {}, moment(ms, this.zeroMs(), 1)),
      ...leaders.slice(0, 3).map((text) => el("div", {}, text)),
      el("div", {}, `${count(rates.ok[0] ?? 0)} ops/s, ${count((rates.fail[0] ?? 0) + (rates.info[0] ?? 0))} errors/s${p99 ? `, p99 ${count(p99)} ms` : ""}`),
      ...faults.map((fault) => el("div", { class: "bad" }, this.#label(fault))),
      ...marks.map((mark) => el("div", { class: mark.weight === "alarm" ? "bad" : "" }, located(mark.message, mark.of, this.#named))),
    );
    const wide = this.#tip.offsetWidth;
    const shift = x + wide + 24 > width ? x - wide - 12 : x + 12;
    this.#tip.style.transform = `translate(${Math.max(0, shift)}px,${Math.max(0, event.clientY - top + 14)}px)`;
    say(this.#hover, "");
  }
}
